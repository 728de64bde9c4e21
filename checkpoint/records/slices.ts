// Splits long work into slices: a generator yields after each.

export type Sliced<Result> = Generator<undefined, Result>

/** Awaited before work on that many records and bytes. It decides whether other work comes first. */
export type Throttle = (records: number, bytes?: number) => Promise<unknown> | undefined

/** Runs all slices without a pause. */
export function atOnce<Result>(work: Sliced<Result>): Result {
  for (;;) {
    const step = work.next()
    if (step.done === true) return step.value
  }
}

/** Runs slice by slice, with a pause after each. If `isWanted` returns false, it stops there and resolves with undefined. */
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
