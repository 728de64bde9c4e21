// Clients on every peer, which call ledgers and record the answers. history.ts checks the answers; this file only
// decides on the calls and interprets their outcomes.

import { type ActorKey, actorKey, type BootId, type PeerId } from '../../mesh/ids.ts'
import type { ActorClass } from '../../node/api/actor.ts'
import type { DeleteOptions } from '../../node/api/actor-options.ts'
import { ActorError, CodedError } from '../../node/api/errors.ts'
import { Runtime } from '../../node/runtime.ts'
import type { SimMesh, SimPeer } from '../../testnet/in-process/mesh.ts'
import { LedgerHistory } from '../history.ts'
import { type Listed, NOBODY, partsOf, type Relayed, type Seen, type Tried } from '../ledger.ts'
import { ONLY_READ, ONLY_THROWN } from '../lives.ts'
import { SimWorkers } from '../sim-worker.ts'
import type { Named } from './looking-back.ts'
import { LookingBack } from './looking-back.ts'
import { ledgersOf } from './placing.ts'
import type { Profile } from './profile.ts'

const TYPES = { plain: ['Ledger'], wide: ['WideLedger'], both: ['Ledger', 'WideLedger'] } as const

const SYNCED = { durability: 'synced' } as const

/** Short enough that most alarms are due while faults happen. */
const LONGEST_ALARM_MS = 4000

/** Undefined if the call has failed. */
type Call = (method: string, ...args: unknown[]) => Promise<Seen | undefined>

export class Workload {
  readonly history = new LedgerHistory()
  readonly #looking = new LookingBack(this.history)
  readonly runtimes = new Map<PeerId, Runtime>()
  /** The simulated threads of each peer's latest process. */
  readonly threads = new Map<PeerId, SimWorkers>()
  readonly actors: readonly Named[]
  /** Only a forced deletion may drop a shard that has no owner. */
  readonly #forced = new Set<string>()
  readonly #profile: Profile
  readonly #random: () => number
  #next = 0
  /** For each client that deletes and recreates an actor: whether its process is alive. */
  readonly #renewing = new Set<() => boolean>()
  /** False ends the clients. */
  running = true
  /** Called at the beginning of every client call. Returns the function to call at its end. */
  onCall: (from: SimPeer, actor: ActorKey) => () => void = () => () => {}

  constructor(profile: Profile, random: () => number) {
    this.#profile = profile
    this.#random = random
    this.actors = TYPES[profile.ledgers].flatMap((type) =>
      Array.from({ length: profile.actors }, (_, index) => {
        const name = `no-${index}`
        return { type, name, key: actorKey(type, name) }
      }),
    )
  }

  /** Adds a runtime to a new process, and starts its clients. `others`: its classes besides the ledgers. */
  start(mesh: SimMesh, peer: SimPeer, others: readonly ActorClass[]): Runtime {
    const { driver, store, clock } = peer
    const { idleMs, isSliced } = this.#profile
    const types = [...ledgersOf(this.#profile.placing, this.#profile, this.history.lives), ...others]
    const threads = new SimWorkers(types, clock, this.#random)
    threads.onInterrupt = (args) => this.history.lostThread(args)
    this.threads.set(peer.id, threads)
    const runtime = new Runtime({
      mesh: driver,
      store,
      clock,
      types,
      startWorker: threads.start,
      events: {
        started: (event) => {
          this.history.lives.started(event)
          if (driver.registry!.shards.of(event.actor)?.vacancy)
            this.history.wrong.push(`[vacant-shard-holds-nothing] ${event.actor} runs in a vacant shard`)
        },
      },
      limits: {
        idleMs,
        ...this.#profile.limits,
        ...(this.#profile.isChained && { smallBytes: 0 }),
        ...(isSliced && { largeBytes: 0, sliceBytes: 24, partBytes: 192 }),
      },
    })
    this.runtimes.set(peer.id, runtime)
    let ownerless: readonly Named[] = []
    driver.onRegistry(({ shards }) => {
      for (const { key } of ownerless)
        if (!shards.has(key) && this.#forced.has(key)) this.history.dropped(key)
      ownerless = this.actors.filter(
        ({ key }) => shards.get(key)?.owner === null && shards.get(key)!.segments.length > 0,
      )
    })
    const alive = (): boolean => mesh.peers.get(peer.id) === peer
    const loop = async (): Promise<void> => {
      if (!alive() || !this.running) return
      await this.#once(mesh, peer, runtime, alive)
      if (alive()) mesh.clock.set(this.#profile.paceMs * (0.5 + this.#random()), loop)
    }
    mesh.clock.set(10 + this.#random() * 50, loop)
    return runtime
  }

  /** Numbers of waiting sends and alarms of running actors. Only restored actors are counted. */
  taskQueue(mesh: SimMesh): { readonly sends: number; readonly alarms: number } {
    const all = [...mesh.peers.keys()].map((id) => this.runtimes.get(id)?.host.taskQueue)
    return {
      sends: all.reduce((sum, taskQueue) => sum + (taskQueue?.sends ?? 0), 0),
      alarms: all.reduce((sum, taskQueue) => sum + (taskQueue?.alarms ?? 0), 0),
    }
  }

  /** The parameters that decide how much room the actors need. */
  get demand() {
    return { placing: this.#profile.placing, actors: this.actors.length }
  }

  /** Number of unanswered calls from running peers. */
  pending(mesh: SimMesh): number {
    let pending = [...this.#renewing].filter((alive) => alive()).length
    for (const id of mesh.peers.keys()) pending += this.runtimes.get(id)?.client.pending ?? 0
    return pending
  }

  /** Resolves with whether the deletion was answered. */
  async delete(
    { clock }: SimMesh,
    { id }: SimPeer,
    { type, name, key }: Named,
    how: DeleteOptions = {},
  ): Promise<boolean> {
    const { lives } = this.history
    const start = clock.now
    lives.asked(key)
    if (how.force) this.#forced.add(key)
    if (!how.keepName) lives.freed(key)
    try {
      await this.runtimes.get(id)!.delete(type, name, { ...how, timeoutMs: this.#profile.callTimeoutMs })
    } catch (error) {
      if (error instanceof CodedError) return false
      throw error
    }
    // A later answer could fall between the last reads, which the checker considers simultaneous.
    if (this.running) lives.deleted(key, { start, end: clock.now, keepName: how.keepName === true })
    return true
  }

  async #once(mesh: SimMesh, peer: SimPeer, runtime: Runtime, alive: () => boolean): Promise<void> {
    const { history } = this
    const actor = this.#pick()
    const other = this.#pick()
    const draw = this.#random()
    const token = `${peer.id}#${this.#next++}`
    const start = mesh.clock.now
    const now = (): number => mesh.clock.now
    const { boot } = peer.driver
    const call = async <Result = Seen>(method: string, ...args: unknown[]): Promise<Result | undefined> => {
      const over = this.onCall(peer, actor.key)
      try {
        const { callTimeoutMs: timeoutMs, proven } = this.#profile
        const options = { timeoutMs, ...(proven > 0 && this.#random() < proven && SYNCED) }
        const result = await runtime.call(actor.type, actor.name, method, args, options)
        // An answer that a dead process has computed reaches no client.
        return alive() ? (result as Result) : undefined
      } catch (error) {
        if (alive()) this.#failed(peer, boot, actor.key, token, error, start, now())
        return undefined
      } finally {
        over()
      }
    }
    if (this.#profile.looksBack && this.#random() < 0.16) {
      const isWorking = (): boolean => alive() && this.running
      await this.#looking.list({ runtime, alive: isWorking }, actor)
      return
    }
    if (this.#profile.renews && this.#random() < 0.06) {
      const isAlive = (): boolean => alive()
      this.#renewing.add(isAlive)
      if ((await this.delete(mesh, peer, actor)) && alive()) await this.#callFirst(actor, token, now, call)
      this.#renewing.delete(isAlive)
      return
    }
    if (this.#profile.renews && this.#random() < 0.04) {
      await this.#endItself(actor, this.#profile.taskQueue ? other : undefined, token, now, call)
      return
    }
    if (this.#profile.taskQueue && actor !== other && this.#random() < 0.3) {
      await this.#defer(actor, other, token, start, now, call)
      return
    }
    if (this.#profile.conditional && this.#random() < 0.5) {
      const isNested = draw < 0.4 && actor !== other && !this.#profile.halfBroken
      const [target, added] = isNested ? [other, `${token}.other`] : [actor, token]
      history.begin(target.key, added, start)
      const tried = await (isNested
        ? call<Tried>('addThereIfEven', added, other.type, other.name)
        : call<Tried>('addIfEven', added))
      if (tried && !this.#isLoose(target)) history.tried(target.key, added, tried, start, now())
      return
    }
    const loose = this.#isLoose(actor)
    if (draw < 0.45) {
      history.begin(actor.key, token, start)
      // A loose ledger must keep only those answered changes that it has saved. It may have the others, but only once.
      const saves = loose && draw < 0.22
      const seen = await call<Seen>(saves ? 'addAndSave' : 'add', token)
      if (seen && (saves || !loose)) history.wrote(actor.key, token, seen, start, now())
    } else if (draw < 0.47) await this.#callNobody(runtime, ONLY_READ, now, alive)
    else if (draw < 0.48) await this.#callNobody(runtime, ONLY_THROWN, now, alive)
    else if (draw < 0.6) {
      const seen = await call<Listed>('all')
      if (seen && !loose) history.read(actor.key, 'all', seen, start, now())
    } else if (draw < 0.68) {
      const seen = await call<Seen>('size')
      if (seen && !loose) history.read(actor.key, 'size', seen, start, now())
    } else if (draw < 0.75) {
      history.never(actor.key, token)
      await call('addThenThrow', token)
    } else if (actor === other || this.#profile.halfBroken) {
      const seen = await call<Seen>('size')
      if (seen && !loose) history.read(actor.key, 'size', seen, start, now())
    } else if (draw < 0.88) {
      for (const part of ['.a', '.b']) history.begin(actor.key, token + part, start)
      history.begin(other.key, `${token}.other`, start)
      const seen = await call<Relayed>('relay', token, other.type, other.name)
      if (!seen) return
      history.wrote(actor.key, `${token}.b`, seen, start, now())
      if (!this.#isLoose(other)) history.wrote(other.key, `${token}.other`, seen.other, start, now())
    } else {
      const seen = await call<Seen>(draw < 0.94 ? 'mirror' : 'watch', token, other.type, other.name)
      if (seen && !this.#isLoose(other)) history.read(other.key, 'mirror', seen, start, now())
    }
  }

  async #callNobody(runtime: Runtime, name: string, now: () => number, alive: () => boolean): Promise<void> {
    const { type } = this.actors[0]!
    const method = name === ONLY_READ ? 'all' : 'addThenThrow'
    const start = now()
    const seen = await runtime
      .call(type, name, method, [name], { timeoutMs: this.#profile.callTimeoutMs })
      .catch((error: unknown) => {
        if (!(error instanceof CodedError)) throw error
        if (error instanceof ActorError) return error.data
        return error.code === 'NOT_FOUND' ? NOBODY : undefined
      })
    if (seen && alive()) this.history.read(actorKey(type, name), method, seen as Seen, start, now())
  }

  /** The first call after a deletion. */
  async #callFirst(actor: Named, token: string, now: () => number, call: Call): Promise<void> {
    const { history } = this
    const start = now()
    const throws = this.#random() < 0.3
    if (throws) history.never(actor.key, token)
    else history.begin(actor.key, token, start)
    const seen = await call(throws ? 'addThenThrow' : 'add', token)
    if (seen && !this.#isLoose(actor)) history.wrote(actor.key, token, seen, start, now())
  }

  /** If the answer is lost, a second run would end the next actor too, and `heir` would get the token twice. */
  async #endItself(
    { key }: Named,
    heir: Named | undefined,
    token: string,
    now: () => number,
    call: Call,
  ): Promise<void> {
    const { history } = this
    const [start, what] = [now(), `${token}.sent`]
    history.lives.asked(key)
    history.begin(key, token, start)
    if (heir) history.begin(heir.key, what, start)
    const seen = await call('addAndEnd', token, heir && [heir.type, heir.name])
    if (seen === undefined) return
    history.wrote(key, token, seen, start, now())
    history.lives.deleted(key, { start, end: now(), life: seen.life })
    if (heir) history.owes({ kind: 'send', needs: [heir.key], by: key, to: heir.key, what })
  }

  /** Makes an actor do something later. If it answers, the action must happen, and only once. */
  async #defer(
    actor: Named,
    other: Named,
    token: string,
    start: number,
    now: () => number,
    call: Call,
  ): Promise<void> {
    const { history } = this
    const draw = this.#random()
    const delayMs = this.#random() * LONGEST_ALARM_MS
    if (draw < 0.15) {
      history.never(actor.key, token)
      history.never(other.key, `${token}.sent`)
      await call('postAndThrow', token, other.type, other.name)
      return
    }
    const put = async (owed: readonly (readonly [Named, string])[], method: string, ...args: unknown[]) => {
      history.begin(actor.key, token, start)
      for (const [to, what] of owed) history.begin(to.key, what, start)
      const seen = await call(method, token, ...args)
      if (seen === undefined) return
      history.wrote(actor.key, token, seen, start, now())
      const kind = method.startsWith('post') ? 'send' : 'alarm'
      // If an alarm of another ledger caused a change in a loose one, only that other ledger knows of it. The change is
      // no more durable than its answer.
      const certain = owed.filter(([to, what]) => !this.#isLoose(to) || !what.endsWith('.other'))
      // A deleted actor loses its tokens and alarms, but not its sends.
      const needs = owed.map(([to]) => to.key)
      for (const [to, what] of certain) history.owes({ kind, by: actor.key, needs, to: to.key, what })
    }
    // Alarms that call each other in a circle would wait for each other until their time is up.
    const mayCall = this.actors.indexOf(actor) < this.actors.indexOf(other)
    const { type, name } = other
    const parts = partsOf(token).map((part) => [other, part] as const)
    if (draw < 0.27) await put(parts, 'postSeveral', type, name)
    else if (draw < 0.6)
      await put([[other, `${token}.sent`]], draw < 0.45 ? 'post' : 'postUnsure', type, name)
    else if (draw < 0.7) await put([[actor, `${token}.rung`]], 'armUnsure', delayMs)
    else if (draw < 0.8 || !mayCall) await put([[actor, `${token}.rung`]], 'arm', delayMs)
    else {
      const owed = [
        [actor, `${token}.a`],
        [other, `${token}.other`],
        [actor, `${token}.b`],
      ] as const
      await put(owed, 'armRelay', delayMs, type, name)
    }
  }

  #isLoose({ type }: Named): boolean {
    return this.#profile.loose && type === 'Ledger'
  }

  #pick(): Named {
    return this.actors[Math.floor(this.#random() * this.actors.length)]!
  }

  #failed(
    peer: SimPeer,
    boot: BootId,
    actor: ActorKey,
    token: string,
    error: unknown,
    start: number,
    end: number,
  ): void {
    const { history } = this
    const isLoose = this.actors.some((each) => each.key === actor && this.#isLoose(each))
    // The method itself threw this error, not a call that it made.
    if (error instanceof ActorError && !(error.cause instanceof CodedError)) {
      const seen = error.data as unknown as Seen
      if (error.message !== 'boom') history.wrong.push(`${token}: ${error.stack}`)
      else if (!isLoose) history.read(actor, 'throw', seen, start, end)
      return
    }
    if (!(error instanceof CodedError)) {
      history.wrong.push(`${token}: ${error instanceof Error ? error.stack : error}`)
      return
    }
    if (error.code === 'NOT_FOUND') history.read(actor, 'a read', NOBODY, start, end)
    if (error.executed === 'no') for (const part of ['', '.a', '.b']) history.never(actor, `${token}${part}`)
    const lived = peer.driver.boot === boot && peer.driver.registry?.boots.get(boot)?.status === 'live'
    // A host may know of the end of the caller's boot before the caller does, and refuses its calls. But a result must
    // never be lost.
    if (error.code === 'CALL_EXPIRED' && lived && error.message.includes('its result is gone'))
      history.wrong.push(`${token} expired: ${error.message}`)
  }
}
