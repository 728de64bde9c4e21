// Clients that start, approve and cancel the workflows of one actor. Each workflow has steps that fail, call another actor
// and update the state, and it undoes its work after an error. The steps tell this file what they do, as they would tell a
// service outside the mesh. In the end every workflow must have finished, with each of its effects once.

import { actorKey } from '../../mesh/ids.ts'
import { Actor } from '../../node/api/actor.ts'
import type { ActorOptions } from '../../node/api/actor-options.ts'
import { ActorError, CodedError } from '../../node/api/errors.ts'
import type { Step, Workflow } from '../../node/api/workflow-types.ts'
import { sleep } from '../../node/ports/timing.ts'
import type { Runtime } from '../../node/runtime.ts'
import type { SimMesh, SimPeer } from '../../testnet/in-process/mesh.ts'
import { SIM_ISOLATION } from '../sim-worker.ts'
import { lastCall } from './last-calls.ts'
import type { Named } from './looking-back.ts'
import type { Profile } from './profile.ts'

export const WORKFLOW_TYPE = 'Shop'
/** The longest time that a step takes, in which faults can find it half done. */
const PAUSE_MS = 120
/** These clients pause this many times as long as those of ledgers, so that they add little to the cost of a seed. */
const SLOWER = 8
const MOST_OPEN = 4
const ENDS = /^begun(,paid \d+,shipped|(,paid \d+)?,undone (WORKFLOW_CANCELLED|STEP_INTERRUPTED))$/

interface State {
  /** What has happened to each order. */
  orders: Map<number, string[]>
  approved: Set<number>
  progress: Map<number, string>
  payments: number[]
}

export class WorkflowWork {
  readonly wrong: string[] = []
  readonly actors: readonly Named[] = ['front', 'bank'].map((name) => ({
    type: WORKFLOW_TYPE,
    name,
    key: actorKey(WORKFLOW_TYPE, name),
  }))
  readonly #profile: Profile
  readonly #random: () => number
  /** What the outside has seen of each step. */
  readonly #attempts = new Map<string, { readonly key: string; readonly numbers: Set<number> }>()
  /** By order: the attempt of its payment whose result a later step has seen. */
  readonly #paidIn = new Map<number, number>()
  readonly #begun = new Set<number>()
  readonly #cancelled = new Set<number>()
  #orders = 0
  running = true

  constructor(profile: Profile, random: () => number) {
    this.#profile = profile
    this.#random = random
  }

  /** The classes for a new process. */
  classes({ clock }: SimPeer) {
    const { isolated } = this.#profile
    const pause = (): Promise<void> => sleep(clock, this.#random() * PAUSE_MS)
    const seen = this.#seen.bind(this)
    const isOpen = (): boolean => this.running
    class Shop extends Actor<State> {
      static readonly options: ActorOptions = {
        methods: { open: { read: true }, all: { read: true } },
        retry: { attempts: Number.POSITIVE_INFINITY, delayMs: 100, maxDelayMs: 2000 },
        ...(isolated && { isolation: SIM_ISOLATION }),
      }
      override state: State = { orders: new Map(), approved: new Set(), progress: new Map(), payments: [] }

      begin(order: number): boolean {
        if (!isOpen() || this.open().length >= MOST_OPEN) return false
        this.state.orders.set(order, ['begun'])
        return this.workflows.start(`${order}`, this._order, order)
      }
      approve(order: number): void {
        this.state.approved.add(order)
      }
      cancel(order: number): boolean {
        return this.workflows.cancel(`${order}`)
      }
      pay(order: number): number {
        return this.state.payments.push(order) - 1
      }
      open(): string[] {
        return this.workflows.list().map(({ status }) => status)
      }
      all(): State {
        return this.state
      }

      async _order(flow: Workflow, order: number): Promise<void> {
        const note = (text: string) => () => this.state.orders.get(order)!.push(text)
        try {
          const paying = flow.step('pay', (step) => this.#pay(order, step))
          const [{ place, attempt }] = await Promise.all([paying, flow.sleep('think', (order % 4) * 300)])
          await flow.turn('paid', note(`paid ${place}`))
          await flow.until('approval', () => this.state.approved.delete(order), { timeoutMs: 1500 })
          await flow.step('ship', (step) => seen(order, 'ship', step, attempt) ?? pause(), { attempts: 1 })
          await flow.turn('shipped', note('shipped'))
        } catch (error) {
          await flow.step('undo', (step) => seen(order, 'undo', step) ?? pause(), { cancellable: false })
          await flow.turn('undone', note(`undone ${(error as CodedError).code}`), { cancellable: false })
        }
      }

      async #pay(order: number, step: Step) {
        const { attempt, update } = step
        seen(order, 'pay', step)
        update(() => this.state.progress.set(order, 'a'))
        const bank = this.context.actor(WORKFLOW_TYPE, 'bank').with({ idempotencyKey: step.key })
        const place = await bank['pay']!(order)
        for (const token of 'bc') {
          await pause()
          update(() => this.state.progress.set(order, this.state.progress.get(order) + token))
        }
        if (attempt <= order % 3) throw new Error('boom')
        return { place, attempt }
      }
    }
    return [Shop]
  }

  start(mesh: SimMesh, peer: SimPeer, runtime: Runtime): void {
    const isAlive = (): boolean => mesh.peers.get(peer.id) === peer
    const later = (): void =>
      void mesh.clock.set(this.#profile.paceMs * SLOWER * 2 * this.#random(), async () => {
        if (!isAlive() || !this.running) return
        const draw = this.#random()
        const method = draw < 0.5 ? 'begin' : draw < 0.8 ? 'approve' : 'cancel'
        const order = method === 'begin' ? ++this.#orders : this.#orders - Math.floor(this.#random() * 3)
        if (method === 'cancel') this.#cancelled.add(order)
        try {
          const done = await runtime.call(WORKFLOW_TYPE, 'front', method, [order], {
            timeoutMs: this.#profile.callTimeoutMs,
          })
          if (done === true && method === 'begin' && isAlive()) this.#begun.add(order)
        } catch (error) {
          if (isAlive() && (error instanceof ActorError || !(error instanceof CodedError)))
            this.wrong.push(`${method} of order ${order}: ${error}`)
        }
        later()
      })
    later()
  }

  /** Waits until all workflows have ended, by a watch, which wakes no actor. Then checks what they have done. */
  async finish(mesh: SimMesh, peer: SimPeer, runtime: Runtime, ms: number): Promise<void> {
    const call = (name: string, method: string) =>
      lastCall(mesh, peer, () => runtime.call(WORKFLOW_TYPE, name, method, [0], { timeoutMs: ms }))
    const ended = async (): Promise<void> => {
      await call('front', 'approve') // after the last starts
      for await (const open of runtime.ref(WORKFLOW_TYPE, 'front').watch['open']!())
        if ((open as string[]).every((status) => status === 'failed')) return
    }
    await mesh.await(ended(), ms)
    const [front, bank] = (await mesh.await(
      Promise.all(this.actors.map(({ name }) => call(name, 'all'))),
      ms,
    )) as [State, State]
    if (new Set(bank.payments).size < bank.payments.length)
      this.wrong.push(`[interrupted-step-keeps-number]: an order was paid twice: ${bank.payments}`)
    for (const order of new Set([...this.#begun, ...front.orders.keys()])) {
      const story = front.orders.get(order)?.join() ?? 'lost'
      const [, place] = /paid (\d+)/.exec(story) ?? []
      const isRight =
        ENDS.test(story) &&
        (place === undefined ||
          (bank.payments[Number(place)] === order && front.progress.get(order) === 'abc')) &&
        (!story.includes('CANCELLED') || this.#cancelled.has(order)) &&
        (!story.includes('shipped') || this.#attempts.has(`ship ${order}`)) &&
        story.includes('undone') === this.#attempts.has(`undo ${order}`)
      if (!isRight)
        this.wrong.push(`order ${order} is ${story}, with the progress ${front.progress.get(order)}`)
    }
  }

  #seen(order: number, name: string, { key, attempt }: Step, paidIn?: number): undefined {
    const step = `${name} ${order}`
    const known = this.#attempts.get(step) ?? { key, numbers: new Set() }
    this.#attempts.set(step, known)
    if (known.key !== key) this.wrong.push(`the step ${step} had two keys`)
    if (known.numbers.has(attempt) || (name === 'ship' && attempt > 1))
      this.wrong.push(`[attempt-after-commit]: the step ${step} ran once too often, as attempt ${attempt}`)
    known.numbers.add(attempt)
    if (paidIn !== undefined) this.#paidIn.set(order, paidIn)
    // A frozen host may begin an earlier attempt late, but no host may begin a later one.
    if (
      Math.max(...(this.#attempts.get(`pay ${order}`)?.numbers ?? [])) > (this.#paidIn.get(order) ?? Infinity)
    )
      this.wrong.push(`[outcome-is-final]: the step pay ${order} ran again after it had finished`)
  }
}
