// Warnings that a person should know of. The log gets each once when it has lasted for a moment, and once when it is
// over. A flapping warning counts as continuous.

import { type ActorKey, nameOfActor, typeOfActor } from '../../../mesh/ids.ts'
import type { WarningCode } from '../../../mesh/warning-codes.ts'
import type { WarningDetail } from '../../api/status.ts'

export interface Warning {
  /** Several warnings with the same key are one for the log. */
  readonly key: string
  /** For programs: the same for all warnings of a kind. */
  readonly code: WarningCode
  /** What is wrong, since when, and what to do. */
  readonly text: string
  /** The actors that `text` names. A name can have any character, so nobody could find its end in the sentence. */
  readonly actors?: readonly ActorKey[]
  /** Shown on this peer only, because it can contain the error of an app. */
  readonly cause?: string
  /** The text for the log when the warning clears. */
  readonly over: string
  /** A shorter warning is not logged. Default: {@link LASTING_MS}. */
  readonly afterMs?: number
}

export type Reported = Pick<Warning, 'code' | 'text'>

/** Moments in which a peer starts, moves or catches up cause no warning. */
const LASTING_MS = 2000
/** After so much time without it, a warning is over. */
const CALM_MS = 10_000

interface TrackedWarning {
  readonly since: number
  seen: number
  /** The warning as it was logged; undefined if it was not. */
  reported: Warning | undefined
}

export class LastingWarnings {
  readonly #known = new Map<string, TrackedWarning>()

  /** Returns what the log has to say now. To be called every second or so; `now` in monotonic milliseconds. */
  toReport(present: readonly Warning[], now: number): readonly Reported[] {
    const toReport: Reported[] = []
    for (const [key, warnings] of Map.groupBy(present, (warning) => warning.key)) {
      const [first] = warnings
      const known = this.#known.get(key) ?? { since: now, seen: now, reported: undefined }
      this.#known.set(key, known)
      known.seen = now
      if (known.reported !== undefined || now - known.since < (first!.afterMs ?? LASTING_MS)) continue
      known.reported = first
      toReport.push({ code: first!.code, text: warnings.map(inFull).join('; ') })
    }
    for (const [key, { seen, reported }] of this.#known) {
      if (seen === now || (reported !== undefined && now - seen < CALM_MS)) continue
      this.#known.delete(key)
      if (reported !== undefined) toReport.push({ code: reported.code, text: resolved(reported.over) })
    }
    return toReport
  }
}

const RESOLVED = 'resolved: '

/** The end of a warning is an event `warning` too, with the same code. Only this prefix tells the two apart. */
export const resolved = (text: string): string => `${RESOLVED}${text}`
export const isResolved = (text: string): boolean => text.startsWith(RESOLVED)

export const inFull = ({ text, cause }: Warning): string => (cause === undefined ? text : `${text}: ${cause}`)

/** The warnings in a status or in metrics. */
export interface WarningFields {
  readonly warnings: readonly string[]
  readonly warningDetails?: readonly WarningDetail[]
}

/** `textOf` decides whether the causes are shown. */
export function warningFields(
  present: readonly Warning[],
  textOf: (warning: Warning) => string,
): WarningFields {
  const warningDetails = present.map((warning) => ({
    code: warning.code,
    text: textOf(warning),
    actors: (warning.actors ?? []).map((key) => ({ type: typeOfActor(key), name: nameOfActor(key) })),
  }))
  return { warnings: warningDetails.map(({ text }) => text), ...(present.length > 0 && { warningDetails }) }
}

/** `14 s`, `3 min`, `2 h`. */
export function roughly(ms: number): string {
  const seconds = Math.round(ms / 1000)
  if (seconds < 120) return `${seconds} s`
  const minutes = Math.round(seconds / 60)
  return minutes < 120 ? `${minutes} min` : `${Math.round(minutes / 60)} h`
}
