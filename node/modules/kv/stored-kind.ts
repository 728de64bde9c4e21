// The entries of the key-value store as a stored kind. They belong to no actor and no class.

import { none, type StoredKind } from '../../kernel/type/stored-kind.ts'

export const KV_ENTRIES = {
  name: 'kvEntries',
  noun: 'entry of `kv`',
  holds: 'its key and its value',
  places: ['mesh:kv'],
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
    backup: 'kept',
    export: 'left out',
    check: 'not checked',
    upgrade: 'kept',
  },
  notes: {
    version: 'It belongs to no class, so nothing converts it.',
    restore: 'The store does not go back, because its versions never repeat.',
  },
  items: none,
  comeBack: none,
} as const satisfies StoredKind
