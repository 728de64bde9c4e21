// Connections as a stored kind.

import type { StoredKind } from '../../kernel/type/stored-kind.ts'
import { CONNECTION_SECTION } from './connection-table.ts'

export const CONNECTIONS = {
  name: 'connections',
  noun: 'connection',
  holds: 'its `user` and its `data`',
  places: [CONNECTION_SECTION],
  on: {
    crash: 'kept',
    version: 'converted',
    rollback: 'converted',
    removedClass: 'closed',
    placementKey: 'kept',
    deletion: 'closed',
    erasure: 'kept',
    restore: 'closed',
    restoreDeleted: 'closed',
    backup: 'closed',
    export: 'left out',
    check: 'checked',
    upgrade: 'kept',
  },
  notes: {
    crash: 'Without `onResume`, it is closed whenever its actor gets a new object.',
    version:
      '`migrateWork` gets its `data` as the only argument of the method `setData`. Its `user` is never converted.',
    deletion: 'No `onDisconnect` runs.',
    restore:
      '`onDisconnect` runs for the connections that the earlier state had, and not for the present ones.',
  },
} as const satisfies StoredKind
