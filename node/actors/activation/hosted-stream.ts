// One run of a generator method at its host. Its items go to the caller at the pace at which the caller takes them.
//
//  S1 A generator reads the state as it was when the generator began, alongside other calls, and changes nothing. If it
//     changes the state, the next item is never sent.
//  S2 No item leaves before the state that it depends on is acknowledged (guarantees G5), and the journal confirmed
//     after the start.
//  S3 Items are numbered and kept until the caller has taken them. With STREAM_ITEMS or STREAM_BYTES of them, the
//     generator waits. If items were lost with a link, the caller asks for them again.
//  S4 A generator ends when its caller ends it, when the caller's peer is silent for too long, or when the actor's life
//     here is over.

import type { ActorEntry } from '../../../mesh/registry/types.ts'
import { methodRan } from '../../api/channels.ts'
import type { Clock } from '../../ports.ts'
import { Cancellation } from '../call/cancellation.ts'
import type { Waits } from '../call/waits.ts'
import { type Executor, ExecutorLost, type GeneratorRun, type Version } from '../execute/executor.ts'
import type { Answer, CallFrame, Reply } from '../messages/frames.ts'
import { type ErrorFrame, toFrame } from '../messages/remote-error.ts'
import { STREAM_BYTES, STREAM_ITEMS, STREAM_SILENT_MS } from '../messages/stream-limits.ts'
import { actorHere, publishRun } from './measured.ts'
import type { ActorTurns } from './turns.ts'

export interface HostedStreamInit {
  readonly entry: ActorEntry
  readonly executor: Executor
  readonly frame: CallFrame
  readonly reply: Reply
  readonly base: Version
  readonly gate: Promise<void>
  readonly clock: Clock
  readonly turns: ActorTurns
  readonly waits: Waits
  /** Called once the generator has ended and nobody needs its items any more. */
  readonly ended: () => void
}

export class HostedStream {
  readonly #init: HostedStreamInit
  readonly #cancellation = new Cancellation()
  /** Items that the caller has not taken yet, beginning with number `#taken`. */
  readonly #kept: Uint8Array[] = []
  #bytes = 0
  #taken = 0
  #end: Answer | undefined
  #over = false
  #lastHeard: number
  #timer: { cancel(): void } | undefined
  #room: () => void = () => {}

  constructor(init: HostedStreamInit) {
    this.#init = init
    this.#lastHeard = init.clock.now()
    this.#watch()
  }

  get waits(): Waits {
    return this.#init.waits
  }

  /** The generator has ended, although the caller may not have taken all items yet. */
  get hasEnded(): boolean {
    return this.#end !== undefined
  }

  /** The caller has taken this many items. `again`: it wants the others to be sent again. */
  more(taken: number, again: boolean): void {
    this.#lastHeard = this.#init.clock.now()
    while (this.#taken < taken && this.#kept.length > 0) {
      this.#taken++
      this.#bytes -= this.#kept.shift()!.length
    }
    if (again) {
      // Each in its own frame, because a large item and others may not fit into one.
      for (const [index, item] of this.#kept.entries())
        this.#init.reply({ kind: 'items', first: this.#taken + index, items: [item] })
      if (this.#end !== undefined) this.#init.reply(this.#end)
    }
    this.#room()
  }

  /** Ends the generator (S4). `answer` tells a waiting caller why. */
  close(answer?: Answer): void {
    if (this.#over) return
    this.#over = true
    this.#timer?.cancel()
    this.#kept.length = 0
    if (answer !== undefined) this.#init.reply(answer)
    this.#cancellation.cancel()
    this.#room()
    this.#init.ended()
  }

  async run(): Promise<void> {
    const { entry, frame, clock } = this.#init
    const since = clock.now()
    let error: ErrorFrame | undefined
    try {
      error = await this.#iterate()
    } catch (caught) {
      if (caught instanceof ExecutorLost) return // who waits hears of it from there
      error = toFrame(caught)
    }
    if (methodRan.hasSubscribers) {
      const run = {
        ...actorHere(entry),
        method: frame.method,
        by: 'stream',
        waitedMs: 0,
        durationMs: clock.now() - since,
      } as const
      publishRun(entry, run, error)
    }
    this.#finish({ kind: 'end', count: this.#produced, ...(error && { error }) })
  }

  get #produced(): number {
    return this.#taken + this.#kept.length
  }

  /** Runs the generator to its end. Resolves with its error, if it threw. */
  async #iterate(): Promise<ErrorFrame | undefined> {
    const { gate, turns } = this.#init
    const items = this.#begin()
    for (;;) {
      while (this.#isFull) await this.#nextRoom()
      const step = await turns.take(() => (this.#over ? undefined : items.next()))
      if (step === undefined || this.#over) {
        await items.end()
        return undefined
      }
      if (step.item === undefined) return step.error
      await gate // S2
      if (!this.#over) this.#send(step.item)
    }
  }

  #begin(): GeneratorRun {
    const { frame, executor, base, gate, waits } = this.#init
    const { chain, actor, method, args, floors } = frame
    return executor.stream({
      kind: 'stream',
      method,
      args,
      base,
      scope: {
        // Its calls are independent: a second run may make other calls.
        id: undefined,
        floors,
        chain: [...chain, actor],
        deadline: Number.POSITIVE_INFINITY,
        cancellation: this.#cancellation,
        agenda: undefined,
        gate: () => gate,
        waits,
      },
    })
  }

  #send(item: Uint8Array): void {
    const first = this.#produced
    this.#kept.push(item)
    this.#bytes += item.length
    this.#init.reply({ kind: 'items', first, items: [item] })
  }

  /** S3 */
  get #isFull(): boolean {
    return !this.#over && (this.#kept.length >= STREAM_ITEMS || this.#bytes >= STREAM_BYTES)
  }

  #nextRoom(): Promise<void> {
    return new Promise((resolve) => {
      this.#room = resolve
    })
  }

  #finish(end: Answer): void {
    if (this.#over) return
    this.#end = end
    void this.#init.gate.then(
      () => {
        if (!this.#over) this.#init.reply(end)
      },
      () => {}, // killed, or about to be: the caller hears of it there
    )
  }

  #watch(): void {
    const { clock } = this.#init
    this.#timer = clock.setTimer(STREAM_SILENT_MS, () => {
      if (clock.now() - this.#lastHeard >= STREAM_SILENT_MS) this.close()
      else this.#watch()
    })
  }
}
