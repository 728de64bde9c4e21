// Workflows as a stored kind.

import type { StoredKind } from '../../kernel/type/stored-kind.ts'
import { WORKFLOW_SECTION } from './workflow-table.ts'

export const WORKFLOWS = {
  name: 'workflows',
  noun: 'workflow',
  holds: 'its arguments, and the results and errors of its steps',
  places: [WORKFLOW_SECTION, 'mesh:limits'],
  on: {
    crash: 'kept',
    version: 'converted',
    rollback: 'converted',
    removedClass: 'waits',
    placementKey: 'kept',
    deletion: 'dead letter',
    erasure: 'kept',
    restore: 'kept',
    restoreDeleted: 'restored',
    backup: 'waits',
    export: 'counted',
    check: 'checked',
    upgrade: 'kept',
  },
  notes: {
    version:
      '`migrateWork` gets the `results` of its steps by name. Nothing converts the data of a stored error, so a workflow with one fails.',
    rollback: 'It goes on without [the operations that were added](../guide/workflows.md#new-code).',
    deletion:
      'No `catch` or `finally` runs. It leaves no letter if its last turn deletes the actor, or if you have cancelled it, and it is in no step with `cancellable: false`.',
    restoreDeleted:
      'The letter of the deletion is withdrawn. Unless it still sleeps, it may have gone on, so it becomes a dead letter that can be retried.',
    check: 'The check runs no code, so it cannot see that steps have changed.',
  },
} as const satisfies StoredKind
