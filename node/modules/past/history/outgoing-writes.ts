// The writes to other actors that a record shows. A send or a nested write leaves only when its sender's log has it
// [trail-before-write], so each of them is in some record: in a delta, or in the task queue of a snapshot.

import type { TaskQueueChange } from '../../../../checkpoint/records/task-queue.ts'
import type { ActorKey } from '../../../../mesh/ids.ts'

export interface OutgoingWrite {
  readonly target: ActorKey
  /** The task number of a send. Undefined for a call. */
  readonly send?: number
}

export function outgoingWritesIn(changes: readonly TaskQueueChange[]): readonly OutgoingWrite[] {
  return changes.flatMap((change): readonly OutgoingWrite[] => {
    if (change[0] === 'send') return [{ target: change[2], send: change[1] }]
    if (change[0] !== 'trail') return []
    return change[2].flatMap((line) => {
      // The title of a call is `<type>/<name>.<method>`. A write to the key-value store has no slash.
      const target = line[0] === 'asked' && line[3] !== 'read' && /^([^ /]+\/.*)\./s.exec(line[1])?.[1]
      return target ? { target: target as ActorKey } : []
    })
  })
}
