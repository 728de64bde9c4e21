// What lies outside the mesh while a program runs: a bank, a source of values that differ in each run, and the hand that makes the
// faults. The world also notes what no state shows, such as which code has thrown.

import type { MeshNode } from '../../node/api/node.ts'
import type { Op } from './program.ts'

export interface Booking {
  readonly amount: number
  /** On the actors' clock. */
  readonly at: number
  isRefunded: boolean
}

/** A call that has not left its caller's `host`: when it was made, and when it has failed. On the actors' clock. */
export interface Outage {
  readonly host: string | undefined
  readonly from: number
  readonly to: number
}

/** Books each key once, as a real payment service does. */
export class Bank {
  /** By the ID of the operation, and by key. */
  readonly bookings = new Map<string, Map<string, Booking>>()

  /** A further payment with a key books nothing, even after a refund. */
  pay(id: string, key: string, amount: number, at: number): void {
    const byKey = this.bookings.get(id) ?? new Map<string, Booking>()
    if (!byKey.has(key)) byKey.set(key, { amount, at, isRefunded: false })
    this.bookings.set(id, byKey)
  }

  find(id: string, key: string | undefined): Booking | undefined {
    return key === undefined ? undefined : this.bookings.get(id)?.get(key)
  }
}

/** What the code of a program needs of the simulator. `peer` is the one that runs the code. */
export interface Surroundings {
  /** The script of the program's job. */
  readonly job: Op | undefined
  /** Without an actor, a transaction of the app begins the operation. */
  begins(op: Op, actor: string | undefined, peer: string | undefined): void
  nap(ms: number, peer: string | undefined): Promise<void>
  nodeOf(peer: string): MeshNode
  /** False for the code that still gets the errors of a peer that has just been killed. */
  isUp(peer: string): boolean
  now(): number
  /** How many events the simulator has run. */
  events(): number
}

export class World {
  readonly around: Surroundings
  readonly bank = new Bank()
  /**
   * The methods and steps of which a run has thrown, with the time at which the last such run began. A keyed call outlives its caller,
   * so there it is the time of the throw.
   */
  readonly threw = new Map<string, number>()
  /** By call, the arguments with which its method has begun. */
  readonly inputs = new Map<string, Set<number | undefined>>()
  /** The keyed calls that were made again after their caller's run had ended, and so as calls of the app. */
  readonly repeatedLate = new Set<string>()
  /** The operations that a branch has made through the node after its run had thrown, with all below them. */
  readonly afterThrow = new Set<string>()
  /** The keyed calls that their callers have made again. */
  readonly repeated = new Set<string>()
  /** The calls whose error has reached their caller before that had ended. */
  readonly heard = new Set<string>()
  /** The reads whose answers no trail can hold, and after which their run has changed another actor. */
  readonly unrepeatable = new Set<string>()
  /** Those of them that a later run has made again. */
  readonly readAgain = new Set<string>()
  /** The nested writes and the works of `once` whose results their callers have got. */
  readonly answered = new Set<string>()
  /** Those of them that have run again afterwards. */
  readonly ranAgain = new Set<string>()
  /** By call, each time that it has got no answer, and was not executed. */
  readonly outages = new Map<string, Outage[]>()
  /** By operation, when its method has begun, on the actors' clock. */
  readonly beganAt = new Map<string, number[]>()
  /** By operation, the tick at which a run has first made its last note. A checkpoint's is under `<id> <part>`. */
  readonly notedAt = new Map<string, number>()
  /** By actor, the tick at which a peer has first logged that work for it becomes a dead letter. */
  readonly letteredAt = new Map<string, number>()
  /** By a read that turns true, how many more runs have seen it false than the one that has asked first. */
  readonly staleAnswers = new Map<string, number>()
  /** The methods and steps of which a run has thrown something else than the missing answer of a call. A retry may make new calls. */
  readonly failed = new Set<string>()
  /** By call, the releases of the app whose code has made it (marks.ts). */
  readonly calledBy = new Map<string, Set<number>>()
  /** A finding for each kind of value that code has got with the mark of another release. */
  readonly misread = new Set<string>()
  /** A running method has got CALL_EXPIRED. */
  hasExpiredCall = false
  readonly #hasFailedOnce = new Set<string>()
  readonly #hadTurn = new Set<string>()
  #draws = 0
  #ticks = 0

  constructor(around: Surroundings) {
    this.around = around
  }

  /** A method or the work of `once` begins. */
  runs({ id }: Op): void {
    if (this.answered.has(id)) this.ranAgain.add(id)
    this.beganAt.set(id, [...(this.beganAt.get(id) ?? []), this.around.now()])
  }

  /** Another number at each use, like the time. */
  draw(): number {
    return 1000 + this.#draws++
  }

  /** Rises at each use, so it orders what happens on different peers. */
  tick(): number {
    return ++this.#ticks
  }

  /** Alternates for each operation. */
  isTurnOf({ id }: Op): boolean {
    return !this.#hadTurn.delete(id) && Boolean(this.#hadTurn.add(id))
  }

  /** True only at the first question about an operation. */
  failsFirst({ id }: Op): boolean {
    return !this.#hasFailedOnce.has(id) && Boolean(this.#hasFailedOnce.add(id))
  }
}

/** The actor classes are made once, so they find the world of the running program here. One program runs at a time. */
export const stage = { world: undefined as unknown as World }
