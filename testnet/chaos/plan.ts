// The schedule of a run: which fault begins when, for how long, and the numbers that decide whom it hits. The seed
// decides all of it, so the same seed repeats the attack. How the mesh reacts also depends on the machine.

import { seededRandom } from '../random.ts'

/** Faults that need no privileges; faults.ts has each of them. The order matters: it decides what a seed draws. */
export const FAULT_KINDS = [
  'kill',
  'kill-head',
  'kill-host-and-head',
  'kill-all',
  'freeze',
  'stop',
  'leave',
  'wipe',
  'disk-full',
  'slow-disk',
  'partition',
  'one-way',
  'isolate-host',
  'delay',
  'throttle',
  'reset',
  'hung-disk',
  'damage',
  'rot',
  'lose-store',
] as const
/** The same, with those that need a network namespace. */
export const NETNS_FAULT_KINDS = [...FAULT_KINDS, 'packet-loss', 'bridge', 'ring', 'grey', 'flap'] as const
/** They slow a peer's surroundings down, and break nothing. */
export const LOAD_FAULT_KINDS = ['busy-cpu', 'full-pool', 'slow-archive'] as const
/** They happen only if they are named, so that a seed draws what it always has. */
export const OPT_IN_FAULT_KINDS = ['rotate', 'expel', 'deploy', ...LOAD_FAULT_KINDS] as const
/** They hit one of the processes of a peer, and so need several. */
export const PROCESS_FAULT_KINDS = ['kill-holder', 'kill-process', 'freeze-process', 'reload'] as const
export const ALL_FAULT_KINDS = [...NETNS_FAULT_KINDS, ...PROCESS_FAULT_KINDS, ...OPT_IN_FAULT_KINDS] as const
export type FaultKind = (typeof ALL_FAULT_KINDS)[number]

/** The relative frequency of each fault, and its shortest and longest duration in milliseconds. */
const SHAPES: Readonly<Record<FaultKind, { weight: number; shortest: number; longest: number }>> = {
  kill: { weight: 4, shortest: 200, longest: 8000 },
  'kill-head': { weight: 2, shortest: 200, longest: 8000 },
  'kill-host-and-head': { weight: 1, shortest: 1000, longest: 8000 },
  'kill-all': { weight: 0.3, shortest: 100, longest: 500 },
  freeze: { weight: 3, shortest: 300, longest: 12_000 },
  stop: { weight: 1, shortest: 200, longest: 6000 },
  leave: { weight: 1, shortest: 200, longest: 6000 },
  wipe: { weight: 0.7, shortest: 500, longest: 4000 },
  'disk-full': { weight: 1, shortest: 500, longest: 6000 },
  'slow-disk': { weight: 1, shortest: 1000, longest: 10_000 },
  // Shorter and longer than a peer waits for its disk.
  'hung-disk': { weight: 0.5, shortest: 8000, longest: 30_000 },
  damage: { weight: 1.5, shortest: 200, longest: 4000 },
  rot: { weight: 1, shortest: 1000, longest: 10_000 },
  'lose-store': { weight: 0.7, shortest: 200, longest: 4000 },
  partition: { weight: 2, shortest: 500, longest: 12_000 },
  'one-way': { weight: 1.5, shortest: 500, longest: 12_000 },
  'isolate-host': { weight: 1, shortest: 500, longest: 12_000 },
  delay: { weight: 1, shortest: 1000, longest: 8000 },
  throttle: { weight: 0.7, shortest: 1000, longest: 8000 },
  reset: { weight: 1, shortest: 200, longest: 2000 },
  rotate: { weight: 1, shortest: 100, longest: 500 },
  expel: { weight: 0.7, shortest: 500, longest: 4000 },
  // It lasts until the last peer is back.
  deploy: { weight: 0.5, shortest: 100, longest: 500 },
  // Shorter and longer than a peer waits for its disk, or for a lease.
  'busy-cpu': { weight: 2, shortest: 5000, longest: 60_000 },
  'full-pool': { weight: 1.5, shortest: 5000, longest: 60_000 },
  'slow-archive': { weight: 1.5, shortest: 5000, longest: 60_000 },
  'kill-holder': { weight: 4, shortest: 200, longest: 8000 },
  'kill-process': { weight: 3, shortest: 200, longest: 8000 },
  'freeze-process': { weight: 3, shortest: 300, longest: 12_000 },
  // It lasts until the last process is replaced.
  reload: { weight: 2, shortest: 100, longest: 500 },
  'packet-loss': { weight: 2, shortest: 1000, longest: 12_000 },
  bridge: { weight: 1, shortest: 2000, longest: 12_000 },
  ring: { weight: 0.5, shortest: 2000, longest: 12_000 },
  grey: { weight: 1, shortest: 2000, longest: 12_000 },
  flap: { weight: 1, shortest: 2000, longest: 12_000 },
}

export interface PlannedFault {
  readonly kind: FaultKind
  /** Milliseconds from the beginning of the attack. */
  readonly at: number
  readonly lastsMs: number
  /** Uniform in [0, 1): whom it hits, and how hard. */
  readonly draws: readonly number[]
}

export interface PlanOptions {
  readonly seed: number
  readonly lastsMs: number
  readonly kinds: readonly FaultKind[]
  /** Between the beginnings of two faults, on average. */
  readonly gapMs: number
}

const DRAWS = 8
/** Uniform in [0, 1): whom a fault hits, and how hard. */
export const drawsOf = (random: () => number): readonly number[] => Array.from({ length: DRAWS }, random)

export function planOf({ seed, lastsMs, kinds, gapMs }: PlanOptions): readonly PlannedFault[] {
  const random = seededRandom(seed)
  random() // the first numbers of neighbouring seeds are similar
  const faults: PlannedFault[] = []
  if (kinds.length === 0) return faults
  for (let at = gapMs * random(); at < lastsMs; at += gapMs * 2 * random()) {
    const kind = drawn(kinds, random())
    const { shortest, longest } = SHAPES[kind]
    // Short faults are as interesting as long ones, so the logarithm is drawn.
    const lasts = shortest * (longest / shortest) ** random()
    faults.push({
      kind,
      at: Math.round(at),
      lastsMs: Math.round(lasts),
      draws: drawsOf(random),
    })
  }
  return faults
}

function drawn(kinds: readonly FaultKind[], draw: number): FaultKind {
  let left = draw * kinds.reduce((sum, kind) => sum + SHAPES[kind].weight, 0)
  for (const kind of kinds) {
    left -= SHAPES[kind].weight
    if (left <= 0) return kind
  }
  return kinds.at(-1)!
}
