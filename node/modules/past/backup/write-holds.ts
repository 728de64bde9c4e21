// Makes writes wait while a restore takes their actors back, which would otherwise overwrite them.
//
// - [writes-wait-for-restore] From before the restore reads the present until its last write, hosts send a write to the range back
//   to its caller, who tries again. What the actors of the range do among themselves goes on, so that it can come to its end.
// - [hold-is-a-lease] A hold ends by itself soon after the restoring peer is lost.

import type { NameSpan } from '../../../../checkpoint/archive/stored-log.ts'
import { flag, object, text } from '../../../../checkpoint/shapes.ts'
import { type ActorKey, actorOfCaller, peerOfBoot } from '../../../../mesh/ids.ts'
import { requestType } from '../../../driver/mesh-handle.ts'
import type { CallFrame } from '../../../kernel/messages/frames.ts'
import { sleep } from '../../../ports/timing.ts'
import type { PastParts } from '../parts.ts'

const LEASE_MS = 10_000
const RENEW_MS = 1000
const ANSWER_MS = 1500
/** How long a restore waits for the calls and sends that were under way. A method that hangs may be the reason for the restore. */
const DRAIN = { ms: 2000, lookMs: 20 } as const

interface Hold extends NameSpan {
  readonly by: string
  readonly isOver: boolean
}

/** The answer says whether the range is at rest at that host. */
export const HOLD_WRITES = requestType(
  'holdWrites',
  object<Hold>({ by: text(), from: text(), to: text(), isOver: flag }),
  flag,
)

export const isWithin = ({ from, to }: NameSpan, actor: ActorKey | undefined): boolean =>
  actor !== undefined && from <= actor && actor < to

/** The holds at one peer. */
export class WriteHolds {
  readonly #parts: PastParts
  readonly #holds = new Map<string, NameSpan & { readonly until: number }>()

  constructor(parts: PastParts) {
    this.#parts = parts
    parts.mesh.answer(HOLD_WRITES, ({ by, isOver, ...span }) => {
      if (isOver) this.#holds.delete(by)
      else this.#holds.set(by, { ...span, until: parts.clock.now() + LEASE_MS })
      return isOver || this.#drain(span)
    })
  }

  readonly whyWriteWaits = ({ actor, system, chain, id }: CallFrame): string | undefined => {
    if (this.#holds.size === 0 || system) return undefined
    const callers = [...chain, actorOfCaller(id.caller)?.actor]
    for (const [by, hold] of this.#holds)
      if (hold.until <= this.#parts.clock.now())
        this.#holds.delete(by) // [hold-is-a-lease]
      else if (isWithin(hold, actor) && !callers.some((caller) => isWithin(hold, caller)))
        return 'it is being restored' // [writes-wait-for-restore]
    return undefined
  }

  /** Aborts the transactions from outside, which would keep their locks while they wait for other actors of the range. */
  #drain(span: NameSpan): boolean {
    let isAtRest = true
    for (const [actor, { live, log, pending }] of this.#parts.hosting().host.residents.awake) {
      if (!isWithin(span, actor)) continue
      if (!isWithin(span, live?.branch?.attempt.root)) live?.branch?.abortUnlessPrepared()
      const { taskQueue } = log.now ?? {}
      // A computation is not awaited: the restore ends it at its next checkpoint, and its caller hears of that.
      if ([...(taskQueue?.calls() ?? [])].some(({ progress, isPaused }) => progress && !isPaused)) continue
      const { sendCount = 0, prepared } = taskQueue ?? {}
      if (pending.size > 0 || live?.branch || prepared || sendCount > 0) isAtRest = false
    }
    return isAtRest
  }
}

/** Resolves with the function that ends the hold. */
export async function holdWrites({ mesh, clock }: PastParts, span: NameSpan): Promise<() => Promise<void>> {
  await mesh.catchUp() // A peer that has just started does not know who is to be told.
  const by = `${mesh.boot} ${mesh.stamps.pass()}`
  // Also the peers without a shard of the type, because they get one after a crash.
  const tell = (isOver: boolean): Promise<boolean[]> => {
    const live = [...(mesh.registry?.boots.values() ?? [])].filter(({ status }) => status === 'live')
    const peers = new Set(live.map(({ boot }) => peerOfBoot(boot)))
    return Promise.all(
      Array.from(peers, (peer) =>
        mesh.ask(peer, HOLD_WRITES, { ...span, by, isOver }, ANSWER_MS).catch(() => true),
      ),
    )
  }
  const until = clock.now() + DRAIN.ms
  while ((await tell(false)).includes(false) && clock.now() < until) await sleep(clock, DRAIN.lookMs)
  const renew = (): void => {
    timer = clock.setTimer(RENEW_MS, renew)
    void tell(false)
  }
  let timer: { cancel(): void } | undefined = clock.setTimer(RENEW_MS, renew)
  return async () => {
    if (timer === undefined) return
    timer.cancel()
    timer = undefined
    await tell(true)
  }
}
