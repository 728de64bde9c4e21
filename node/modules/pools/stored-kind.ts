// The jobs of pools as a stored kind. Their actors are the workers.

import type { StoredKind } from '../../kernel/type/stored-kind.ts'

export const POOL_JOBS = {
  name: 'poolJobs',
  noun: 'job of a pool',
  holds: 'its inputs, its unread results and its failures',
  places: ['mesh:pool-jobs'],
  on: {
    crash: 'kept',
    version: 'converted',
    rollback: 'converted',
    removedClass: 'waits',
    placementKey: 'kept',
    deletion: 'kept',
    erasure: 'kept',
    restore: 'kept',
    restoreDeleted: 'kept',
    backup: 'waits',
    export: 'left out',
    check: 'checked',
    upgrade: 'kept',
  },
  notes: {
    version:
      "The `migrateWork` of the worker gets each input in `args`, and separately each earlier result in `results.work`. A running `map`, and a `work` that writes, need `'unchanged'`.",
    backup: 'New jobs run.',
  },
} as const satisfies StoredKind
