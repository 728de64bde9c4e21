// A seed whose mesh loses the majority of its registry for good. One of the remaining peers rescues it, while other
// faults continue (ADR 0009). This may lose acknowledged calls, so other checks of them do not run here. These rules
// still hold:
//
//  1. a term is one log by one writer in either generation, and no disk forgets a promise or goes back
//  2. in the new generation, an epoch of a shard has one owner, which is not dead
//  3. a report names every shard that had an owner in the rescued registry
//  4. every peer is admitted in one new generation, and every actor gives all callers consistent answers

import { generationOf } from '../../mesh/generation.ts'
import type { RescueResult } from '../../mesh/head/rescue-result.ts'
import type { PeerId } from '../../mesh/ids.ts'
import { majority } from '../../mesh/quorum.ts'
import type { SimPeer } from '../../testnet/in-process/mesh.ts'
import { Assignments } from '../assignments.ts'
import type { Listed, Seen } from '../ledger.ts'
import { inject } from './faults.ts'
import type { Named } from './looking-back.ts'
import { DESTRUCTIVE, type FaultKind, FIXED_PEERS, type Profile, profileOf } from './profile.ts'
import { drawn } from './run-seed.ts'
import { World } from './world.ts'

export interface RescueSeedResult {
  readonly wrong: readonly string[]
  /** Number of times that the peer was asked to rescue the registry. */
  readonly attempts: number
  readonly faults: Readonly<Record<string, number>>
}

const SETTLED_MS = 240_000
const ANSWERED_MS = 60_000
/**
 * A rescue asks, reads and writes. Each step has the time of a candidate's step, and may need several attempts if
 * replicas are slow.
 */
const ATTEMPT_MS = 15_000
/** Number of attempts during the faults. After all repairs, a few more must be enough. */
const TROUBLED_ATTEMPTS = 12
const MAX_ATTEMPTS = TROUBLED_ATTEMPTS + 8
/** Rules that hold even after an operator has accepted a loss. */
const STILL_RULES = [
  '[one-registry-history]',
  '[one-successor]',
  '[ack-matches-disk]',
  '[snapshot-before-proposal]',
  '[sync-before-reply]',
  '[retire-only-unneeded]',
  '[pointer-never-goes-back]',
]

export async function runRescueSeed(seed: number, bias: Partial<Profile> = {}): Promise<RescueSeedResult> {
  const world = new World(seed, { ...rescueProfile(seed), ...bias }, () => {}, { isServed: false })
  const wrong: string[] = []
  const assignments = new Assignments((text) => wrong.push(text))
  const rescued = new Set<string>()
  world.onStarted = ({ id, driver }) => {
    const see = assignments.watcher(id)
    driver.onRegistry((state) => {
      if (generationOf(state.nextOrdinal) === 0) return
      // Later shards live on live boots, which no boot of the old generation is.
      if (rescued.size === 0)
        for (const { key, owner } of state.shards.values())
          if (owner !== null && state.boots.get(owner)?.status !== 'live') rescued.add(key)
      see(state)
    })
  }
  try {
    await world.start()
    await trouble(world)
    const at = await loseMajority(world)
    const attempts = await rescue(world, at)
    await trouble(world)
    giveUpOldHistory(world)
    await world.recover(SETTLED_MS)
    const { mesh, work, profile } = world
    work.running = false
    await mesh.until('every call has ended', () => work.pending(mesh) === 0, profile.callTimeoutMs + 10_000)
    wrong.push(...unreported(world, rescued), ...(await divided(world)))
    wrong.push(
      ...world.mesh.failures,
      ...world.invariants.broken.filter((text) => STILL_RULES.some((rule) => text.includes(rule))),
    )
    return { wrong, attempts, faults: world.counts }
  } finally {
    world.end()
  }
}

/** Without other faults that lose disks, and without planned stops or removals. */
function rescueProfile(seed: number): Profile {
  const profile = profileOf(seed)
  const isLeftOut = (kind: FaultKind): boolean =>
    DESTRUCTIVE.has(kind) || ['stop', 'stop-all', 'remove', 'kill-in-method'].includes(kind)
  const faults = new Map([...profile.faults].filter(([kind]) => !isLeftOut(kind)))
  return {
    ...profile,
    ...FIXED_PEERS,
    faults: faults.size > 0 ? faults : new Map([['kill', 1]]),
    rawJournals: false,
    kv: false,
    nested: false,
    keys: false,
    workflows: false,
    checkpoints: false,
    wire: false,
  }
}

async function trouble(world: World): Promise<void> {
  for (let step = 0; step < world.profile.steps / 2; step++) {
    await inject(world, drawn(world, world.profile.faults))
    await world.mesh.clock.run(world.profile.gapMs * 2 * world.random())
  }
}

/** Loses the disks of a majority of the registry's replicas at one moment. Resolves with one of the remaining peers. */
async function loseMajority(world: World): Promise<PeerId> {
  const replicas = () => world.live.find(({ driver }) => driver.isHead)?.driver.pointer?.replicas ?? []
  await world.recover(SETTLED_MS)
  await world.mesh.until('three keep the registry', () => replicas().length >= 3)
  const victims = replicas().map(({ peer }) => peer)
  while (victims.length > majority(replicas().length))
    victims.splice(Math.floor(world.random() * victims.length), 1)
  for (const id of victims) world.replace(id)
  return world.pick(world.live.filter(({ id }) => !victims.includes(id)))!.id
}

/** Repeats the rescue until it is done. The peer may be cut off, find that others are busy, or end in between. */
async function rescue(world: World, at: PeerId): Promise<number> {
  // Checks the disk, because the process may have ended before it could report. A second rescue would begin another
  // generation.
  const isDone = (): boolean => generationOf(world.mesh.disks.get(at)?.durablePointer?.term ?? 0) > 0
  for (let attempt = 1; attempt <= MAX_ATTEMPTS; attempt++) {
    if (attempt <= TROUBLED_ATTEMPTS) await inject(world, drawn(world, world.profile.faults))
    else world.heal()
    world.boot(at)
    await world.mesh.until('its process is there', () => world.mesh.peers.has(at))
    let isOver = false
    const over = (result: RescueResult | Error): void => {
      isOver = true
      const isTold = 'ok' in result && result.ok
      if (isTold && !isDone()) world.mesh.failures.push(`${at} tells of a rescue that is not on its disk`)
    }
    world.mesh.peers.get(at)!.driver.rescue(true).then(over, over)
    await world.mesh.clock.run(ATTEMPT_MS, () => isOver || !world.mesh.peers.has(at))
    await world.mesh.clock.run(1000)
    if (isDone()) return attempt
  }
  throw new Error(`the registry was not rescued on ${at}:\n${world.mesh.dump()}`)
}

/**
 * A replica that did not answer the rescue may know more than the rescued registry, and then refuses it. The operator follows
 * the advice of that warning, and gives the peer an empty disk.
 */
function giveUpOldHistory(world: World): void {
  for (const { id, driver } of world.live)
    if (world.forked.has(id) && generationOf(driver.pointer?.term ?? 0) === 0) world.replace(id)
}

function unreported(world: World, rescued: ReadonlySet<string>): string[] {
  const { reports } = world.live[0]!.driver.registry!
  const named = new Set<string>(reports.flatMap(({ shards }) => shards.map(({ shard }) => shard)))
  const wrong = [...rescued].filter((key) => !named.has(key)).map((key) => `there is no report of ${key}`)
  if (!reports.some(({ kind }) => kind === 'rescue')) wrong.push('there is no report of the rescue')
  const generations = new Set(world.live.map(({ driver }) => driver.pointer!.rescues.join()))
  if (generations.size > 1) wrong.push(`there are ${generations.size} generations`)
  return wrong
}

/**
 * Writes to every actor from every peer. The answers must be numbered consecutively, and the actor must have each write
 * once.
 */
async function divided(world: World): Promise<string[]> {
  const wrong: string[] = []
  for (const actor of world.work.actors) {
    // Stopped actors are created again.
    const { id: at } = world.pick(world.live)!
    await world.mesh.await(
      world.work.runtimes
        .get(at)!
        .create(actor.type, actor.name)
        .catch(() => {}),
    )
    const tokens = world.live.map(({ id }) => `${id}#after`)
    const seen = await Promise.all(
      world.live.map((peer, index) => call<Seen>(world, peer, actor, 'add', tokens[index]!)),
    )
    const { tokens: held } = await call<Listed>(world, world.pick(world.live)!, actor, 'all')
    for (const [index, { size }] of seen.entries())
      if (held[size - 1] !== tokens[index]) wrong.push(`${actor.key}: ${tokens[index]} is not number ${size}`)
    if (new Set(held).size < held.length)
      wrong.push(`${actor.key}: something was done twice: ${held.join(' ')}`)
  }
  return wrong
}

const call = <Result>(world: World, { id }: SimPeer, actor: Named, method: string, ...args: string[]) =>
  world.mesh.await(
    world.work.runtimes.get(id)!.call(actor.type, actor.name, method, args, { timeoutMs: ANSWERED_MS }),
    ANSWERED_MS * 2,
  ) as Promise<Result>
