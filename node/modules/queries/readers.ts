/** Counts the watches and feeds of a peer that may lack a change, such as during a pause. A test mesh waits for them. */
export class Readers {
  behind = 0

  /** A reader counts during this work… */
  reading<Result>(work: Promise<Result>): Promise<Result> {
    this.behind++
    return work.finally(() => this.behind--)
  }

  /** …except for this part of it, in which it waits for a change. */
  waiting<Result>(work: Promise<Result>): Promise<Result> {
    this.behind--
    return work.finally(() => this.behind++)
  }
}
