// Clients of an actor with a nested state (../nested.ts). Each makes a write and a read at about the same time. Every
// answer is compared with a plain object that has made the same steps. So a wrong replay, a change that a throw has left
// behind, and a reader that sees two states are violations. linearizability.ts checks the steps themselves.
//
// Each client also watches the actor.

import { actorKey } from '../../mesh/ids.ts'
import { ActorError, CodedError } from '../../node/api/errors.ts'
import type { Watch } from '../../node/api/watch.ts'
import { sleep } from '../../node/ports/timing.ts'
import type { Runtime } from '../../node/runtime.ts'
import { checkList, type ListOperation } from '../../testnet/check/linearizability.ts'
import type { SimMesh, SimPeer } from '../../testnet/in-process/mesh.ts'
import { changesOf, type Found, firstState, linesOf, NESTED_TYPE, nestedClasses } from '../nested.ts'
import { SIM_ISOLATION } from '../sim-worker.ts'
import type { Named } from './looking-back.ts'
import type { Profile } from './profile.ts'

/** The longest pause of a method, and between a write and its read. */
const PAUSE_MS = 30
/** These clients pause this many times as long as those of ledgers, so that they add little to the cost of a seed. */
const SLOWER = 5
const READS = ['read', 'readSlowly', 'readSlowly', 'readInTurn'] as const

/** What plain JavaScript gives for the steps of the actor. Answers show only durable steps, so they have one order. */
class Model {
  readonly #state = firstState()
  /** By the number of steps: what the last one has returned, and the state after it. */
  readonly #after = [{ returned: [] as string[], state: [...linesOf(this.#state)] }]

  /** The most steps that an answer had. */
  get steps(): number {
    return this.#state.steps.length
  }

  /** Undefined if another answer had other steps. */
  after(steps: readonly number[]): Readonly<Record<'returned' | 'state', readonly string[]>> | undefined {
    const state = this.#state
    if (state.steps.some((step, index) => step !== (steps[index] ?? step))) return undefined
    for (const step of steps.slice(state.steps.length))
      this.#after.push({ returned: [...changesOf(state, step)], state: [...linesOf(state)] })
    return this.#after[steps.length]
  }
}

interface Client {
  readonly runtime: Runtime
  readonly now: () => number
  readonly alive: () => boolean
}

interface Watcher extends Client {
  readonly watch: Watch<unknown>
  shown: Found | undefined
  isOver: boolean
}

export class NestedWork {
  readonly wrong: string[] = []
  readonly actor: Named
  readonly #profile: Profile
  readonly #random: () => number
  readonly #model = new Model()
  readonly #operations: ListOperation[] = []
  /** Peers with a running call. */
  readonly #under = new Set<SimPeer>()
  readonly #watchers: Watcher[] = []
  #nextStep: number
  running = true

  constructor(profile: Profile, random: () => number) {
    this.#profile = profile
    this.#random = random
    this.#nextStep = Math.floor(random() * 1e9)
    this.actor = { type: NESTED_TYPE, name: 'one', key: actorKey(NESTED_TYPE, 'one') }
  }

  /** The classes for a new process. */
  classes({ clock }: SimPeer): ReturnType<typeof nestedClasses> {
    const { isolated } = this.#profile
    const options = {
      ...(isolated && { isolation: SIM_ISOLATION }),
    }
    return nestedClasses(options, () => sleep(clock, this.#random() * PAUSE_MS))
  }

  start(mesh: SimMesh, peer: SimPeer, runtime: Runtime): void {
    const client = clientOf(mesh, peer, runtime)
    let watcher: Watcher | undefined
    const later = (): void =>
      void mesh.clock.set(this.#profile.paceMs * SLOWER * 2 * this.#random(), async () => {
        if (!client.alive() || !this.running) return
        this.#under.add(peer)
        if (watcher?.isOver !== false) watcher = this.#watch(client)
        const reading = sleep(peer.clock, this.#random() * PAUSE_MS)
        await Promise.all([this.#write(client), reading.then(() => this.#read(client, this.#pick(READS)))])
        if (client.alive() && this.#random() < 0.3) await this.#refresh(watcher)
        this.#under.delete(peer)
        later()
      })
    later()
  }

  /** Waits for the clients, reads the last state, and checks the order of all answers. */
  async finish(mesh: SimMesh, peer: SimPeer, runtime: Runtime, ms: number): Promise<void> {
    const isOver = (): boolean => [...this.#under].every((each) => mesh.peers.get(each.id) !== each)
    await mesh.until(`every call of ${this.actor.key} has ended`, isOver, ms)
    const client = clientOf(mesh, peer, runtime)
    const last = async (): Promise<void> => {
      while (!(await this.#read(client, 'readInTurn'))) await sleep(peer.clock, 1000)
    }
    await mesh.await(last(), ms)
    await this.#finishWatches(mesh, ms)
    for (const text of checkList(this.#operations).wrong) this.wrong.push(`${this.actor.key}: ${text}`)
  }

  #watch(client: Client): Watcher {
    const ref = client.runtime.ref(this.actor.type, this.actor.name)
    const name = `watcher ${this.#watchers.length}`
    const watch = ref.watch['read']!()
    const watcher: Watcher = { ...client, watch, shown: undefined, isOver: false }
    const start = client.now()
    const end = (error: Error | undefined): void => {
      watcher.isOver = true
      watch.close()
      // A watch fails only if hosts are lost before they answer it: it is then suspected of crashing them.
      const isExpected =
        error instanceof CodedError &&
        ['QUARANTINED', 'ACTOR_UNAVAILABLE', 'MESH_UNAVAILABLE'].includes(error.code)
      if (error !== undefined && !isExpected && client.alive()) this.wrong.push(`${name}: ${error.stack}`)
    }
    watch.subscribe(({ value, isOver, error }) => {
      if (isOver) return end(error)
      if (value === watcher.shown || !client.alive()) return
      const found = value as Found
      if (found.steps.length < (watcher.shown?.steps.length ?? 0))
        this.wrong.push(`the value of ${name} went back`)
      watcher.shown = found
      this.#compare('watch', found, 'state')
      this.#noteRead('watch', start, client, found)
    })
    this.#watchers.push(watcher)
    return watcher
  }

  async #refresh(watcher: Watcher): Promise<void> {
    const start = watcher.now()
    const found = await this.#answer(watcher, () => watcher.watch.fresh().then(() => watcher.shown!))
    if (found !== undefined) this.#noteRead('fresh', start, watcher, found)
  }

  /** Every watch reaches the last state by itself. */
  async #finishWatches(mesh: SimMesh, ms: number): Promise<void> {
    const open = (): readonly Watcher[] => this.#watchers.filter(({ alive, isOver }) => alive() && !isOver)
    const { steps } = this.#model
    const hasAll = ({ shown, watch }: Watcher): boolean => watch.live && shown!.steps.length >= steps
    await mesh.until('every watch has the last state', () => open().every(hasAll), ms)
    for (const { watch } of open()) watch.close()
  }

  #noteRead(what: string, start: number, { now }: Client, { steps }: Found): void {
    const values = steps.map(String)
    this.#operations.push({
      kind: 'read',
      what,
      start,
      end: now(),
      place: { life: 0, size: values.length },
      values,
    })
  }

  async #write(client: Client): Promise<void> {
    const step = this.#nextStep++
    const throws = this.#random() < 0.25
    const method = this.#pick(['change', 'changeSlowly'])
    const begun: ListOperation = { kind: 'append', value: String(step), start: client.now() }
    const index = throws ? undefined : this.#operations.push(begun) - 1
    const found = await this.#answer(client, () => this.#call(client, method, step, throws))
    if (found === undefined || index === undefined) return
    this.#compare(method, found, 'returned')
    this.#operations[index] = { ...begun, end: client.now(), place: { life: 0, size: found.steps.length } }
  }

  /** False if there was no answer. */
  async #read(client: Client, what: (typeof READS)[number]): Promise<boolean> {
    const start = client.now()
    const found = await this.#answer(client, () => this.#call(client, what))
    if (found === undefined) return false
    this.#compare(what, found, 'state')
    this.#noteRead(what, start, client, found)
    return true
  }

  #call({ runtime }: Client, method: string, ...args: unknown[]): Promise<Found> {
    const { type, name } = this.actor
    return runtime.call(type, name, method, args, {
      timeoutMs: this.#profile.callTimeoutMs,
    }) as Promise<Found>
  }

  /** Undefined if the call has failed, or its process is dead. */
  async #answer({ alive }: Client, call: () => Promise<Found>): Promise<Found | undefined> {
    try {
      const found = await call()
      return alive() ? found : undefined
    } catch (error) {
      const isExpected =
        error instanceof ActorError
          ? error.message === 'boom'
          : error instanceof CodedError && !isOfState(error)
      if (alive() && !isExpected)
        this.wrong.push(`${this.actor.key}: ${error instanceof Error ? error.stack : error}`)
      return undefined
    }
  }

  #compare(method: string, { steps, lines }: Found, part: 'returned' | 'state'): void {
    const plain = this.#model.after(steps)?.[part].join(' ')
    const what = `${this.actor.key}.${method} after ${steps.length} steps, the last of them ${steps.at(-1)},`
    if (plain === undefined) this.wrong.push(`${what} has seen other steps than an earlier call`)
    else if (plain !== lines.join(' '))
      this.wrong.push(`${what} gave\n  ${lines.join(' ')}\nand plain JavaScript gives\n  ${plain}`)
  }

  #pick<Item>(items: readonly Item[]): Item {
    return items[Math.floor(this.#random() * items.length)]!
  }
}

/** Errors that no injected fault can explain. */
const isOfState = ({ code }: CodedError): boolean =>
  code === 'BAD_STATE_CHANGE' || code === 'UNSERIALISABLE_STATE'

const clientOf = (mesh: SimMesh, peer: SimPeer, runtime: Runtime): Client => ({
  runtime,
  now: () => mesh.clock.now,
  alive: () => mesh.peers.get(peer.id) === peer,
})
