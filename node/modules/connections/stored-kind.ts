// Connections as a stored kind.

import { none, type StoredKind } from '../../kernel/type/stored-kind.ts'
import { CONNECTION_SECTION, closedByRestore } from './connection-table.ts'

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
      'Only its `data` is converted. If the function [ignores `setData`](../guide/state.md#stored-work-of-other-versions), the connection closes.',
    deletion: 'No `onDisconnect` runs.',
    restore:
      '`onDisconnect` runs for the connections that the earlier state had, and not for the present ones.',
  },
  // Their data is converted with the state, so `mesh check` tries it in the actor's start (`Section.appValues`).
  items: none,
  comeBack: closedByRestore,
} as const satisfies StoredKind
