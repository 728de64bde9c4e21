// Watches that code in a worker begins. The peer watches for it, and the worker fetches one state after the
// other. So nothing queues between the two processes.

import { decodeUser, encode } from '../../../checkpoint/records/codec.ts'
import { VALUE } from '../../../checkpoint/records/patches.ts'
import type { MakeRef } from '../../../checkpoint/records/reference.ts'
import type { Watch, WatchState } from '../../api/watch.ts'
import type { Following } from '../watches/reader.ts'
import { NOT_BEGUN } from '../watches/subscription.ts'
import { nextValue } from '../watches/values.ts'

type State = WatchState<unknown>

/** States can overtake each other, so each has a number. `value` is a patch that replaces the whole value. */
type NumberedWatchState = readonly [n: number, state: Omit<State, 'value'>, value: Uint8Array]

/** The side in the peer. Its methods resolve with an encoded state, and reject with the error of the watch. */
export class RelayedWatch {
  readonly #watch: Watch<unknown> | undefined
  #state: State = NOT_BEGUN
  #given: State = NOT_BEGUN
  #count = 0
  #changed = (): void => {}

  constructor(open: () => Watch<unknown>) {
    try {
      this.#watch = open()
      this.#watch.subscribe((state) => {
        this.#state = state
        this.#changed()
      })
    } catch (error) {
      this.#state = { ...NOT_BEGUN, isOver: true, error: error as Error }
    }
  }

  async next(): Promise<Uint8Array> {
    if (this.#state === this.#given && !this.#state.isOver)
      await new Promise<void>((resolve) => {
        this.#changed = resolve
      })
    return this.#give()
  }

  async fresh(): Promise<Uint8Array> {
    await this.#watch?.fresh()
    return this.#give()
  }

  close(): void {
    this.#watch?.close()
  }

  #give(): Uint8Array {
    const { value, ...rest } = this.#state
    if (rest.error !== undefined) throw rest.error
    this.#given = this.#state
    return encode([++this.#count, rest, encode([VALUE, value])] satisfies NumberedWatchState)
  }
}

/** The side in the worker. `fetch` asks for a state, which is undefined after `close`. */
export function followRelayed(
  fetch: (isFresh: boolean) => Promise<Uint8Array | undefined>,
  close: () => void,
  makeRef: MakeRef,
  listener: (state: State) => void,
): Following {
  let last: State = NOT_BEGUN
  let count = 0
  const take = (bytes: Uint8Array | undefined): void => {
    if (bytes === undefined || last.isOver) return
    const [n, rest, value] = decodeUser(bytes, makeRef) as NumberedWatchState
    if (n < count) return
    count = n
    const state = { ...rest, value: nextValue(last.value, value, makeRef) }
    const isSame = (Object.keys(state) as (keyof State)[]).every((key) => Object.is(state[key], last[key]))
    if (isSame) return
    last = state
    listener(state)
  }
  const follow = async (): Promise<void> => {
    while (!last.isOver) take(await fetch(false))
  }
  follow().catch((error: Error) => listener({ ...last, isOver: true, error }))
  const fresh = async (): Promise<void> => {
    // Ignore a failure: `WatchReader` has its own timer for a time-out, and any other error also reaches the loop above.
    while (!last.isOver) {
      const bytes = await fetch(true).catch(() => undefined)
      if (bytes !== undefined) return take(bytes)
    }
  }
  return {
    fresh,
    why: () => '',
    stop: () => {
      last = { ...last, isOver: true }
      close()
    },
  }
}
