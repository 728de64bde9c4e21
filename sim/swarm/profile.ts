// The conditions of one seed: the size of its mesh, the settings, the work and the faults. Every seed leaves most kinds
// of fault out, so that the others can interact without being disturbed (swarm testing).

import type { MeshSettings } from '../../mesh/settings.ts'
import { defaultMeshSettings } from '../../mesh/settings.ts'
import type { RuntimeLimits } from '../../node/limits/runtime-limits.ts'
import { seededRandom } from '../../testnet/random.ts'
import { hasProcesses } from '../processes.ts'
import type { Placing } from './placing.ts'

/** The kinds of fault. faults.ts has their effects. */
export const FAULT_KINDS = [
  'loss',
  'duplicate',
  'reorder',
  'delay',
  'partition',
  'one-way',
  'half-open',
  'reset',
  'kill',
  'kill-at-disk',
  'kill-at-message',
  'kill-all',
  'power',
  'power-all',
  'torn',
  'pause',
  'long-pause',
  'slow-disk',
  'slow-loop',
  'clock-jump',
  'join',
  'join-lower',
  'stop',
  'wipe',
  'bit-flip',
  'old-disk',
  'stop-actor',
  'move-actor',
] as const
/** In fewer seeds: these take long, or end actors, after which less can be checked. */
const RARE_FAULT_KINDS = [
  'busy',
  'kill-actor',
  'end-actor',
  'delete-actor',
  'stop-all',
  'absence',
  'remove',
] as const
/** Faults of partly broken networks, in which connections still look open. They have their own seeds, see `halfBroken`. */
const NETWORK_FAULT_KINDS = ['cut', 'isolate', 'bridge', 'ring', 'grey', 'flap'] as const
/** Other faults that can happen in these seeds. */
const BESIDE_KINDS = ['reset', 'kill', 'pause', 'slow-loop', 'join', 'join-lower', 'stop', 'remove'] as const
/** For seeds in which actors run in their own threads. */
const THREAD_FAULT = 'lose-thread'
/** For seeds with the jobs of rerun-work.ts. */
const METHOD_FAULT = 'kill-in-method'
/** For seeds with flipped bits. */
const SHORT_FILE = 'short-file'
/** For seeds with power failures, which show what it has lost. */
const FAILED_SYNC = 'failed-sync'
/** For seeds with attached processes, beside the faults of the profile. */
export const PROCESS_FAULT_KINDS = [
  'kill-process',
  'kill-process-at-message',
  'pause-process',
  'stop-process',
  'kill-holder',
  'reload',
] as const
export type FaultKind =
  | (typeof PROCESS_FAULT_KINDS)[number]
  | (typeof FAULT_KINDS)[number]
  | (typeof RARE_FAULT_KINDS)[number]
  | (typeof NETWORK_FAULT_KINDS)[number]
  | typeof THREAD_FAULT
  | typeof METHOD_FAULT
  | typeof SHORT_FILE
  | typeof FAILED_SYNC

/**
 * Faults that lose a disk for good. They hit one machine, and the next only once the mesh is whole again
 * [serves-without-minority].
 */
export const DESTRUCTIVE: ReadonlySet<FaultKind> = new Set(['wipe', 'old-disk'])
/** Faults that damage some copies on a disk. They happen at any moment, to a minority of each log's replicas. */
const DAMAGE: readonly FaultKind[] = ['bit-flip', SHORT_FILE]

export interface Profile {
  readonly peers: number
  /** Each of these peers is the holder of a machine with attached processes. */
  readonly hasProcesses: boolean
  /** Only two of these peers start. In the end, the one without the registry goes for good. */
  readonly isPair: boolean
  /** The first peers vote on a founder, while links are cut and processes end. */
  readonly votes: boolean
  /** Peers that are away are forgotten within seconds. */
  readonly forgets: boolean
  /** The types of the ledgers: with three copies, with five, or both. */
  readonly ledgers: 'plain' | 'wide' | 'both'
  readonly settings: Partial<MeshSettings>
  /** The largest delay in one direction of the healthy network. */
  readonly delayMs: number
  /** The kinds of fault, with their weights. */
  readonly faults: ReadonlyMap<FaultKind, number>
  readonly steps: number
  /** Average time between two faults. */
  readonly gapMs: number
  readonly actors: number
  /** Average time between two calls of a client. */
  readonly paceMs: number
  readonly callTimeoutMs: number
  /** Other blocks are also written, into journals of their own. */
  readonly rawJournals: boolean
  /** Actors also use sends and alarms. */
  readonly taskQueue: boolean
  /** Clients also use the key-value store. */
  readonly kv: boolean
  /** Clients also call an actor with a nested state. */
  readonly nested: boolean
  /** Clients also repeat calls with keys through other peers. */
  readonly keys: boolean
  /** With `keys`: in the end, one job ends its hosts until it is a dead letter. That takes a quarter of an hour. */
  readonly hasPoison: boolean
  /** Clients also start and cancel workflows. */
  readonly workflows: boolean
  /** Clients also start methods that make checkpoints. */
  readonly checkpoints: boolean
  /** Plain ledgers answer before they write. So a lost host can lose changes that only their callers know. */
  readonly loose: boolean
  /** The share of calls that ask for a sync before the answer. */
  readonly proven: number
  /** Ledgers keep their state in their own fields. */
  readonly own: boolean
  /** Every message is encoded and checked as on the real wire. That is slow, so only one seed in {@link WIRE_EVERY} does it. */
  readonly wire: boolean
  /** The placement conditions of actors, if they have any. */
  readonly placing: Placing | undefined
  /** Actors are passivated after this time without a call. 0: never. */
  readonly idleMs: number
  readonly limits?: Partial<RuntimeLimits>
  /** Snapshots are made in slices, like those of large states. */
  readonly isSliced: boolean
  /** Deltas build on older journals, like those of large states. */
  readonly isChained: boolean
  /** Ledgers run in their own threads, which can be lost. */
  readonly isolated: boolean
  /** Clients read histories. */
  readonly looksBack: boolean
  /** Clients delete actors, or let them delete themselves, and create others with the same names. */
  readonly renews: boolean
  /** Clients also make calls that change a ledger only in some states. */
  readonly conditional: boolean
  /**
   * The network is partly broken from time to time. Callers wait only for their actor, and sim/availability.ts checks
   * for how long.
   */
  readonly halfBroken: boolean
}

const WIRE_EVERY = 16

/** Whether no state of that seed counts as small [snapshot-or-base-first]. */
export const isChained = (seed: number): boolean => seed % 3 > 0

/** The driver's tick intervals. Longer ones cost less. They delay time-outs, which must be harmless anyway. */
const TICKS = [100, 100, 50, defaultMeshSettings.tickMs]

/** The random choices of one seed. Their order is free to change: no test relies on what a certain seed draws. */
function diceOf(seed: number) {
  const random = seededRandom(seed ^ 0x5eed)
  random() // the first numbers of neighbouring seeds are similar
  return {
    random,
    pick: <Item>(items: readonly Item[]): Item => items[Math.floor(random() * items.length)]!,
    chance: (probability: number): boolean => random() < probability,
  }
}
type Dice = ReturnType<typeof diceOf>

export function profileOf(seed: number): Profile {
  const dice = diceOf(seed)
  const profile = ordinary(seed, dice)
  if (dice.chance(0.08)) return halfBroken(profile, dice)
  if (dice.chance(0.05)) return onlyBusy(profile, dice)
  return dice.chance(0.4) ? crowded(profile, dice) : profile
}

/** A profile with a half-broken network, for any seed. */
export function halfBrokenProfileOf(seed: number): Profile {
  const dice = diceOf(seed)
  return halfBroken(ordinary(seed, dice), dice)
}

function ordinary(seed: number, { random, pick, chance }: Dice): Profile {
  const ledgers = pick<Profile['ledgers']>(['plain', 'plain', 'wide', 'both'])
  const placing = chance(0.4)
    ? pick<Placing>(['zones', 'dedicated', 'slots', 'slots', 'slots', 'head'])
    : undefined
  const isolated = chance(0.15)
  const faults = drawFaults(random)
  if (isolated) faults.set(THREAD_FAULT, 1)
  if (faults.size === 0) faults.set('kill', 1)
  // A clock that is months ahead expires all idempotency keys, and makes waits as long.
  const hasRightClocks = !faults.has('clock-jump')
  const keys = hasRightClocks && chance(0.4)
  if (keys) faults.set(METHOD_FAULT, 1)
  const needsAllPeers = placing !== undefined
  return {
    peers: pick([3, 3, 3, 3, 3, 3, 4, 4, 5, 5, 5, 6]),
    hasProcesses: hasProcesses(seed),
    ledgers,
    settings: {
      tickMs: pick(TICKS),
      ...(chance(0.4) ? { journalMaxBlocks: 5 + Math.floor(random() * 20) } : {}),
      ...(chance(0.3) ? { registryMaxBlocks: 20 + Math.floor(random() * 60) } : {}),
      ...(chance(0.2) ? { catchUpBytes: 600 } : {}),
      ...(chance(0.2) ? { commandsPerBlock: 2 } : {}),
    },
    delayMs: pick([1, 5, 5, 20, 60]),
    faults,
    steps: 6 + Math.floor(random() * 12),
    gapMs: pick([40, 150, 400, 1000]),
    actors: 1 + Math.floor(random() * 4),
    paceMs: pick([60, 150, 400]),
    callTimeoutMs: pick([5000, 20_000]),
    rawJournals: chance(0.15),
    taskQueue: chance(0.35),
    kv: chance(0.25),
    nested: true,
    keys,
    hasPoison: !hasProcesses(seed) && chance(0.08),
    workflows: hasRightClocks && chance(0.4),
    checkpoints: hasRightClocks && seed % 5 < 2,
    wire: seed % WIRE_EVERY === 0,
    placing,
    // About the time between two calls, so that passivations and calls coincide.
    idleMs: chance(0.3) ? pick([100, 300, 1000]) : 0,
    isSliced: chance(0.25),
    looksBack: chance(0.2),
    renews: chance(0.25),
    conditional: chance(0.4),
    isolated,
    loose: ledgers !== 'wide' && chance(0.25),
    own: chance(0.2),
    proven: chance(0.2) ? 0.3 : 0,
    halfBroken: false,
    isPair: !needsAllPeers && chance(0.2),
    votes: chance(0.15),
    forgets: faults.has('absence') || chance(0.1),
    isChained: isChained(seed),
  }
}

/** One peer founds a mesh of three or more, and nobody is forgotten. */
export const FIXED_PEERS = { isPair: false, votes: false, forgets: false }

/** A few actors behave like millions: they share shards, push each other out of memory, and sleep in cold segments. */
function crowded(profile: Profile, { pick, chance }: Dice): Profile {
  const shards = pick([1, 2])
  const small = chance(0.6) && { journalMaxBytes: 8192 }
  const limits = chance(0.6) ? { actorBytes: 1 } : {} // One actor stays [one-giant-stays].
  return { ...profile, limits, settings: { ...profile.settings, shards, ...small } }
}

/** Peers are busy, one after the other or at once, and nothing else is wrong [busy-is-not-fenced]. */
const onlyBusy = (profile: Profile, dice: Dice): Profile => ({
  ...halfBroken(profile, dice),
  faults: new Map([['busy', 1]]),
  steps: 10,
  gapMs: 4000,
})

/** The faults of that seed, and damaged disks as a third of all. Such a mesh promises no recovery within fixed times. */
export function withDamage(seed: number): Pick<Profile, 'faults' | 'halfBroken'> {
  const faults = new Map(profileOf(seed).faults)
  const others = [...faults.values()].reduce((sum, weight) => sum + weight, 0)
  for (const kind of DAMAGE) faults.set(kind, others / 4)
  return { faults, halfBroken: false }
}

function halfBroken(profile: Profile, { random }: Dice): Profile {
  const faults = new Map<FaultKind, number>()
  const draw = (kinds: readonly FaultKind[], share: number): void => {
    for (const kind of kinds) if (random() < share) faults.set(kind, 0.2 + random())
  }
  draw(NETWORK_FAULT_KINDS, 0.4)
  if (faults.size === 0) faults.set('isolate', 1)
  draw(BESIDE_KINDS, 0.2)
  const plain = {
    rawJournals: false,
    taskQueue: false,
    kv: false,
    nested: false,
    keys: false,
    workflows: false,
    checkpoints: false,
    isolated: false,
  }
  const { registryMaxBlocks: _, ...settings } = profile.settings // which would cause too many terms
  return {
    ...profile,
    ...plain,
    ...FIXED_PEERS,
    limits: {},
    settings,
    halfBroken: true,
    placing: undefined,
    looksBack: false,
    renews: false,
    loose: false,
    faults,
    peers: 3 + Math.floor(random() * 4),
    delayMs: Math.min(profile.delayMs, 20),
    steps: 2 + Math.floor(random() * 4),
    gapMs: 6000,
    callTimeoutMs: 60_000, // a call that timed out would hide how long its wait really was
  }
}

function drawFaults(random: () => number): Map<FaultKind, number> {
  const faults = new Map<FaultKind, number>()
  const share = 0.1 + random() * 0.4
  for (const kind of FAULT_KINDS) {
    const draw = random()
    const weight = 0.2 + random()
    if (draw >= share) continue
    const losesData = DESTRUCTIVE.has(kind) || DAMAGE.includes(kind)
    faults.set(kind, losesData ? weight / 2 : weight)
    if (kind === 'bit-flip') faults.set(SHORT_FILE, weight / 2)
    if (kind === 'power') faults.set(FAILED_SYNC, weight)
  }
  for (const kind of RARE_FAULT_KINDS) if (random() < 0.15) faults.set(kind, 0.2 + random())
  return faults
}
