// Runs one seed. A mesh starts, works under faults, and is repaired. Then it must recover within limited virtual time,
// and come to rest. Safety and availability are checked all the time, and safety over the whole history at the end.

import type { PeerId } from '../../mesh/ids.ts'
import type { ShardEntry } from '../../mesh/registry/types.ts'
import { CodedError } from '../../node/api/errors.ts'
import { NotInTime, type SimPeer } from '../../testnet/in-process/mesh.ts'
import { type Listed, NOBODY, type Seen } from '../ledger.ts'
import { ONLY_THROWN } from '../lives.ts'
import { inject, poisonJob } from './faults.ts'
import { judge, type SeedResult, type Shown } from './judge.ts'
import { lastCall } from './last-calls.ts'
import type { Named } from './looking-back.ts'
import { type FaultKind, type Profile, profileOf } from './profile.ts'
import { World } from './world.ts'

export interface RunOptions extends Shown {
  /** Replaces parts of the seed's profile, to make certain situations more frequent. */
  readonly bias?: Partial<Profile>
}

/** Limits of the liveness phase in virtual milliseconds: several times the time limit of the slowest step. */
export const RECOVERED_MS = 120_000
const ANSWERED_MS = 60_000
/** An alarm whose method fails is retried for a minute and a half. */
const TASK_QUEUES_MS = 120_000
const TIDY_MS = 90_000
const QUIET_MS = 5000
const QUIET_TRIES = 12

export function runSeed(seed: number, options: RunOptions = {}): Promise<SeedResult> {
  const profile = { ...profileOf(seed), ...options.bias }
  const world = new World(seed, profile, options.trace ?? (() => {}))
  return judge(seed, world, () => play(world), options)
}

/** What an operator does beside the faults: a `step` after each, and `finish` in the healed mesh, while clients still work. */
export interface Operator {
  step(): void
  finish(): Promise<void>
}

export async function play(world: World, operator?: Operator): Promise<void> {
  const { mesh, profile, work } = world
  await world.start()
  await mesh.clock.run(world.between(0, 2500))
  for (let step = 0; step < profile.steps; step++) {
    await inject(world, drawn(world, profile.faults))
    operator?.step()
    await mesh.clock.run(profile.gapMs * 2 * world.random())
  }
  if (world.random() < 0.5) await serveWithoutOne(world)
  await world.recover(RECOVERED_MS)
  await operator?.finish()
  if (profile.isPair) await world.loseSecond(RECOVERED_MS)
  work.running = false
  if (world.kv) world.kv.running = false
  if (world.nested) world.nested.running = false
  if (world.relaxed) world.relaxed.running = false
  if (world.keyed) world.keyed.running = false
  if (world.reruns) world.reruns.running = false
  if (world.workflows) world.workflows.running = false
  if (world.checkpoints) world.checkpoints.running = false
  world.oracle.running = false
  if (world.reruns && profile.hasPoison) {
    await poisonJob(world, world.reruns)
    await world.recover(RECOVERED_MS)
  }
  await swaps(world)
  const reader = world.live[0]!
  const runtimes = world.running.map((peer) => [peer, work.runtimes.get(peer.id)!] as const)
  // First, because no other call may wake the actors whose methods have to go on.
  await world.checkpoints?.finish(mesh, runtimes, TASK_QUEUES_MS, world.counts['kill-actor'] ?? 0)
  await world.nested?.finish(mesh, reader, work.runtimes.get(reader.id)!, ANSWERED_MS * 2)
  await world.relaxed?.finish(mesh, reader, work.runtimes.get(reader.id)!, ANSWERED_MS * 2)
  await world.keyed?.finish(mesh, reader, work.runtimes.get(reader.id)!, ANSWERED_MS * 2)
  await world.reruns?.finish(mesh, runtimes, TASK_QUEUES_MS)
  await world.workflows?.finish(mesh, reader, work.runtimes.get(reader.id)!, TASK_QUEUES_MS)
  // Sends are repeated, and their methods may call other actors each time.
  const endsMs = profile.taskQueue ? TASK_QUEUES_MS : profile.callTimeoutMs + 10_000
  await mesh.until('every call has ended', () => work.pending(mesh) === 0, endsMs)
  await taskQueues(world)
  const letters = profile.taskQueue
    ? await mesh.await(
        lastCall(mesh, world.live[0]!, () =>
          work.runtimes.get(world.live[0]!.id)!.deadLetters.list({}, ANSWERED_MS),
        ),
        ANSWERED_MS * 2,
      )
    : []
  const final = await answers(world)
  world.work.history.check(final, world.now)
  work.history.checkOwed(final, 'send', letters)
  if (!world.counts['clock-jump']) work.history.checkOwed(final, 'alarm', letters)
  if (await mesh.await(work.runtimes.get(reader.id)!.has(work.actors[0]!.type, ONLY_THROWN), ANSWERED_MS))
    work.history.wrong.push('[first-success-creates] calls that threw have created an actor')
  await tidy(world)
  await quiet(world)
}

/**
 * Switches any machine off, in the midst of the faults, and repairs all others. These must answer writes
 * [serves-without-minority].
 */
async function serveWithoutOne(world: World): Promise<void> {
  const { mesh, work, history, profile } = world
  const missing = world.pick(world.members.filter((id) => world.mayLose(id)))
  if (!missing || profile.placing === 'slots') return
  let tokens = 0
  const write = async (peer: SimPeer, { type, name, key }: Named): Promise<void> => {
    const [token, start] = [`${peer.id}#without-${tokens++}`, world.now]
    history.begin(key, token, start)
    const seen = await work.runtimes
      .get(peer.id)!
      .call(type, name, 'addAndSave', [token], { timeoutMs: ANSWERED_MS })
    history.wrote(key, token, seen as Seen, start, world.now)
  }
  await world.without(missing, async () => {
    await world.restart(RECOVERED_MS)
    const peer = world.pick(world.running)!
    const writes = work.actors.map((actor) =>
      lastCall(mesh, peer, () => write(peer, actor)).catch((error: unknown) => {
        if (!(error instanceof CodedError)) throw error
        if (error.code !== 'ACTOR_DIED')
          throw new NotInTime(`[serves-without-minority] without ${missing}: ${error.message}`, mesh.dump())
      }),
    )
    await mesh.await(Promise.all(writes), ANSWERED_MS * 2)
  })
}

/** Draws a kind of fault by weight. */
export function drawn(world: World, faults: ReadonlyMap<FaultKind, number>): FaultKind {
  let left = world.random() * [...faults.values()].reduce((sum, weight) => sum + weight, 0)
  for (const [kind, weight] of faults) {
    left -= weight
    if (left <= 0) return kind
  }
  return [...faults.keys()].at(-1)!
}

/**
 * Waits until every task queue is empty. So no send continues for ever, and alarms are late only by the error of their
 * clock.
 */
async function taskQueues(world: World): Promise<void> {
  const { mesh, profile, work } = world
  if (!profile.taskQueue) return
  const done = (): boolean => {
    const { sends, alarms } = work.taskQueue(mesh)
    return sends === 0 && (alarms === 0 || (world.counts['clock-jump'] ?? 0) > 0)
  }
  // The task queue of a moving actor is invisible until its next owner has read it.
  const end = world.now + TASK_QUEUES_MS
  for (let owners = ''; owners === '' || owners !== ownersOf(world);) {
    owners = ownersOf(world)
    const calls = work.actors.map(({ type, name }) =>
      work.runtimes
        .get(world.live[0]!.id)!
        .call(type, name, 'all', [], { timeoutMs: ANSWERED_MS })
        .catch(() => {}),
    )
    await mesh.await(Promise.all(calls), ANSWERED_MS * 2) // also restores actors that were not restored yet
    await mesh.until('every task queue is done', done, end - world.now)
  }
}

/** The term and every actor's owner, according to every peer. */
function ownersOf(world: World): string {
  const owners = (shards: Iterable<ShardEntry>): string =>
    Array.from(shards, ({ epoch, status }) => `${epoch}${status.kind}`).join()
  return world.running
    .map(({ driver }) => `${driver.pointer?.key} ${owners(driver.registry?.shards.values() ?? [])}`)
    .join()
}

/** Checks that all written values are there, and that every running watch has reported them. */
async function swaps({ mesh, profile, work, kv }: World): Promise<void> {
  if (!kv) return
  await mesh.until('every swap has ended', () => kv.pending(mesh) === 0, 2 * profile.callTimeoutMs + 10_000)
  await kv.caughtUp(mesh, ({ id }) => work.runtimes.get(id)!, ANSWERED_MS)
  kv.check()
  kv.end()
}

/** Reads and writes every actor from every peer. Stopped actors are created again. */
async function answers(world: World): Promise<ReadonlyMap<string, Listed>> {
  const final = new Map<string, Listed>()
  const asked = world.work.actors.map(async (actor) => {
    const listed = await ask(world, actor, world.pick(world.running)!.id)
    if (listed) final.set(actor.key, listed)
  })
  await world.mesh.await(Promise.all(asked), ANSWERED_MS * 2)
  return final
}

async function ask(world: World, { type, name, key }: Named, from: PeerId): Promise<Listed | undefined> {
  const runtime = world.work.runtimes.get(from)!
  const peer = world.mesh.peers.get(from)!
  const call = (method: string, ...args: string[]): Promise<unknown> =>
    lastCall(world.mesh, peer, () => runtime.call(type, name, method, args, { timeoutMs: ANSWERED_MS }))
  try {
    const listed = (await call('all').catch((error: unknown) => {
      if (error instanceof CodedError && error.code === 'NOT_FOUND') return NOBODY
      throw error
    })) as Listed
    const token = `${from}#last`
    const seen = (await call('add', token)) as Seen
    // Calls of dead processes may still be running, and so may a stop that was requested from a frozen peer.
    // An empty ledger may have been absent or provisional.
    const isOn =
      seen.life === listed.life
        ? seen.size > listed.size
        : seen.life > listed.life && (listed.size === 0 || world.work.history.lives.mayHaveEnded(key))
    if (!isOn)
      world.work.history.wrong.push(`${key}: a write after ${listed.size} tokens was number ${seen.size}`)
    return listed
  } catch (error) {
    if (!(error instanceof CodedError)) throw error
    if (error.code === 'ACTOR_DIED') return undefined
    const entries = world.live.map(
      ({ id, driver }) => `${id}: ${JSON.stringify(driver.registry?.shards.of(key))}`,
    )
    throw new NotInTime(
      `${key} does not answer ${from}: ${error.message}`,
      [...entries, world.mesh.dump()].join('\n'),
    )
  }
}

/**
 * Checks that nothing unnecessary is left. Commits something, because late arrivals are only checked when the registry
 * changes.
 */
async function tidy(world: World): Promise<void> {
  const end = world.now + TIDY_MS
  for (let waited = 0; world.leftovers().length > 0 && world.now < end; waited++) {
    if (waited % 10 === 0) world.live[0]?.driver.command({ kind: 'noop' }).catch(() => {})
    await world.mesh.clock.run(500)
  }
  const left = world.leftovers()
  if (left.length > 0) throw new NotInTime(`left behind: ${left.join('; ')}`, world.mesh.dump())
}

/** Checks that for a while the head and the term stay the same, and every actor stays where it is. */
async function quiet(world: World): Promise<void> {
  for (let tries = 0; tries < QUIET_TRIES; tries++) {
    const before = ownersOf(world)
    await world.mesh.clock.run(QUIET_MS)
    if (ownersOf(world) === before) return
  }
  throw new NotInTime('the head and every owner stay the same in a quiet mesh', world.mesh.dump())
}
