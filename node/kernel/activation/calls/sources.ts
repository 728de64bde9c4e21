// What differs between the sources of an actor's work, as one table. All work takes the same path from the mailbox to its answer,
// and asks this table on the way. Only `Execution.#begin` branches on the source, to choose how the work begins.

export type CallSource =
  /** A call or a send from the app or another actor. */
  | 'caller'
  | 'alarm'
  /** A run that a companion has asked for, such as the tick of an interval or the message of a socket (own-runs.ts). */
  | 'companion'
  /** The placeholder with which a transaction holds the actor's turn. A lock runs no method, and has no answer. */
  | 'lock'

export interface SourceRule {
  /** What a record's label has before the name of the method. */
  readonly label: string
  /** Somebody waits for the answer, with a time limit and a lease, and can cancel. The actor remembers the answer for a retry. */
  readonly hasCaller: boolean
  /** A method with `read: true` runs as a read. An alarm is a write even so, because its record has to end the alarm. */
  readonly mayRead: boolean
  /** The work may come again under its ID, so its error may need a record (call/repeat-rules.ts). */
  readonly isRepeated: boolean
  /** A relaxed policy may let the answer leave before the record is durable [relaxed-only-to-caller]. */
  readonly mayRelax: boolean
  /** Actors use this work to follow the clock. No read set includes the clock, so any read may give another result afterwards. */
  readonly followsClock: boolean
  /** No answer has to leave the host. So the work ends at once, and gets its output gate to use if it needs to. */
  readonly takesGate: boolean
}

const yes = true
const no = false

// biome-ignore format: a table
export const SOURCES: Readonly<Record<CallSource, SourceRule>> = {
  caller:    { label: '',        hasCaller: yes, mayRead: yes, isRepeated: yes, mayRelax: yes, followsClock: no,  takesGate: no },
  alarm:     { label: '#alarm ', hasCaller: no,  mayRead: no,  isRepeated: yes, mayRelax: no,  followsClock: yes, takesGate: no },
  companion: { label: '#hook ',  hasCaller: no,  mayRead: no,  isRepeated: no,  mayRelax: yes, followsClock: no,  takesGate: yes },
  lock:      { label: '',        hasCaller: no,  mayRead: no,  isRepeated: no,  mayRelax: no,  followsClock: no,  takesGate: no },
}

export const sourceOf = ({ source }: { readonly source: CallSource }): SourceRule => SOURCES[source]
