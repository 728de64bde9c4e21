// Declared jobs as a stored kind. Their actors are those that they call.

import { none, type StoredKind } from '../../kernel/type/stored-kind.ts'

export const DECLARED_JOBS = {
  name: 'jobs',
  noun: 'job',
  holds: 'its times, and the error of its last run',
  places: ['mesh:jobs'],
  on: {
    crash: 'kept',
    version: 'kept',
    rollback: 'kept',
    removedClass: 'kept',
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
    removedClass: 'A host that declares a job without its class does not start.',
    backup: 'It then runs once for all the times that it missed.',
  },
  // The release declares its jobs itself, and `mesh check` tries those. A run that waits is a send.
  items: none,
  comeBack: none,
} as const satisfies StoredKind
