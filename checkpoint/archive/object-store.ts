// The port to the place where an archive is: a bucket, a directory, or a backup file. It has named objects that never change.
//
// Names are paths, such as `1/logs/3fa9/0-c2d1`: parts of lower-case letters, digits and `-`, with `/` between them.
// The name of one object is never the path of another, because a directory could not hold both.

/** Whatever else is in a bucket or a directory is not ours, and is ignored. */
export const isObjectName = (name: string): boolean => /^[a-z0-9-]+(\/[a-z0-9-]+)*$/.test(name)

/** A name may come from a forged object, and must not lead out of the archive. */
export function checkedName(name: string): string {
  if (!isObjectName(name)) throw new RangeError(`${JSON.stringify(name)} is not the name of an object`)
  return name
}

/** `length` bytes from `offset` on. */
export type ByteRange = readonly [offset: number, length: number]

export interface StoredObject {
  readonly name: string
  readonly bytes: number
}

/** Each method rejects with {@link StoreUnavailable} if it cannot tell what is there, and does so within a bounded time. */
export interface ObjectStore {
  /** For messages. It never has credentials. */
  readonly address: string
  /** Whether it is in a file system, where a request costs next to nothing, and a mount can put another store in its place. */
  readonly isMounted?: boolean
  /**
   * Creates an object, durably and as a whole. Resolves with false, and changes nothing, if the name is taken. Of two
   * concurrent calls for one name, at most one gets true.
   */
  put(name: string, bytes: Uint8Array): Promise<boolean>
  /** Undefined if there is no such object. The result is shorter than the range if the object ends before it. */
  get(name: string, range?: ByteRange): Promise<Uint8Array | undefined>
  /** All objects below that path, at any depth, in the order of their names. `prefix` is empty or ends with `/`. */
  list(prefix: string): Promise<readonly StoredObject[]>
  /** Names without an object are ignored. */
  remove(names: readonly string[]): Promise<void>
  /** Ends running requests, and frees connections. */
  close(): Promise<void>
}

/** The store cannot be reached, or refuses. The message says why, and has no credentials. */
export class StoreUnavailable extends Error {
  override name = 'StoreUnavailable'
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

  async get(name: string, range?: ByteRange): Promise<Uint8Array | undefined> {
    return this.#objects()
      .get(checkedName(name))
      ?.slice(range?.[0], range && range[0] + range[1])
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
