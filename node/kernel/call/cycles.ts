// Distributed deadlock detection by edge chasing. A probe follows the calls for which a run waits to
// their hosts, and from there to the calls for which those runs wait. The probe carries the runs that it has seen.
//
// - [no-false-deadlock] A run is stuck only if nothing for which it waits, directly or indirectly, can continue. The
//   probe ends at the first run that waits for no call, or whose answer is on its way. So no call is refused while
//   there is another way to continue.
// - [confirm-cycle-twice] A probe sees each host at a different moment, so its findings may never have been true at one
//   time. A second walk must find exactly the same. Then all findings were true between the two walks, because no
//   `Waits.mark` is used twice.
// - [one-deadlock-victim] One call of the cycle is refused: a call that has not begun, so nothing has changed. Every
//   probe of the cycle chooses the same one, and the host first checks that the call still waits for the same run.

import { type ActorKey, type BootId, type PeerId, peerOfBoot } from '../../../mesh/ids.ts'
import type { AwaitedRun, ProbeFrame, RefuseFrame, WaitForEdge } from '../messages/frames.ts'
import { MAX_EDGES } from '../messages/frames.ts'
import type { Waits } from './waits.ts'

/** The run for which a call has to wait. */
export interface BlockingRun {
  /** Undefined if that run waits for no call. */
  readonly waits: Waits | undefined
  readonly isQueued: boolean
  readonly isStart: boolean
  readonly isTransaction: boolean
  /** The length of the waiting call's `chain`, if it has one. */
  readonly depth?: number
}

export interface CyclesInit {
  readonly boot: () => BootId
  /** Undefined if the call is not here, or its answer is on its way. */
  readonly holder: (call: WaitForEdge) => BlockingRun | undefined
  readonly refuse: (frame: RefuseFrame) => void
  readonly send: (to: PeerId, frame: ProbeFrame | RefuseFrame) => void
}

export class Cycles {
  readonly #init: CyclesInit

  constructor(init: CyclesInit) {
    this.#init = init
  }

  /** Begins a probe for a run that has waited for a while. */
  look(waits: Waits): void {
    const start = edgesOf(waits, 1)
    if (start !== undefined) this.walk({ kind: 'probe', token: '', todo: start, seen: [], start, found: '' })
  }

  /** Follows the probe's edges as long as they lead to this peer, and then passes the probe on. */
  walk(probe: ProbeFrame): void {
    const todo = [...probe.todo]
    const seen = [...probe.seen]
    for (let edge = todo[0]; edge !== undefined; edge = todo[0]) {
      if (edge.at !== this.#init.boot()) return this.#init.send(peerOfBoot(edge.at), { ...probe, todo, seen })
      todo.shift()
      const holder = this.#init.holder(edge)
      if (holder?.waits === undefined) return // [no-false-deadlock]
      const next = edgesOf(holder.waits, Math.max(edge.depth, holder.depth ?? 0) + 1)
      if (next === undefined) return
      const { mark } = holder.waits
      if (!seen.some(({ run }) => run === mark)) todo.push(...next)
      const { isQueued, isStart, isTransaction } = holder
      seen.push({ ...edge, run: mark, isQueued, isStart, isTransaction })
      if (seen.length + todo.length > MAX_EDGES) return
    }
    const found = seen
      .map(({ token, run }) => `${token} ${run}`)
      .sort()
      .join('\n')
    if (probe.found === '') this.walk({ ...probe, todo: probe.start, seen: [], found })
    else if (probe.found === found) this.#end(seen) // [confirm-cycle-twice]
  }

  /** Has the victim's host refuse it [one-deadlock-victim]. */
  #end(seen: readonly AwaitedRun[]): void {
    const victim = victimOf(seen)
    if (victim === undefined) return
    const { token, actor, id, run, at } = victim.edge
    const isOwn =
      victim.edge.isTransaction && seen.every((edge) => edge.id.caller === id.caller && edge.id.n === id.n)
    const frame: RefuseFrame = {
      kind: 'refuse',
      token,
      actor,
      id,
      run,
      cycle: victim.cycle,
      ...(isOwn && { isOwn }),
    }
    if (at === this.#init.boot()) this.#init.refuse(frame)
    else this.#init.send(peerOfBoot(at), frame)
  }
}

/** The calls for which a run waits. Undefined if the run can continue by itself [no-false-deadlock]. */
function edgesOf(waits: Waits, depth: number): readonly WaitForEdge[] | undefined {
  const { calls, actor: from, mark: by } = waits
  return calls === undefined || calls.length === 0
    ? undefined
    : calls.map((call) => ({ ...call, from, by, depth }))
}

/**
 * Prefers the call of a transaction, which tries again without an error. Then a call that waits for an actor's start, because
 * the start would fail otherwise. Then decides by token, which is the same for every probe.
 */
export function victimOf(
  edges: readonly AwaitedRun[],
): { readonly edge: AwaitedRun; readonly cycle: readonly ActorKey[] } | undefined {
  const rank = ({ isTransaction, isStart, token }: AwaitedRun): string =>
    `${isTransaction ? 0 : isStart ? 1 : 2} ${token}`
  const candidates = edges.filter(({ isQueued }) => isQueued).sort((a, b) => (rank(a) < rank(b) ? -1 : 1))
  for (const edge of candidates) {
    const way = wayBack(edges, edge)
    if (way !== undefined) return { edge, cycle: [edge.actor, ...way, edge.actor] }
  }
  return undefined
}

/** The actors on the way from the call back to its caller. Undefined if the call is in no cycle. */
function wayBack(edges: readonly AwaitedRun[], { run, by }: AwaitedRun): readonly ActorKey[] | undefined {
  const ways = new Map<string, readonly ActorKey[]>([[run, []]])
  for (const [at, way] of ways) {
    if (at === by) return way
    for (const next of edges)
      if (next.by === at && !ways.has(next.run)) ways.set(next.run, [...way, next.actor])
  }
  return undefined
}
