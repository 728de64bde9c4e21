// Warns of a flapping head. A lost head is replaced once, but overloaded machines cause one election after another.

import { roughly, type Warning } from './lasting-warnings.ts'

/** So many changes… */
const OFTEN = 3
/** …within this time are too many. */
const WITHIN_MS = 120_000

export class HeadChanges {
  #head: string | undefined
  #changes: number[] = []

  /** To be called every second or so. `head`: the current one, or undefined while there is none. */
  look(head: string | undefined, now: number): readonly Warning[] {
    if (head !== undefined) {
      if (this.#head !== undefined && this.#head !== head) this.#changes.push(now)
      this.#head = head
    }
    this.#changes = this.#changes.filter((at) => now - at < WITHIN_MS)
    if (this.#changes.length < OFTEN) return []
    return [
      {
        key: 'head',
        code: 'HEAD_CHANGES',
        text: `the head has changed ${this.#changes.length} times within ${roughly(WITHIN_MS)}, now to ${this.#head}. Either peers end, or their machines are too busy, or their links fail. "mesh reports" lists lost peers, "mesh top" shows how late each peer is, and "mesh doctor" finds missing links`,
        over: 'the head stays the same',
      },
    ]
  }
}
