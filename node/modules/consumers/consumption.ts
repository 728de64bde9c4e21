// One consumer at work, from the grant of its lease until that ends: it reads the feed, calls the app's code, and saves its
// position. pending-changes.ts chooses the batches.
//
// - [outage-makes-no-letters] An error does not say whether the change or the outside system is at fault. So before the last
//   attempt, the handler gets a probe: a change that it has accepted before. Only if the probe succeeds, and the failing change
//   then fails once more, does that change become a dead letter.
// - [letter-has-no-state] A dead letter only names its actor. Its retry reads the present state, between two passes, when no
//   older state can be on its way. A later change that succeeds withdraws the letter.
// - [deadly-change-is-singled-out] After a batch has crashed its host, the next host gets the changes one by one. A change that
//   has crashed a host alone becomes a dead letter without another attempt, so that the others go on.

import { encode } from '../../../checkpoint/records/codec.ts'
import { actorKey, nameOfActor } from '../../../mesh/ids.ts'
import type { ConsumedChange, ConsumerContext, ConsumerStatus } from '../../api/consumers.ts'
import { hasCode, MeshError } from '../../api/errors.ts'
import { snapshot } from '../../api/snapshot.ts'
import type { Watch } from '../../api/watch.ts'
import type { ChangeLetter } from '../../kernel/admin/dead-letters.ts'
import { unlessAborted } from '../../kernel/call/cancellation.ts'
import { digestOf } from '../../kernel/call/retries.ts'
import type { KernelParts } from '../../kernel/host/kernel-parts.ts'
import { causeOf, DEAD_LETTERS } from '../../kernel/task-queue/failed-work.ts'
import { CONSUMERS_TYPE, DEAD_LETTERS_TYPE } from '../../kernel/type/reserved.ts'
import { Signal, sleep } from '../../ports/timing.ts'
import { type ChangeReader, PACE_MS, type SizedChange } from '../queries/feed/changes.ts'
import type { DeclaredConsumer } from './declaration.ts'
import type { ConsumerLease, ConsumerPosition } from './leases.ts'
import { type PendingChange, PendingChanges } from './pending-changes.ts'

const BATCH_BYTES = 4 * 1024 * 1024
/** How long `#rest` waits if no retry is due. In practice, a change or the end of the lease wakes it before. */
const REST_MS = 3600_000

const OUTDATED = new Error('the lease is over')
const DEADLY = causeOf(
  new MeshError(
    'QUARANTINED',
    'this change has ended the peer of its consumer. Look for an endless loop or process.exit in handle',
  ),
)

/** Identifies a batch that has crashed a host. It includes the states, so a newer state of the same actor is tried again. */
export const encodeBatch = (changes: readonly ConsumedChange[]): Uint8Array =>
  encode(changes.map(({ name, state }) => [name, state]))

export interface ConsumerParts extends Pick<KernelParts, 'mesh' | 'clock' | 'logger'> {
  readonly reader: (consumer: DeclaredConsumer, after: string | undefined) => ChangeReader
  /** `call` and `watch` reach the only actor of a built-in type. By default, a call has no time limit. */
  readonly call: (type: string, method: string, args: unknown[], timeoutMs?: number) => Promise<unknown>
  readonly watch: (type: string, method: string, args: unknown[]) => Watch<unknown>
}

export interface ConsumptionInit extends ConsumerParts {
  readonly consumer: DeclaredConsumer
  readonly lease: ConsumerLease
  /** Stores the position, and renews the lease. Undefined if the lease is over. */
  readonly save: (position: ConsumerPosition, hasTriedAll: boolean) => Promise<ConsumerLease | undefined>
  /** Runs `handle` or `reset` of the app, within the consumer's `timeoutMs`. */
  readonly invoke: (
    code: (context: ConsumerContext) => unknown,
    token: number,
    batch: readonly ConsumedChange[],
  ) => Promise<unknown>
  /** Ends the work after the present call. */
  readonly stop: AbortSignal
}

export class Consumption {
  /** Whether the consumer waits for a change, or for the end of a pause. */
  isResting = false
  readonly #init: ConsumptionInit
  readonly #reader: ChangeReader
  readonly #pending: PendingChanges
  readonly #woken: Signal
  readonly #watches: Watch<unknown>[] = []
  readonly #over = new AbortController()
  readonly #signal: AbortSignal
  #lease: ConsumerLease
  /** The position after all that was read, handled or not. Its `behindSince` is undefined while the feed has nothing new. */
  #readUpTo: ConsumerPosition
  #pass: AsyncGenerator<SizedChange & { readonly cursor: string }> | undefined
  #hasSavedPass = false
  #cause = ''
  #letterWatch: Watch<unknown> | undefined
  /** The dead letters of this consumer, by the names of their actors. */
  #letters = new Map<string, ChangeLetter>()
  /** The IDs of the retried dead letters whose changes are in `#pending` already. */
  #pendingLetters = new Set<number>()

  constructor(init: ConsumptionInit) {
    const { consumer, lease, clock, stop } = init
    this.#init = init
    this.#lease = lease
    this.#readUpTo = { cursor: lease.cursor, behindSince: lease.behindSince ?? clock.wall() }
    this.#reader = init.reader(consumer, lease.cursor)
    this.#pending = new PendingChanges(consumer, lease.blame?.culprit !== undefined)
    this.#woken = new Signal(clock)
    this.#signal = AbortSignal.any([stop, this.#over.signal])
    this.#signal.addEventListener('abort', () => this.#wake())
  }

  get behindSince(): number | undefined {
    return this.#position.behindSince
  }

  get status(): Pick<ConsumerStatus, 'phase' | 'progress' | 'why'> {
    const { hasAllStates, progress } = this.#reader.feed
    const { isFailing } = this.#pending
    return {
      phase: isFailing ? 'failing' : hasAllStates ? 'following' : 'copying',
      progress: hasAllStates ? 1 : progress,
      why: isFailing ? this.#cause : '',
    }
  }

  get #position(): ConsumerPosition {
    return this.#pending.position ?? this.#readUpTo
  }

  /** Resolves when it was stopped, or needs another lease. Rejects if the feed or a built-in actor fails. */
  async run(): Promise<void> {
    const { mesh, consumer, logger, stop } = this.#init
    try {
      this.#watch(CONSUMERS_TYPE, 'resetsOf', (resets: number) => {
        if (resets > this.#lease.resets) this.#over.abort(OUTDATED)
      })
      await mesh.catchUp()
      // Do not create the actor of the dead letters by watching it: once it exists, each deletion in the mesh costs a call to it.
      if (mesh.registry!.shards.has(DEAD_LETTERS)) await this.#loadLetters()
      if (this.#lease.cursor === undefined) await this.#reset()
      await this.#follow()
    } catch (error) {
      if (hasCode(error, 'CURSOR_EXPIRED')) {
        const text = 'a consumer may have missed deletions, or have states that are lost. It begins anew'
        logger.warn({ consumer: consumer.name }, text)
        await this.#save({ cursor: undefined, behindSince: this.behindSince })
      } else if (!stop.aborted && error !== OUTDATED) throw error
    } finally {
      this.#over.abort()
      for (const watch of this.#watches) watch.close()
    }
  }

  async #reset(): Promise<void> {
    const { code } = this.#init.consumer
    do await this.#awaitPause()
    while (await this.#attempt([], [], (context) => code.reset(context)))
    await this.#withdraw([...this.#letters.keys()])
  }

  async #follow(): Promise<never> {
    const pending = this.#pending
    // Retries and other work take turns, so that neither holds up the other.
    for (let mayRetry = true; ; ) {
      await this.#awaitPause()
      const { nextRetry, nextBatch } = pending
      const dueInMs = (nextRetry?.dueAt ?? Infinity) - this.#init.clock.now()
      const isRetry: boolean = mayRetry && dueInMs <= 0
      mayRetry = !isRetry
      const retried = this.#pass ? undefined : this.#retriedLetters()
      const deadly = (isRetry ? [nextRetry!] : nextBatch).find((change) => this.#isDeadly(change))
      if (deadly) await this.#singleOut(deadly)
      else if (isRetry) await this.#retry(nextRetry!)
      else if (nextBatch.length > 0) await this.#handle(nextBatch)
      else if (retried?.length && !pending.isFull) await this.#takeLetters(retried)
      else if (this.#readUpTo.behindSince !== undefined && !pending.isFull) await this.#readBatch()
      else if (dueInMs > 0) await this.#rest(Math.min(dueInMs, REST_MS))
    }
  }

  async #readBatch(): Promise<void> {
    const { consumer, clock } = this.#init
    const before = this.#readUpTo
    if (this.#pass === undefined && this.#hasSavedPass) await sleep(clock, PACE_MS)
    this.#pass ??= this.#reader.pass({ follow: true, flush: !this.#hasSavedPass, signal: this.#signal })
    for (let count = 0, bytes = 0; count < consumer.batchSize && bytes < BATCH_BYTES; count++) {
      const { done, value } = await this.#unlessOver(this.#pass.next())
      if (done) {
        this.#pass = undefined
        this.#readUpTo = { cursor: this.#reader.cursor, behindSince: undefined }
        void this.#reader.changed().then(() => {
          this.#readUpTo = { ...this.#readUpTo, behindSince: clock.wall() }
          this.#wake()
        })
        // An old cursor stays valid if no change has followed it, so a quiet feed saves nothing.
        const isStale = !this.#hasSavedPass || this.#lease.behindSince !== undefined
        this.#hasSavedPass = true
        if (isStale && this.#pending.position === undefined) await this.#save(this.#readUpTo)
        return
      }
      this.#pending.add(value, before)
      this.#readUpTo = { ...before, cursor: value.cursor }
      bytes += value.bytes
    }
  }

  /** Tries a change again that has failed alone. A probe precedes its last attempt [outage-makes-no-letters]. */
  async #retry(change: PendingChange): Promise<void> {
    const { consumer } = this.#init
    const { probe } = this.#pending
    const isLast = change.failures + 1 >= consumer.retry.attempts && probe !== undefined
    const isUp = isLast && (await this.#handle([], [probe])) === undefined
    await this.#awaitPause()
    const failure = await this.#handle([change])
    if (isUp && failure !== undefined) await this.#keepLetter(change, failure)
  }

  /**
   * Makes a dead letter of a change that has crashed a host [deadly-change-is-singled-out]. Without room for the letter, the
   * change waits as if it had thrown.
   */
  async #singleOut(change: PendingChange): Promise<void> {
    if (await this.#keepLetter(change, DEADLY)) return
    this.#cause = DEADLY.cause
    this.#pending.failed([change], this.#init.clock.now())
  }

  #isDeadly({ change }: PendingChange): boolean {
    const culprit = this.#lease.blame?.culprit
    return culprit !== undefined && culprit === digestOf(encodeBatch([change]))
  }

  /** False if there is no room for the letter. */
  async #keepLetter(change: PendingChange, failure: ReturnType<typeof causeOf>): Promise<boolean> {
    const { consumer, call, logger } = this.#init
    const actor = actorKey(consumer.info.name, change.change.name)
    const attempts = Math.max(1, change.failures)
    if (!(await call(DEAD_LETTERS_TYPE, 'keepChange', [consumer.name, actor, attempts, failure])))
      return false
    logger.warn({ consumer: consumer.name, actor }, `a change has become a dead letter: ${failure.cause}`)
    this.#pending.remove(change)
    await this.#loadLetters()
    await this.#save(this.#position)
    return true
  }

  #handle(
    batch: readonly PendingChange[],
    changes: readonly ConsumedChange[] = batch.map(({ change }) => change),
  ) {
    // Copies, because a handler that changes a state and then throws must get the original again.
    return this.#attempt(batch, changes, (context) =>
      this.#init.consumer.code.handle(snapshot(changes), context),
    )
  }

  /** Calls the app's `code`, and saves the position. Resolves with the cause if `code` has thrown. */
  async #attempt(
    batch: readonly PendingChange[],
    changes: readonly ConsumedChange[],
    code: (context: ConsumerContext) => unknown,
  ): Promise<ReturnType<typeof causeOf> | undefined> {
    const { consumer, invoke, logger, clock, stop } = this.#init
    const failure = await invoke(code, this.#lease.token, changes).then(
      () => undefined,
      (err: unknown) => {
        stop.throwIfAborted()
        if (!this.#pending.isFailing)
          logger.warn({ consumer: consumer.name, err }, 'a consumer has thrown, and is called again')
        return causeOf(err)
      },
    )
    if (failure) {
      this.#cause = failure.cause
      this.#pending.failed(batch, clock.now())
    } else {
      this.#pending.succeeded(batch)
      await this.#withdraw(batch.map(({ change }) => change.name))
    }
    // Also after a failure: the answer proves that this boot still has the lease [one-consumer-at-a-time].
    await this.#save(this.#position)
    return failure
  }

  async #save(position: ConsumerPosition): Promise<void> {
    const hasTriedAll =
      this.#hasSavedPass && this.#pending.nextBatch.length + this.#retriedLetters().length === 0
    const lease = await this.#init.save(position, hasTriedAll) // [lease-counts-crashes]
    if (lease === undefined) this.#over.abort(OUTDATED)
    else this.#lease = lease
  }

  #retriedLetters(): readonly ChangeLetter[] {
    return [...this.#letters.values()].filter(
      ({ id, isRetried }) => isRetried && !this.#pendingLetters.has(id),
    )
  }

  /** Makes the retried dead letters pending, with the present states of their actors [letter-has-no-state]. */
  async #takeLetters(letters: readonly ChangeLetter[]): Promise<void> {
    const before = { ...this.#readUpTo, behindSince: this.#init.clock.wall() }
    const changes = this.#reader.present(letters.map(({ actor }) => actor))
    let [bytes, taken] = [0, letters.length]
    for await (const read of changes) {
      this.#pending.add(read, before)
      bytes += read.bytes
      if (bytes < BATCH_BYTES) continue
      taken = 1 + letters.findIndex(({ actor }) => nameOfActor(actor) === read.change.name)
      break
    }
    for (const { id } of letters.slice(0, taken)) this.#pendingLetters.add(id)
  }

  async #withdraw(names: readonly string[]): Promise<void> {
    const { consumer, call } = this.#init
    const actors = names.flatMap((name) => this.#letters.get(name)?.actor ?? [])
    if (actors.length > 0) await call(DEAD_LETTERS_TYPE, 'withdrawChanges', [consumer.name, actors])
  }

  async #loadLetters(): Promise<void> {
    this.#letterWatch ??= this.#watch(DEAD_LETTERS_TYPE, 'changesOf', (letters: readonly ChangeLetter[]) => {
      this.#letters = new Map(letters.map((letter) => [nameOfActor(letter.actor), letter]))
      this.#pendingLetters = new Set(letters.map(({ id }) => id).filter((id) => this.#pendingLetters.has(id)))
      this.#wake()
    })
    await this.#unlessOver(this.#letterWatch.fresh())
  }

  #watch<Value>(type: string, method: string, listener: (value: Value) => void): Watch<unknown> {
    const watch = this.#init.watch(type, method, [this.#init.consumer.name])
    this.#watches.push(watch)
    watch.subscribe(({ hasValue, value, error }) => {
      if (error) this.#over.abort(error)
      else if (hasValue) listener(value as Value)
    })
    return watch
  }

  /** Waits for the end of the pause after failures. Throws if the consumer must stop. Precedes each call of the app's code. */
  async #awaitPause(): Promise<void> {
    for (;;) {
      this.#signal.throwIfAborted()
      const leftMs = this.#pending.pausedUntil - this.#init.clock.now()
      if (leftMs <= 0) return
      await this.#rest(leftMs)
    }
  }

  async #rest(ms: number): Promise<void> {
    if (this.#signal.aborted) return
    this.isResting = true
    await this.#woken.wait(ms)
    this.isResting = false
  }

  #wake(): void {
    this.#woken.raise()
  }

  #unlessOver<Result>(work: Promise<Result>): Promise<Result> {
    return unlessAborted(this.#signal, work, () => this.#signal.reason)
  }
}
