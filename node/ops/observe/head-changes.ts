// Counts the heads that were lost, and warns of a flapping head. A lost head is replaced once, but overloaded machines
// cause one election after another. Hand-overs do not count, because each deployment makes several.

import { compareIds, type PeerId } from '../../../mesh/ids.ts'
import type { PeerRef } from '../../api/status.ts'
import type { MeshDriver } from '../../driver/driver.ts'
import { roughly, type Warning } from './lasting-warnings.ts'

/** So many losses… */
const OFTEN = 3
/** …within this time are too many. */
const WITHIN_MS = 120_000

export class HeadChanges {
  readonly #mesh: Pick<MeshDriver, 'members' | 'registry'>
  #head: PeerRef | undefined
  #recent: number[] = []
  /** The changes without a hand-over, since this peer's start. */
  count = 0

  constructor(mesh: Pick<MeshDriver, 'members' | 'registry'>) {
    this.#mesh = mesh
  }

  /** `head` has begun a term. `now`: monotonic milliseconds. */
  began(head: PeerRef, now: number): void {
    const former = this.#head?.peerId ?? head.peerId
    this.#head = head
    if (former === head.peerId || this.#hasHandedOver(former as PeerId, head.peerId as PeerId)) return
    this.count++
    this.#recent = [...this.#recent, now].slice(-OFTEN)
  }

  warnings(now: number): readonly Warning[] {
    if (this.#recent.filter((at) => now - at < WITHIN_MS).length < OFTEN) return []
    return [
      {
        key: 'head',
        code: 'HEAD_CHANGES',
        text: `the head was lost ${OFTEN} times within ${roughly(WITHIN_MS)}, and is now ${this.#head!.name}. Peers are crashing, their machines are overloaded, or their links are failing. "mesh reports" lists lost peers, "mesh dash" shows the event loop lag of each peer, and "mesh doctor" finds missing links`,
        over: 'the head is stable again',
      },
    ]
  }

  /**
   * A head hands over when it leaves, or when a peer with a lower ID is back. The latter may also have won an election,
   * which looks the same from here. But then it had lost the head before, and that was counted.
   */
  #hasHandedOver(former: PeerId, next: PeerId): boolean {
    const liveness = this.#mesh.members().find(({ peer }) => peer === former)?.liveness
    if (liveness === 'left' || this.#mesh.registry?.peers.get(former)?.leaving) return true
    return liveness === 'alive' && compareIds(next, former) < 0
  }
}
