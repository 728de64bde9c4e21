// This peer's part in raising the mesh version (registry/finalization.ts). Its *mark* is the oldest version at which it still
// works. A release that does not know that version gets no link, and refuses the data directory.
//
// - [close-links-with-mark] The links to older releases close in the very step in which the registry shows a higher
//   `nextVersion`. Otherwise this peer could pass blocks of that version on to a release that misreads them.
// - [mark-before-admission] A boot asks for admission only when its mark is on disk. A peer that joins after the rise is not
//   waited for, and would otherwise store new blocks in a directory that an older release opens.
// - [mark-with-first-pointer] A new store gets the mark OLDEST_VERSION together with its first pointer. Later, and it would pass for
//   a store that waits for its upgrade. Earlier, and a refused join would leave a mark, which finalizes the next mesh it joins.

import type { LogKey } from './ids.ts'
import type { StoreHardState } from './log-types.ts'
import type { MeshParts } from './parts.ts'
import type { PeerEntry } from './registry/types.ts'
import { FIRST_VERSION, knownVersion, OLDEST_VERSION } from './versions.ts'

export class VersionMark {
  readonly #parts: MeshParts
  #version: number
  #onDisk: number
  /** What the last `noop` has answered to. Only another entry or head is worth a new `noop`. */
  #told: { readonly entry: PeerEntry; readonly log: LogKey | undefined; readonly marked: number } | undefined

  constructor(parts: MeshParts, hardState: StoreHardState) {
    this.#parts = parts
    this.#version = hardState.meshVersion ?? FIRST_VERSION
    this.#onDisk = this.#version
  }

  /** A new store has no mark, but this release never works below OLDEST_VERSION. */
  get version(): number {
    return Math.max(this.#version, OLDEST_VERSION)
  }

  /** [mark-before-admission] */
  get isOnDisk(): boolean {
    return this.#onDisk >= (this.#parts.follower.state?.nextVersion ?? FIRST_VERSION)
  }

  /** Called in each step, after the registry's blocks are applied [close-links-with-mark]. */
  follow(): void {
    const { env, follower } = this.#parts
    const version = follower.state?.nextVersion ?? FIRST_VERSION
    if (version <= this.#version) return
    this.#version = knownVersion(version, env.newestVersion)
    env.emit({ type: 'marked', version })
    env.persist({ meshVersion: version }, () => {
      this.#onDisk = version
    })
  }

  /** Brings `knows` and `marked` in this boot's entry up to date. In a mesh at the newest version, there is nothing to say. */
  tick(): void {
    const { env, follower, issuer } = this.#parts
    const { state, log } = follower
    const entry = state?.peers.get(env.self)
    if (state === undefined || entry?.boot !== env.boot) return
    const knows = env.newestVersion
    const marked = this.#onDisk
    const isMarkNew = marked > (entry.marked ?? state.version)
    if (!isMarkNew && knows <= (entry.knows ?? state.version)) return
    const told = this.#told
    if (told?.entry === entry && told.log === log && told.marked === marked) return
    this.#told = { entry, log, marked }
    issuer.issue({ kind: 'noop', knows, ...(isMarkNew && { marked }) }, () => {})
  }
}
