// The two releases of a program's app, and the marks by which the simulator sees a missed conversion.
//
// A real release changes what values mean, as from euros to cents. Here each value that the mesh stores carries the number of the
// release that has made it. `migrate` and `migrateWork` add one, and the code that gets a value compares the mark with its own
// release. So a conversion that is missing shows, and so does one that is made twice.
//
// The arguments of a call begin without a mark, because its idempotency key follows from them, and has to outlast the release.
// Instead, the world notes which releases have made the call.

import type { StoredWork } from '../../node/api/migrations.ts'
import type { Op } from './program.ts'
import { stage } from './world.ts'

export interface Marked {
  /** The `version` of the classes for which the value is meant. */
  readonly release?: number | undefined
}

export const marked = <Value extends object>(value: Value, release: number): Value & Marked => ({
  ...value,
  release,
})

/** What the next release makes of a value of the first. */
export const converted = <Value extends Marked>(value: Value): Value =>
  marked(value, (value.release ?? 0) + 1)

/** The next release's entry in `migrateWork`. Only a script and a connection's data have marks, and each is a first argument. */
export function convertedWork({ method, args, results }: StoredWork): StoredWork {
  const isConverted = (arg: unknown, n: number): boolean => n === 0 && arg?.constructor === Object
  return {
    method,
    args: args.map((arg, n) => (isConverted(arg, n) ? converted(arg) : arg)),
    results: Object.fromEntries(Object.entries(results).map(([step, result]) => [step, converted(result)])),
  }
}

/** Fails the program unless the value is meant for the code of `release`. */
export function checkMark(what: string, { release: mark }: Marked, release: number): void {
  if (mark !== release)
    stage.world.misread.add(`${what} is meant for another release: ${mark} for ${release}`)
}

/** Like {@link checkMark}, for the script that a method gets. Only a job's script has neither a mark nor a caller. */
export function checkScript(body: Op & Marked, release: number): void {
  const callers = stage.world.calledBy.get(body.id)
  if (body.release !== undefined) checkMark('an argument', body, release)
  else if (callers?.has(release) === false) checkMark('an argument', marked(body, [...callers][0]!), release)
}
