// The numbers of an actor's next life. They are higher than all that the name ever had, even if it was deleted in
// between (apply A7).

import type { ActorKey } from '../ids.ts'
import type { RegistryTable } from './state.ts'
import type { LifeNumbers, RegistryState } from './types.ts'

/**
 * This many names of deleted actors are remembered one by one, at some 100 bytes each. More of them raise the floor of
 * all names.
 */
const MAX_FORGOTTEN_NAMES = 1024

export function nextLife({ actors, forgotten }: RegistryState, key: ActorKey): LifeNumbers {
  const { incarnation, epoch } = actors.get(key) ?? forgotten.names.get(key) ?? forgotten.floor
  return { incarnation: incarnation + 1, epoch: epoch + 1 }
}

/** The incarnation that a send means now: the present one, or the next if that is over. 0 and below: it is not created yet. */
export function livingIncarnation(registry: RegistryState | undefined, key: ActorKey): number {
  if (registry === undefined) return 0
  const entry = registry.actors.get(key)
  if (entry === undefined) return 1 - nextLife(registry, key).incarnation
  const isOver = entry.status.kind === 'stopped' || entry.status.kind === 'dead'
  return isOver ? entry.incarnation + 1 : entry.incarnation
}

/** Removes the name from the table. */
export function forgetName(table: RegistryTable, key: ActorKey, { incarnation, epoch }: LifeNumbers): void {
  const { names } = table.forgotten
  table.actors.delete(key)
  names.set(key, { incarnation, epoch })
  for (const [oldest, numbers] of names) {
    if (names.size <= MAX_FORGOTTEN_NAMES) return
    names.delete(oldest)
    const { floor } = table.forgotten
    table.forgotten.floor = {
      incarnation: Math.max(floor.incarnation, numbers.incarnation),
      epoch: Math.max(floor.epoch, numbers.epoch),
    }
  }
}
