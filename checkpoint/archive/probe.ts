// Tries all that an archive needs of its bucket. Otherwise a missing right to delete would show a week later, when the first
// log expires, and ignored conditions only when two archivers have overwritten each other.

import { randomUUID } from 'node:crypto'
import { type ObjectStore, StoreRefusal } from './object-store.ts'

const PROBES = /^probes\/(\d+)-[0-9a-f-]{36}$/
/** A probe takes seconds. An older object is that of a peer which has stopped during its probe. */
const LEFT_OVER_MS = 3600_000

/** What a bucket does not do. */
export interface MissingAbility {
  readonly ability: 'write' | 'conditions' | 'read' | 'list' | 'delete'
  /** A clause with advice. */
  readonly why: string
}

/** A name that no other peer uses. `now` is in wall-clock milliseconds. */
export const probeName = (now: number): string => `probes/${Math.floor(now)}-${randomUUID()}`

/** Empty if the store does it all. Rejects with StoreUnavailable if the store is merely away. */
export async function probe(
  objects: ObjectStore,
  name: string,
  now: number,
): Promise<readonly MissingAbility[]> {
  const lacks: MissingAbility[] = []
  /** `attempt` resolves with false if the store has answered, but wrongly. */
  async function can(
    ability: MissingAbility['ability'],
    why: string,
    attempt: () => Promise<boolean>,
  ): Promise<boolean> {
    try {
      if (await attempt()) return true
      lacks.push({ ability, why })
    } catch (error) {
      if (!(error instanceof StoreRefusal)) throw error
      lacks.push({ ability: ability === 'conditions' ? 'write' : ability, why: error.message })
    }
    return false
  }
  const listed = async () => (await objects.list('probes/')).map((each) => each.name)
  const isThere = async () => (await objects.get(name, [0, 1]))?.length === 1
  const isLeftOver = (other: string) => Number(PROBES.exec(other)?.[1]) < now - LEFT_OVER_MS

  await can(
    'conditions',
    'it ignores If-None-Match. Use a store, or a version of it, that supports this header',
    () => objects.probeConditions!(name),
  )
  const isWritten = lacks[0]?.ability !== 'write'
  const stale =
    'it does not show an object that was just written. Use a store with strong consistency, and no cache in front of it'
  let others: readonly string[] = []
  await can('list', stale, async () => {
    others = await listed()
    return !isWritten || others.includes(name)
  })
  if (!isWritten) return lacks
  const isReadable = await can('read', stale, isThere)
  await can(
    'delete',
    'it still has an object that was just deleted. Check the locks of the bucket',
    async () => {
      await objects.remove([name, ...others.filter((other) => other !== name && isLeftOver(other))])
      // Without the right to list, S3 refuses to say that an object is missing.
      return !isReadable || lacks.some(({ ability }) => ability === 'list') || !(await isThere())
    },
  )
  return lacks
}
