// Judges when sends have taken effect: in the order of their sender, and not after a deletion that came later.

import type { Evidence } from './evidence.ts'
import type { Excuses, Finding } from './excuses.ts'
import { everyOp, type Op } from './program.ts'

/** A send that counts. The times are in the world's ticks. */
interface Send {
  readonly op: Op
  /** Undefined for the app. */
  readonly sender: string | undefined
  /** The sends of one actor, or of one process of the app, have the same. */
  readonly line: unknown
  readonly madeAt: number
  /** When the app was told that it is stored, or when the sender's method made its note. */
  readonly storedAt: number
}

function sendsOf(evidence: Evidence): Send[] {
  const { app, told } = evidence.outcome
  const ofApp = app.flatMap((op): Send | [] => {
    const seen = told.get(op.id)
    if (op.kind !== 'send' || seen === undefined || seen.error) return []
    return { op, sender: undefined, line: seen.process ?? op, madeAt: seen.ticks[0], storedAt: seen.ticks[1] }
  })
  const ofActors = everyOp(app).flatMap((op): Send | [] => {
    const note = evidence
      .pathOf(op)
      .slice(1)
      .flatMap((outer) => evidence.notesOf(outer))
      .find(({ saw }) => op.id in saw)
    const madeAt = note?.saw[op.id]?.tick
    if (op.kind !== 'send' || note === undefined || madeAt === undefined) return []
    const sender = evidence.senderOf(op)
    return { op, sender, line: sender, madeAt, storedAt: note.tick }
  })
  return [...ofApp, ...ofActors]
}

const precedes = (one: Send, other: Send): boolean =>
  one.op.actor === other.op.actor &&
  one.sender === other.sender &&
  (one.line === other.line ? one.madeAt : one.storedAt) < other.madeAt

export function judgeSends(evidence: Evidence, excuses: Excuses): Finding[] {
  const { program, faults, states } = evidence.outcome
  const sends = sendsOf(evidence)
  const isRepeated = (): boolean =>
    excuses.allow('restored copy', evidence.wasRestored) ||
    excuses.allow('forced retry', program.forcesRetries)

  const hasOvertaken = (later: Send): boolean =>
    sends.some(
      (earlier) =>
        precedes(earlier, later) &&
        (evidence.notesOf(earlier.op).at(-1)?.tick ?? 0) >
          (evidence.notesOf(later.op)[0]?.tick ?? Infinity) &&
        !isRepeated() &&
        !excuses.allow('next life', evidence.isDeleted(later.sender)) &&
        !excuses.allow('work of the last release', program.upgrades && later.sender === undefined),
    )

  const hasRevived = ({ op, storedAt }: Send): boolean =>
    faults.deletions.some(
      ({ actor, askedAt, doneAt }) => actor === op.actor && storedAt < askedAt && doneAt < Infinity,
    ) &&
    states.get(op.actor!)?.notes.some(({ id }) => id === op.id) === true &&
    !isRepeated()

  return [
    ...sends.filter(hasOvertaken).map(({ op }) => ({ kind: 'a send has overtaken another', about: op.id })),
    ...sends
      .filter(hasRevived)
      .map(({ op }) => ({ kind: 'an earlier send has outlived a deletion', about: op.id })),
  ]
}
