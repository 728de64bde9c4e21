// The ways in which `npm run sim` makes a run of a seed.

import { runConnections } from './connections/run.ts'
import { runIndexes } from './indexes/run.ts'
import { runMeshVersions } from './mesh-versions/run.ts'
import { runReleases } from './releases/run.ts'
import { runNumbered } from './sequences/run.ts'
import { runSlowLinks } from './slow-links/run.ts'
import type { Shown } from './swarm/judge.ts'
import { halfBrokenProfileOf, withDamage } from './swarm/profile.ts'
import { runSeed } from './swarm/run-seed.ts'
import { runTransactions } from './transactions/run.ts'
import { runWorkflows } from './workflows/run.ts'

const KEYED_APPS = [runIndexes, runWorkflows, runConnections, runReleases]

export const MODES = {
  random: runSeed,
  damage: (seed: number, shown: Shown = {}) => runSeed(seed, { ...shown, bias: withDamage(seed) }),
  'half-broken': (seed: number, shown: Shown = {}) =>
    runSeed(seed, { ...shown, bias: halfBrokenProfileOf(seed) }),
  sequences: runNumbered,
  'process-sequences': (seed: number, shown: Shown = {}) => runNumbered(seed, shown, true),
  workflows: runWorkflows,
  indexes: runIndexes,
  releases: runReleases,
  transactions: runTransactions,
  'keyed-transactions': (seed: number, shown: Shown = {}) =>
    runTransactions(seed, { ...shown, hasKeys: true }),
  'keyed-apps': (seed: number, shown: Shown = {}) =>
    KEYED_APPS[Math.floor(seed / 3) % KEYED_APPS.length]!(seed, { ...shown, hasKeys: true }),
  connections: runConnections,
  'slow-links': runSlowLinks,
  'mesh-versions': runMeshVersions,
}

export type Mode = keyof typeof MODES
