// The style of a program says what the grammar may put into it. With everything in every program, the loud operations would hide the
// rare ones (swarm testing). So a broad program has a random half of all features. But a rule of reruns often shows only if three or
// four features meet in one method, just before a crash. So most programs are small, and have the few features of one theme.

import fc from 'fast-check'
import { FAULTS, type Fault } from './program.ts'

/** Kinds of operations, and forms of them. Every program can have calls. */
const FEATURES = [
  'send',
  'read',
  'kv',
  'cache',
  'tally',
  'create',
  'alarm',
  'flow',
  'cancel',
  'big',
  'checkpoint',
  'delete',
  'all',
  'race',
  'helper',
  'maybe',
  'nap',
  'throw',
  'pay',
  'transaction',
  'message',
  'job',
  'varies',
  'creates',
  'throughNode',
  'unawaited',
  'once',
  'named',
  'misused',
  'feeds',
  'key',
  'timeoutMs',
  'back',
] as const
export type Feature = (typeof FEATURES)[number]

/** With these, even a correct mesh gives errors. */
const WILD: readonly Feature[] = [
  'create',
  'cancel',
  'delete',
  'race',
  'maybe',
  'throw',
  'varies',
  'throughNode',
  'unawaited',
  'misused',
  'feeds',
  'timeoutMs',
  'back',
]
/** The last release lacks these. */
const NEW: readonly Feature[] = ['cache', 'tally', 'once', 'named']

export interface Style {
  readonly features: readonly Feature[]
  /** A kind that is listed twice is twice as likely. */
  readonly faults: readonly Fault['kind'][]
  readonly isBroad?: true
  /** See `Program.isTame`. */
  readonly isTame?: true
  /** See `Program.upgrades`. */
  readonly upgrades?: true
  /** The app's requests are calls from hosts, which can die with them. */
  readonly hasMortalCallers?: true
}

const CRASHES: Style['faults'] = ['crash', 'crash', 'crash', 'crash of all']
const TAME = FEATURES.filter((feature) => !WILD.includes(feature))

const BROAD: Style = {
  features: FEATURES,
  faults: [...FAULTS.filter((kind) => kind !== 'finalization'), ...CRASHES, ...CRASHES, 'crash with caller'],
  isBroad: true,
}

const BROAD_AND_TAME: Style = {
  features: TAME,
  faults: ['crash', 'crash', 'leave', 'deployment', 'lost thread'],
  isBroad: true,
  isTame: true,
}

/** Only what the last release did rightly, but with several faults. */
const UPGRADE: Style = {
  features: TAME.filter((feature) => !NEW.includes(feature)),
  faults: [...CRASHES, 'leave', 'deployment', 'finalization'],
  isBroad: true,
  upgrades: true,
}

const THEMES: Readonly<Record<string, Style>> = {
  'parallel branches': { features: ['read', 'all', 'helper', 'cache'], faults: CRASHES, isTame: true },
  'prices and payments': { features: ['read', 'pay', 'once', 'nap'], faults: CRASHES, isTame: true },
  checkpoints: { features: ['checkpoint', 'named', 'misused', 'key', 'nap'], faults: CRASHES },
  'reruns that differ': { features: ['varies', 'creates', 'maybe'], faults: CRASHES },
  'beside the trail': { features: ['read', 'feeds', 'throughNode', 'create'], faults: CRASHES },
  'retries after a throw': { features: ['throw', 'pay', 'flow', 'key', 'all', 'back'], faults: CRASHES },
  'open writes': { features: ['unawaited', 'race', 'tally', 'nap', 'kv'], faults: CRASHES },
  outages: {
    features: ['timeoutMs', 'nap', 'flow', 'key', 'pay', 'once', 'read'],
    faults: ['crash', 'partition', 'release', 'restart of actor', 'deletion of actor'],
  },
  'callers that die': {
    features: ['throw', 'key', 'nap', 'timeoutMs'],
    faults: [
      'crash with caller',
      'crash of caller',
      'crash of all',
      'partition of caller',
      'deletion of actor',
    ],
    hasMortalCallers: true,
  },
}

/** Keeps each feature in so many cases of four. */
function thinned(style: Style, quarters: number): fc.Arbitrary<Style> {
  const draws = fc.tuple(...style.features.map(() => fc.nat(3)))
  return draws.map((drawn) => ({
    ...style,
    features: style.features.filter((_, at) => drawn[at]! < quarters),
  }))
}

export const styles = (upgrades: boolean): fc.Arbitrary<Style> =>
  upgrades
    ? thinned(UPGRADE, 2)
    : fc.oneof(
        { weight: 4, arbitrary: thinned(BROAD, 2) },
        { weight: 1, arbitrary: thinned(BROAD_AND_TAME, 2) },
        ...Object.values(THEMES).map((theme) => ({ weight: 1, arbitrary: thinned(theme, 3) })),
      )
