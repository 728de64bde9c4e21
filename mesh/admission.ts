// This boot's entry in the registry: requested until it is there, and kept up to date.
//
// - [stale-disk-is-new-store] A disk that lacks its newest boot, or a revision (revisions.ts), has forgotten promises. It
//   continues as a new store, which gets the missing data from the others. Part of [lost-data-never-votes].
// - [one-process-per-identity] Of two processes with one identity, one ends. A process does not take the place of
//   another one that it finds alive, and does not take its own place back after it was replaced.
// - [copy-waits-for-original] A copied data directory replaces the original's process only after that process has ended.
//   Silence proves nothing, however long it lasts. An address that refuses connections does. If nothing answers at all,
//   an operator has to set `moved`.

import type { Capabilities } from './capabilities.ts'
import { type BootId, bootId, storeId } from './ids.ts'
import type { ProbeResult } from './input.ts'
import type { StoreHardState } from './log-types.ts'
import type { PeerDescription } from './membership/types.ts'
import type { MeshParts } from './parts.ts'
import type { PeerEntry } from './registry/types.ts'
import type { VersionMark } from './version-mark.ts'

export interface AdmissionParts extends MeshParts {
  readonly mark: Pick<VersionMark, 'isOnDisk'>
  readonly capabilities: Capabilities
  /** Called if this boot was recovered before it was admitted. */
  readonly fenced: () => void
  /** Called when a copied store was admitted as it is. */
  readonly trusted: () => void
  /** Called when this process continues as a new boot, because its store is not what it seemed. */
  readonly renewed: () => void
}

interface Rival {
  readonly boot: BootId
  /** This store does not know that boot, so the store is older [stale-disk-is-new-store]. */
  readonly isNewer: boolean
  /** Whether its process still listens. */
  readonly process?: ProbeResult | 'asked'
}

export class Admission {
  readonly #parts: AdmissionParts
  /** Boots under which this store may have been admitted: the last known one, and those tried since. */
  #boots: readonly BootId[]
  /** The last boot that stopped on purpose. The registry may not know yet [only-crashes-count]. */
  readonly #stopped: BootId | undefined
  readonly #upgradedFrom: StoreHardState['upgradedFrom']
  #onDisk: BootId | undefined
  #asking = false
  #admittedAs: string | undefined
  /** The description with which this boot was admitted. While it is the same object, nothing has changed. */
  #admittedFor: PeerDescription | undefined
  /** The mesh version in which the last admission was asked for. */
  #askedIn = 0
  /** Another boot of this peer in the registry. Its disk may be the original of this one. */
  #rival: Rival | undefined
  #wasAdmitted = false
  /** This disk may be the copy of one that is in use. */
  #isDoubtful: boolean

  constructor(
    parts: AdmissionParts,
    { boots, stopped, upgradedFrom }: Pick<StoreHardState, 'boots' | 'stopped' | 'upgradedFrom'>,
  ) {
    this.#upgradedFrom = upgradedFrom
    this.#stopped = stopped
    this.#parts = parts
    this.#boots = boots
    this.#isDoubtful = parts.env.moved
  }

  /** A boot is on disk before it asks for admission, so the registry never knows a boot that this store does not. */
  tryBoot(): void {
    const { env } = this.#parts
    const { boot } = env
    this.#boots = [...this.#boots, boot]
    env.persist({ boots: this.#boots }, () => {
      this.#onDisk = boot
    })
  }

  /** Replaces a boot that was fenced by a new one. */
  renew(): void {
    const { env } = this.#parts
    env.boot = bootId(env.self, env.random.id())
    this.#asking = false
    this.#admittedAs = undefined
    this.#admittedFor = undefined
    this.tryBoot()
  }

  tick(): void {
    const { env, membership, follower, issuer, capabilities, fenced } = this.#parts
    const state = follower.state
    if (!state || this.#asking || this.#onDisk !== env.boot) return
    if (!this.#parts.mark.isOnDisk) return // [mark-before-admission]
    const described = membership.self.description
    const known = state.peers.get(env.self)
    if (this.#wasAdmitted && known && known.store !== env.store && !known.outdated)
      // [one-process-per-identity]
      return this.#end(
        `another process runs with the identity of this peer, from another data directory, and took its place. If that is the wrong one, stop it and start this one again`,
      )
    const isKnown = known?.boot === env.boot
    this.#wasAdmitted ||= isKnown
    if (this.#isDoubtful && known && !isKnown) this.#rival ??= { boot: known.boot, isNewer: false }
    if (this.#rival && !this.#isOver(this.#rival, known)) return
    // The head of an older release has dropped the fields that it did not know, so a rise repeats the admission.
    const isCurrent = isKnown && state.version === this.#askedIn
    if (isCurrent && described === this.#admittedFor) return
    const { name, store, addresses, labels, types, resources, canHost, canKeep } = described
    const entry = {
      peer: env.self,
      name,
      store,
      boot: env.boot,
      addresses,
      labels,
      types,
      capabilities,
      ...(resources && { resources }),
      canHost,
      canKeep,
      ...(described.canArchive && { canArchive: true }),
      ...(described.hasArchiveKey && { hasArchiveKey: true }),
    }
    const wanted = JSON.stringify(entry)
    if (isCurrent && this.#admittedAs === wanted) return
    const { version } = state
    this.#asking = true
    const { boot } = env
    // A copy that was made while its peer ran proves no boot, because it lacks later promises.
    const previous = env.copied === 'torn' ? [] : this.#boots
    const upgraded = this.#upgradedFrom && { upgradedFrom: this.#upgradedFrom }
    issuer.issue(
      { kind: 'admit', entry, previous, ...(this.#stopped && { stopped: this.#stopped }), ...upgraded },
      (result) => {
        if (env.boot !== boot) return
        this.#asking = false
        if (result.ok) {
          this.#admittedAs = wanted
          this.#admittedFor = described
          this.#askedIn = version
          this.#boots = [boot]
          const { copied } = env
          env.copied = undefined
          env.persist({ boots: this.#boots, ...(copied && { copied: null }) }, () => {})
          if (copied) this.#parts.trusted()
        } else if (result.why === 'store-foreign') {
          const rival = follower.state?.peers.get(env.self)?.boot
          if (rival) this.#rival = { boot: rival, isNewer: true }
          else this.#beAnother()
        } else if (result.why === 'not-storable' || result.why === 'class-conflict')
          env.emit({ type: 'entryRefused', detail: result.detail })
        else if (result.why === 'boot-dead') fenced()
      },
    )
  }

  /**
   * Another peer remembers more of that boot than this disk has, so the disk is like a copy of a running peer's. With
   * `moved`, the operator has chosen it knowingly.
   */
  wasFurther(boot: BootId): void {
    const { env, renewed } = this.#parts
    if (this.#wasAdmitted || env.moved || env.copied === 'torn' || !this.#boots.includes(boot)) return
    env.copied = 'torn'
    env.persist({ copied: env.copied }, () => {})
    env.event({
      kind: 'warning',
      code: 'OLDER_DISK',
      text: 'the data directory was rolled back, as by a volume snapshot. This peer has no vote until the others have taken it in as a new disk. If most peers were rolled back, start those with moved: true (--moved)',
    })
    // The request of the present boot may be on its way, and would be granted.
    renewed()
  }

  probed(boot: BootId, result: ProbeResult): void {
    if (this.#rival?.boot === boot) this.#rival = { ...this.#rival, process: result }
  }

  /** True once this store may take the place of the rival [copy-waits-for-original]. */
  #isOver(rival: Rival, known: PeerEntry | undefined): boolean {
    const { env } = this.#parts
    const { boot, isNewer, process } = rival
    const objection = this.#objection(rival, known)
    if (objection !== undefined) this.#end(objection)
    else if (process === undefined) {
      this.#rival = { ...rival, process: 'asked' }
      env.emit({ type: 'probe', boot, addresses: known?.addresses ?? [] })
    } else if (process !== 'asked') {
      this.#rival = undefined
      this.#isDoubtful = false
      if (!isNewer) return true
      this.#beAnother()
    }
    return false
  }

  #objection({ boot, process }: Rival, known: PeerEntry | undefined): string | undefined {
    const where = known?.addresses.join(', ') || 'its last address'
    // The rival was recovered although it lives, and was admitted again.
    const isBack = known !== undefined && known.boot !== boot && !this.#boots.includes(known.boot)
    if (isBack || process === 'accepted')
      return `this data directory is a copy, and the original is still running: something listens at ${where}. Stop that one first, or let this peer join as a new one, with another data directory and an invite`
    if (process === 'unknown' && !this.#parts.env.moved)
      return `this data directory is a copy or an old backup, and the original may still be running: nothing answers at ${where}, but that proves nothing. If you know that it will never run again, start this peer with moved: true (--moved)`
    return undefined
  }

  #beAnother(): void {
    const { env, renewed } = this.#parts
    this.#wasAdmitted = false
    this.#boots = []
    env.store = storeId(env.random.id())
    env.copied = undefined
    env.persist({ storeId: env.store, copied: null }, () => {})
    env.event({
      kind: 'warning',
      code: 'OLDER_DISK',
      text: 'the data directory is older than what the mesh knows of this peer, such as an old copy or a restored backup. It counts as a new disk and gets what it lacks from the others',
    })
    renewed()
  }

  #end(detail: string): void {
    this.#parts.env.emit({ type: 'storeForeign', detail })
  }
}
