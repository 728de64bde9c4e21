// The port to the place where an archive is: a bucket, a directory, or a backup file. It has named objects that never change.
//
// Names are paths, such as `1/logs/3fa9/0-c2d1`: parts of lower-case letters, digits and `-`, with `/` between them.
// The name of one object is never the path of another, because a directory could not hold both.
//
// - [store-reads-are-bounded] Others can write to a store, and a server can send anything. So no download and no listing goes
//   on for ever, or takes more memory than the limits below.
// - [listings-avoid-markers] No listing that a running mesh repeats leads through names that were removed. The exception
//   is `timelines/`, where a marker with any higher number counts, and which loses only one name for each restore.

/** The most that is fetched in one piece: four times the largest block, and the catalog of two million frames. */
export const MOST_READ_BYTES = 64 * 1024 * 1024
/** The most objects of a listing that is kept in memory. */
export const MOST_LISTED = 100_000
/** The most objects of a listing that is read page by page: a month of uploads from eight busy hosts. */
const MOST_PAGED = 10_000_000
/** A shorter page counts as this many objects, so that a listing of empty pages ends too. */
const LEAST_PER_PAGE = 100
/** Sixteen chains of manifests. There are more than two only if removals fail, or if others put objects there. */
export const MOST_NUMBERS = 4096
/** That of S3. */
const MOST_NAME_LENGTH = 1024

/** Whatever else is in a bucket or a directory is not ours, and is ignored. */
export const isObjectName = (name: string): boolean =>
  name.length <= MOST_NAME_LENGTH && /^[a-z0-9-]+(\/[a-z0-9-]+)*$/.test(name)

/** A name may come from a forged object, and must not lead out of the archive. */
export function checkedName(name: string): string {
  if (!isObjectName(name)) throw new RangeError(`${JSON.stringify(name)} is not the name of an object`)
  return name
}

/** `length` bytes from `offset` on. */
export type ByteRange = readonly [offset: number, length: number]

export const WHOLE: ByteRange = [0, MOST_READ_BYTES]

export interface StoredObject {
  readonly name: string
  readonly bytes: number
}

export type Pages = AsyncIterable<readonly StoredObject[]>

/**
 * In a bucket with versions, each removal leaves a delete marker, and a listing takes time for each marker that it passes. So a
 * listing that is repeated says which part it needs [listings-avoid-markers]. A store may ignore that.
 */
export interface ListingHints {
  /** Names up to this one are not needed. */
  readonly after?: string
  /** So many objects will probably do. */
  readonly firstPage?: number
}

/** Each method rejects with {@link StoreUnavailable} if it cannot tell what is there, and does so within a bounded time. */
export interface ObjectStore {
  /** For messages. It never has credentials. */
  readonly address: string
  /** Whether it is in a file system, where a request costs next to nothing, and a mount can put another store in its place. */
  readonly isMounted?: boolean
  /** Whether `pages` gives the objects in the order of their names. */
  readonly isSorted?: boolean
  /**
   * Creates an object, durably and as a whole. Resolves with false, and changes nothing, if the name is taken. Of two
   * concurrent calls for one name, at most one gets true.
   */
  put(name: string, bytes: Uint8Array): Promise<boolean>
  /**
   * Undefined if there is no such object. The result is shorter than the range if the object ends before it. The default
   * range is {@link WHOLE}.
   */
  get(name: string, range?: ByteRange): Promise<Uint8Array | undefined>
  /** All objects below that path, at any depth, in the order of their names. `prefix` is empty or ends with `/`. */
  list(prefix: string): Promise<readonly StoredObject[]>
  /** The same objects in any order, some at a time, and perhaps without end. Use it through {@link pagesIn}. */
  pages?(prefix: string, hints?: ListingHints): Pages
  /** Names without an object are ignored. */
  remove(names: readonly string[]): Promise<void>
  /**
   * Of a store that may ignore conditions: writes an object under that name, which is only for this, and then tries to write it
   * again. Resolves with whether the store has refused that. If not, two concurrent calls of `put` can both get true.
   */
  probeConditions?(name: string): Promise<boolean>
  /** Ends running requests, and frees connections. */
  close(): Promise<void>
}

/** The store cannot be reached, or refuses. The message says why, and has no credentials. */
export class StoreUnavailable extends Error {
  override name = 'StoreUnavailable'
}

/** The store is there, and would refuse the request again. A person has to change a setting. */
export class StoreRefusal extends StoreUnavailable {}

/** For paths that can have more objects than `list` returns [store-reads-are-bounded]. */
export async function* pagesIn(
  objects: ObjectStore,
  prefix: string,
  { most = MOST_PAGED, ...hints }: ListingHints & { readonly most?: number } = {},
): Pages {
  let listed = 0
  for await (const page of objects.pages?.(prefix, hints) ?? [await objects.list(prefix)]) {
    listed += Math.max(page.length, LEAST_PER_PAGE)
    if (listed > most)
      throw new StoreRefusal(
        `its listing of "${prefix}" does not end within ${most} objects. Remove what others have put there, or check the store`,
      )
    yield page
  }
}

/** The numbers of the objects below that path, ascending: the highest few thousand. `digits` has to match the rest of a name. */
export async function highestNumbers(
  objects: ObjectStore,
  prefix: string,
  digits: RegExp,
  hints?: ListingHints,
): Promise<number[]> {
  let numbers: number[] = []
  for await (const page of pagesIn(objects, prefix, hints)) {
    const found = page.map(({ name }) => name.slice(prefix.length)).filter((rest) => digits.test(rest))
    numbers = [...new Set([...numbers, ...found.map(Number)])].sort((a, b) => a - b).slice(-MOST_NUMBERS)
  }
  return numbers
}

/** The `list` of a store that has `pages`. */
export async function listOfPages(objects: ObjectStore, prefix: string): Promise<readonly StoredObject[]> {
  const found = new Map<string, StoredObject>()
  for await (const page of pagesIn(objects, prefix, { most: MOST_LISTED }))
    for (const each of page) found.set(each.name, each)
  return [...found.values()].sort((one, other) => (one.name < other.name ? -1 : 1))
}

/** For simulated meshes. */
export class MemoryObjects implements ObjectStore {
  readonly address = 'memory'
  readonly objects = new Map<string, Uint8Array>()
  /** Set it for an outage. */
  isAway = false

  async put(name: string, bytes: Uint8Array): Promise<boolean> {
    if (this.#objects().has(checkedName(name))) return false
    this.objects.set(name, Uint8Array.from(bytes))
    return true
  }

  async get(name: string, [offset, length] = WHOLE): Promise<Uint8Array | undefined> {
    return this.#objects()
      .get(checkedName(name))
      ?.slice(offset, offset + length)
  }

  async list(prefix: string): Promise<readonly StoredObject[]> {
    const names = [...this.#objects().keys()].filter((name) => name.startsWith(prefix))
    return names.sort().map((name) => ({ name, bytes: this.objects.get(name)!.length }))
  }

  async remove(names: readonly string[]): Promise<void> {
    for (const name of names) this.#objects().delete(checkedName(name))
  }

  async close(): Promise<void> {}

  #objects(): Map<string, Uint8Array> {
    if (this.isAway) throw new StoreUnavailable('it does not answer')
    return this.objects
  }
}
