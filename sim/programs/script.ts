// Carries out the operations of one run of a method, a step or a transaction, as a user's code would, and collects what it sees.
// Each call gets the latest answer as its argument, so a rerun that hears other answers makes other calls.

import type { ActorContext, AnyRef } from '../../node/api/actor.ts'
import type { CallOptions } from '../../node/api/call-options.ts'
import { checkMark, checkState, type Marked, type MarkedState, marked, withReference } from './marks.ts'
import { bytesOf, type Note, type Saw, type Seen, seenError, THROWN } from './note.ts'
import { everyOp, type Op } from './program.ts'
import { stage, type World } from './world.ts'

/** What a context, a node and a transaction have in common. */
export type Mesh = Pick<ActorContext, 'actor' | 'kv' | 'index' | 'states' | 'changes'>

/** What a method returns. */
export type Result = [note: Note, padding: Uint8Array, release: number]

/** What a read returns. */
export interface Answer extends Marked {
  readonly value: number
}

/** The argument of a constructor. */
export interface Init extends Marked {
  readonly input: number | undefined
}

export interface ScriptInit {
  /** That of the method, the step or the transaction. */
  readonly id: string
  readonly mesh: Mesh
  /** The release of the app whose code runs (marks.ts). */
  readonly release: number
  /** Undefined in a transaction of the app. */
  readonly context?: ActorContext
  /** Asked only when an operation needs the key, because the mesh notes that a method has read it. */
  readonly key: () => string
  readonly isAborted?: () => boolean
  /** Carries out what an actor does to itself. */
  readonly onItself?: (op: Op) => void
  /** What the method has seen before its last checkpoint. */
  readonly saw?: Saw
}

const UNANSWERED: readonly unknown[] = [
  'CALL_TIMEOUT',
  'ACTOR_UNAVAILABLE',
  'MESH_UNAVAILABLE',
  'CALL_EXPIRED',
]

const UNSTORED: readonly Op['by'][] = ['changes', 'watch', 'hasActor']

export const wantsRepeat = ({ key, again }: Op, { error }: Seen): boolean =>
  key !== undefined &&
  error !== undefined &&
  (again === 'failed' || (again !== undefined && UNANSWERED.includes(error)))

export const methodOf = (op: Op): string => (op.transaction ? 'transact' : 'run')

const nameOf = (actor: string | undefined): [type: string, name: string] =>
  actor!.split('/') as [string, string]

export const refOf = (mesh: Pick<Mesh, 'actor'>, actor: string | undefined, ...init: unknown[]): AnyRef =>
  mesh.actor(...nameOf(actor), ...init)

/** A call that `creates` passes its input only to the constructor, so that nothing else tells two such calls apart. */
export async function callOnce(
  mesh: Pick<Mesh, 'actor'>,
  release: number,
  op: Op,
  input: number,
  options: { readonly timeoutMs: number | undefined; readonly idempotencyKey: string | undefined },
): Promise<Note> {
  const ref = op.creates ? refOf(mesh, op.actor, { id: op.id, input }) : refOf(mesh, op.actor)
  const args = [op, op.creates ? undefined : input, bytesOf(op.id, op.kb)]
  stage.world.calledBy.getOrInsert(op.id, new Set()).add(release)
  const [note, , mark] = (await ref.with(options as CallOptions)[methodOf(op)]!(...args)) as Result
  checkMark('the result of a call', { release: mark }, release)
  return note
}

export function send(mesh: Pick<Mesh, 'actor'>, release: number, op: Op, input?: number): Promise<unknown> {
  const ref = op.creates ? refOf(mesh, op.actor, marked({ input }, release)) : refOf(mesh, op.actor)
  return ref.send[methodOf(op)]!(withReference(mesh, op, release), input)
}

async function microtasks(count: number): Promise<void> {
  for (let left = count; left > 0; left--) await undefined
}

export class Script {
  readonly #saw: Saw
  readonly #init: ScriptInit
  readonly #world: World = stage.world
  /** The results of this run's calls that have no key. A retry would make those calls anew. */
  readonly #refundable: Note[] = []
  /** The reads of this run whose answers no trail can hold. */
  readonly #unstored: string[] = []
  /** The event of the simulator in which the run has ended. */
  #endedIn = Number.POSITIVE_INFINITY
  #hasThrown = false
  #hasEnded = false

  constructor(init: ScriptInit) {
    this.#init = init
    this.#saw = { ...init.saw }
  }

  async run(ops: readonly Op[] | undefined): Promise<Saw> {
    try {
      await this.#perform(ops)
    } catch (error) {
      this.#hasThrown = true
      if (!UNANSWERED.includes(seenError(error).error)) this.#world.failed.add(this.#init.id)
      throw error
    } finally {
      this.#hasEnded = true
    }
    // An abort reaches the open calls, and the run could have awaited their errors.
    if (this.#init.isAborted?.()) for (const id of Object.keys(this.#saw)) this.#world.heard.add(id)
    // The host of a thread hears of the end a little later, and takes an error until then as told.
    if (this.#init.context?.type !== 'Isolated') this.#endedIn = this.#world.around.events()
    return this.#saw
  }

  /** Runs the operations one after the other. */
  async #perform(ops: readonly Op[] = [], input = 0): Promise<void> {
    const { context } = this.#init
    for (const op of ops) {
      this.#world.around.begins(op, context?.key, context?.peer)
      if (op.unawaited) {
        this.#call(op, input).catch(() => {})
        continue
      }
      const seen = (await this.#performOne(op, input)) ?? {}
      this.#saw[op.id] = seen
      input = seen.note ? seen.note.place + 1 : (seen.count ?? seen.value ?? input)
    }
  }

  // biome-ignore lint/suspicious/noConfusingVoidType: most operations see nothing
  #performOne(op: Op, input: number): Promise<Seen | void> | Seen | void {
    switch (op.kind) {
      case 'call':
        return this.#call(op, input)
      case 'send':
        return this.#send(op, input)
      case 'read':
        return this.#read(op)
      case 'kv':
        return this.#increment(op)
      case 'cache':
        return this.#fillCache(op)
      case 'tally':
        return refOf(this.#init.mesh, op.actor)['tally']!(this.#world.draw()).then((answer) => ({
          tallied: this.#valueOf(answer),
        }))
      case 'create':
        return this.#create(op)
      case 'maybe':
        return this.#world.isTurnOf(op) ? this.#perform(op.ops, input) : undefined
      case 'all':
      case 'race':
        return this.#fork(op, input)
      case 'pool':
        return this.#pool(op)
      case 'seq':
        return this.#perform(op.ops, input)
      case 'helper':
        return this.#help(op, input)
      case 'nap':
        return this.#world.around.nap(this.#varied(op, op.ms), this.#init.context?.peer)
      case 'pay':
        return this.#pay(op, input)
      case 'throw':
        if (op.failsOnce && !this.#world.failsFirst(op)) return
        throw new Error(THROWN)
      default:
        return this.#init.onItself?.(op)
    }
  }

  get #isRunning(): boolean {
    const { around } = this.#world
    const { context } = this.#init
    return around.events() <= this.#endedIn && (context === undefined || around.isUp(context.peer))
  }

  #meshOf(op: Op): Mesh {
    if (!op.throughNode) return this.#init.mesh
    this.#noteIfLate(op)
    return this.#node
  }

  /** The mesh refuses the other requests of a run that has thrown. It cannot tell one through the node from a stranger's. */
  #noteIfLate(op: Op): void {
    if (this.#hasThrown) for (const { id } of everyOp([op])) this.#world.afterThrow.add(id)
  }

  get #node() {
    return this.#world.around.nodeOf(this.#init.context!.peer)
  }

  #varied({ varies }: Op, length = 0): number {
    return varies ? Math.floor((length * (this.#world.draw() % 3)) / 2) : length
  }

  #send(op: Op, input: number): Promise<Seen> {
    const tick = this.#world.tick()
    const { mesh, release } = this.#init
    return send(mesh, release, op, input).then(() => ({ input, tick }))
  }

  async #call(op: Op, given: number): Promise<Seen> {
    const input = op.varies ? this.#world.draw() : op.ignoresInput ? 0 : given
    const unstored = [...this.#unstored]
    const { around, outages } = this.#world
    const from = around.now()
    this.#saw[op.id] = { input, isOpen: true }
    try {
      const note = await this.#callAndRepeat(op, input)
      if (!op.key) this.#refundable.push(note)
      if (!op.throughNode && !this.#hasEnded) this.#world.answered.add(op.id)
      if (!op.key && !op.quiet) for (const id of unstored) this.#world.unrepeatable.add(id)
      this.#saw[op.id] = { note, input }
    } catch (error) {
      const seen = seenError(error)
      this.#saw[op.id] = { ...seen, input }
      if (this.#isRunning) this.#world.heard.add(op.id)
      if (!this.#hasEnded && seen.error === 'CALL_EXPIRED') this.#world.hasExpiredCall = true
      if (seen.executed === 'no' && UNANSWERED.includes(seen.error))
        outages.getOrInsert(op.id, []).push({ host: this.#init.context?.peer, from, to: around.now() })
      if (op.refunds && (error as Error).message === THROWN) this.#refund()
      // The guide says to pass that error on, because the transaction is over.
      if (!op.catches || seen.error === 'TRANSACTION_ABORTED') throw error
    }
    return this.#saw[op.id]!
  }

  async #callAndRepeat(op: Op, input: number): Promise<Note> {
    const mesh = this.#meshOf(op)
    const { release } = this.#init
    const idempotencyKey = op.key === 'derived' ? `${op.id} ${this.#init.key()}` : op.key && op.id
    try {
      return await callOnce(mesh, release, op, input, { timeoutMs: op.timeoutMs, idempotencyKey })
    } catch (error) {
      if (!wantsRepeat(op, seenError(error))) throw error
      this.#world.repeated.add(op.id)
      // The error has ended the call within its method's run, and the repeat comes too late to be an open write of that run.
      if (this.#isRunning && this.#hasEnded) this.#world.heard.add(op.id)
      if (!this.#isRunning || this.#init.context?.type === 'Isolated') this.#world.repeatedLate.add(op.id)
      return callOnce(mesh, release, op, input, { timeoutMs: undefined, idempotencyKey })
    }
  }

  async #read(op: Op): Promise<Seen> {
    // Asked before the read, because the first run's answer may come late, as on a host that is cut off.
    const isRepeat = this.#world.unrepeatable.has(op.id)
    const count = await this.#count(op)
    if (isRepeat) this.#world.readAgain.add(op.id)
    if (op.by === 'admin') this.#world.unrepeatable.add(op.id)
    if (op.throughNode || UNSTORED.includes(op.by)) this.#unstored.push(op.id)
    if (op.by === 'ready' && count === 0) {
      const { staleAnswers } = this.#world
      staleAnswers.set(op.id, (staleAnswers.get(op.id) ?? -1) + 1)
      throw new Error(THROWN)
    }
    const seen =
      op.by === 'hasActor' || op.by === 'admin' || op.by === 'ready'
        ? {}
        : op.by === 'price'
          ? { value: count }
          : { count }
    this.#saw[op.id] = seen
    if (op.by === 'price') await this.#perform(op.ops, count)
    else if (count === 0 || op.by === 'ready') await this.#perform(op.ops)
    return seen
  }

  async #count(op: Op): Promise<number> {
    const mesh = this.#meshOf(op)
    const [type, name] = nameOf(op.actor)
    switch (op.by) {
      case 'price':
        return this.#valueOf(await refOf(mesh, op.actor)['price']!())
      case 'ready':
        return this.#valueOf(await refOf(mesh, op.actor)['isReady']!(op))
      case 'states':
        return this.#countOf((await mesh.states(type, [name]))[0])
      case 'index':
        return Number((await mesh.index(type, 'count').get(name))?.value ?? 0)
      case 'changes': {
        let count = 0
        for await (const change of mesh.changes(type, { follow: false }))
          if (change.name === name) count = this.#countOf(change.state)
        return count
      }
      case 'watch':
        for await (const answer of refOf(mesh, op.actor).watch['count']!()) return this.#valueOf(answer)
        throw new Error('the watch has ended without a value')
      case 'admin':
        await this.#node.admin.deadLetters.drop([])
        return 0
      case 'hasActor':
        return Number(await this.#node.hasActor(type, name))
      default:
        return this.#valueOf(await refOf(mesh, op.actor)['count']!())
    }
  }

  #valueOf(answer: unknown): number {
    checkMark('the answer of a read', answer as Answer, this.#init.release)
    return (answer as Answer).value
  }

  #countOf(given: unknown): number {
    const state = given as (MarkedState & { readonly notes: readonly Note[] }) | undefined
    if (state) checkState('the state from a query', state, this.#init.release)
    return state?.notes.length ?? 0
  }

  async #fillCache(op: Op): Promise<void> {
    if (this.#world.isTurnOf(op)) await refOf(this.#init.mesh, op.actor)['cache']!()
  }

  /** Nothing else uses the name. So if the actor exists, this operation has run before. */
  async #create(op: Op): Promise<Seen> {
    this.#noteIfLate(op)
    try {
      await this.#node.createActor('Archive', op.id)
      return {}
    } catch (error) {
      const seen = seenError(error)
      if (seen.error === 'BAD_INPUT') return seen
      throw error
    }
  }

  async #increment(op: Op): Promise<void> {
    const { kv } = this.#meshOf(op)
    const count = Number((await kv.get(op.id))?.value ?? 0)
    if (op.throughNode) this.#noteIfLate(op)
    await kv.put(op.id, count + 1)
  }

  async #fork(op: Op, input: number): Promise<void> {
    const branches = (op.ops ?? []).map((branch) => this.#perform([branch], input))
    if (op.kind === 'race' && branches.length > 0) return Promise.race(branches)
    // With `catches`, the method lets all branches end before it throws.
    if (op.catches) await Promise.allSettled(branches)
    await Promise.all(branches)
  }

  /** Which worker gets an item depends on the order of the answers, and shows in the argument of its call. So does which ends last. */
  async #pool({ ops = [], hops = 0 }: Op): Promise<Seen> {
    const items = ops.values()
    let last = 0
    const work = async (worker: number): Promise<void> => {
      for (const item of items) {
        await this.#perform([item], worker)
        if (worker === 0) await microtasks(hops)
      }
      last = worker
    }
    await Promise.all([work(0), work(1)])
    return { value: last }
  }

  async #help(op: Op, input: number): Promise<void> {
    await microtasks(this.#varied(op, op.hops))
    await this.#perform(op.ops, input)
  }

  async #pay(op: Op, input: number): Promise<Seen> {
    const key = this.#init.key()
    const pay = (): number => {
      this.#world.runs(op)
      this.#world.bank.pay(op.id, key, input, this.#world.around.now())
      if (op.failsOnce && this.#world.failsFirst(op)) throw new Error(THROWN)
      return this.#world.draw()
    }
    if (op.once) {
      const { context, release } = this.#init
      const receipt = await context!.once(op.id, () => marked({ value: pay() }, release))
      checkMark('an answer of once', receipt, release)
      if (!this.#hasEnded) this.#world.answered.add(op.id)
      return { key, input, value: receipt.value }
    }
    pay()
    return { key, input }
  }

  /** Refunds what the methods have paid that this run has called so far. */
  #refund(): void {
    for (const { saw } of this.#refundable)
      for (const [id, { key }] of Object.entries(saw)) {
        const booking = this.#world.bank.find(id, key)
        if (booking) booking.isRefunded = true
      }
  }
}
