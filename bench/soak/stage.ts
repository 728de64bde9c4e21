// What a story gets: a node, a clock that is real or virtual, and ways to check its outcome.

import { inspect, isDeepStrictEqual } from 'node:util'
import type { MeshNode } from '../../node/index.ts'

/** Work that is this late counts as lost. It is as long as a call may take. */
export const PATIENCE_MS = 30_000
const FIRST_LOOK_MS = 250

/** One kind of work. Many runs of a story overlap. */
export interface Story {
  /** `round` is new for each run. Rejects with {@link WrongOutcome}, or with the error of a call. */
  run(round: number): Promise<void>
  /** After the last run: checks what all runs have left, and ends what lasts. */
  finish?(): Promise<void>
}

export interface Stage {
  readonly node: MeshNode
  /** The time that actors get from `Date.now()`. */
  now(): number
  sleep(ms: number): Promise<void>
  /** A time to wait: often short, and sometimes long. */
  drawMs(): number
  /** For errors outside of a run, such as those of a watch. */
  report(error: unknown): void
  /** Notes how late an alarm has rung. */
  rang(lateMs: number, wasAsleep: boolean): void
}

/** The mesh has answered, but wrongly. */
export class WrongOutcome extends Error {}

export function check(what: string, seen: unknown, expected: unknown): void {
  if (!isDeepStrictEqual(seen, expected))
    throw new WrongOutcome(`${what}: ${inspect(seen)} instead of ${inspect(expected)}`)
}

/** Like {@link check}, for an outcome that may take {@link PATIENCE_MS}. */
export async function checkSoon(stage: Stage, what: string, look: () => unknown, expected: unknown) {
  for (let waitMs = FIRST_LOOK_MS; waitMs < PATIENCE_MS; waitMs *= 2) {
    await stage.sleep(waitMs)
    if (isDeepStrictEqual(await look(), expected)) return
  }
  check(what, await look(), expected)
}

/** An actor, and how many runs it has had. */
export interface Used {
  readonly name: string
  count: number
}
