// Splits long work into slices: a generator yields after each.

export type Sliced<Result> = Generator<undefined, Result>

/** Await this before working on `records` records and `bytes` bytes. It lets other work run first if that is due. */
export type Throttle = (records: number, bytes?: number) => Promise<unknown> | undefined

/** How snapshots of large states are made. */
export interface Slicing {
  /** States of about this size and more are encoded in slices… */
  readonly largeBytes: number
  /** …of about this many bytes each. */
  readonly sliceBytes: number
  /** Lets other work run between two slices. */
  readonly pause: () => Promise<void>
}

/** Runs all slices without a pause. */
export function atOnce<Result>(work: Sliced<Result>): Result {
  for (;;) {
    const step = work.next()
    if (step.done === true) return step.value
  }
}

/** Runs slice by slice, with a pause after each. If `isWanted` returns false, it stops there and resolves with undefined. */
export function inSlices<Result>(work: Sliced<Result>, pause: () => Promise<void>): Promise<Result>
export function inSlices<Result>(
  work: Sliced<Result>,
  pause: () => Promise<void>,
  isWanted: () => boolean,
): Promise<Result | undefined>
export async function inSlices<Result>(
  work: Sliced<Result>,
  pause: () => Promise<void>,
  isWanted: () => boolean = () => true,
): Promise<Result | undefined> {
  for (;;) {
    const step = work.next()
    if (step.done === true) return step.value
    await pause()
    if (!isWanted()) return undefined
  }
}
