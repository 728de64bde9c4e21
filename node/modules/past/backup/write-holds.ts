// Makes writes wait while a restore takes their actors back, which would otherwise overwrite them.
//
// - [writes-wait-for-restore] From before the restore reads the present until its last write, hosts send a write to the range back
//   to its caller, who tries again. What the actors of the range do among themselves goes on, so that it can come to its end.
// - [no-hold-no-restore] A restore reads the present, and writes, only while each owner of the type has confirmed the hold. A host
//   that is silent may still answer calls.
// - [hold-is-a-lease] A hold ends by itself soon after the restoring peer is lost.

import type { NameSpan } from '../../../../checkpoint/archive/stored-log.ts'
import { flag, object, text } from '../../../../checkpoint/shapes.ts'
import { type ActorKey, actorOfCaller, type BootId, peerOfBoot } from '../../../../mesh/ids.ts'
import { knownNames } from '../../../../mesh/peer-names.ts'
import { shardsOfType } from '../../../../mesh/registry/migrations.ts'
import type { RegistryState } from '../../../../mesh/registry/types.ts'
import { MeshError } from '../../../api/errors.ts'
import { requestType } from '../../../driver/mesh-handle.ts'
import type { CallFrame } from '../../../kernel/messages/frames.ts'
import { sleep } from '../../../ports/timing.ts'
import type { PastParts } from '../parts.ts'

const LEASE_MS = 10_000
const RENEW_MS = 1000
const ANSWER_MS = 1500
/** How long a restore waits for an owner to confirm. A lost host is recovered within this time. */
const PATIENCE_MS = 30_000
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

/** The restoring peer's side of a hold: it asks the hosts, renews, and knows which of them have confirmed. */
export class HeldWrites {
  readonly #parts: PastParts
  readonly #type: string
  readonly #span: NameSpan
  readonly #by: string
  /** Up to when each boot holds the writes for certain. It counts from the request, so it ends before the host's own lease. */
  readonly #heldUntil = new Map<BootId, number>()
  /** Set from the moment at which all owners hold, until the hold ends. */
  #renewal: { cancel(): void } | undefined
  /** An owner that has confirmed too late, and may have answered writes before. */
  #lateOwner: BootId | undefined
  #known: { readonly registry: RegistryState; readonly owners: ReadonlySet<BootId> } | undefined

  /** Rejects with MESH_UNAVAILABLE if an owner of the type does not confirm in time [no-hold-no-restore]. */
  static async begin(parts: PastParts, type: string, span: NameSpan): Promise<HeldWrites> {
    await parts.mesh.catchUp() // A peer that has just started does not know who is to be told.
    const held = new HeldWrites(parts, type, span)
    await held.#gather().catch(async (error: unknown) => {
      await held.#tell(true)
      throw error
    })
    held.#renewLater()
    return held
  }

  private constructor(parts: PastParts, type: string, span: NameSpan) {
    this.#parts = parts
    this.#type = type
    this.#span = span
    this.#by = `${parts.mesh.boot} ${parts.mesh.stamps.pass()}`
  }

  /** Throws MESH_UNAVAILABLE unless each owner has held the writes without a break [no-hold-no-restore]. */
  check(): void {
    const boot = this.#lateOwner ?? this.#unheldOwner()
    if (boot !== undefined) throw this.#unconfirmed(boot)
  }

  async end(): Promise<void> {
    if (this.#renewal === undefined) return
    this.#renewal.cancel()
    this.#renewal = undefined
    await this.#tell(true)
  }

  /** Asks until all owners hold, and then until the range is at rest, or `DRAIN.ms` have passed. */
  async #gather(): Promise<void> {
    const { clock, checkOpen } = this.#parts
    const giveUpAt = clock.now() + PATIENCE_MS
    for (let drainedAt: number | undefined; ; await sleep(clock, DRAIN.lookMs)) {
      checkOpen()
      const isAtRest = await this.#tell(false)
      const unheld = this.#unheldOwner()
      if (unheld !== undefined && clock.now() >= giveUpAt) throw this.#unconfirmed(unheld)
      if (unheld !== undefined) continue
      drainedAt ??= clock.now() + DRAIN.ms
      if (isAtRest || clock.now() >= drainedAt) return
    }
  }

  #renewLater(): void {
    this.#renewal = this.#parts.clock.setTimer(RENEW_MS, () => {
      this.#renewLater()
      void this.#tell(false)
    })
  }

  /** Also tells the peers without a shard of the type, which get one after a crash. Resolves with whether the range is at rest. */
  async #tell(isOver: boolean): Promise<boolean> {
    const { mesh, clock } = this.#parts
    const live = [...(mesh.registry?.boots.values() ?? [])].filter(({ status }) => status === 'live')
    const until = clock.now() + LEASE_MS
    const ask = async (boot: BootId): Promise<boolean> => {
      const hold = { ...this.#span, by: this.#by, isOver }
      const isAtRest = await mesh.ask(peerOfBoot(boot), HOLD_WRITES, hold, ANSWER_MS)
      if (this.#renewal !== undefined && !this.#isHeld(boot)) {
        await mesh.catchUp() // The host may know of a shard of its own that this peer has not heard of.
        if (this.#owners().has(boot)) this.#lateOwner ??= boot
      }
      this.#heldUntil.set(boot, Math.max(until, this.#heldUntil.get(boot) ?? 0))
      return isAtRest
    }
    const answers = await Promise.all(
      live.map(({ boot }) => ask(boot).catch(() => !this.#owners().has(boot))),
    )
    return !answers.includes(false)
  }

  #isHeld(boot: BootId): boolean {
    return this.#parts.clock.now() < (this.#heldUntil.get(boot) ?? Number.NEGATIVE_INFINITY)
  }

  #unheldOwner(): BootId | undefined {
    return this.#owners()
      .values()
      .find((boot) => !this.#isHeld(boot))
  }

  /** The live boots with a shard of the type. Kept for each state of the registry, because `check` runs before each write. */
  #owners(): ReadonlySet<BootId> {
    const registry = this.#parts.mesh.registry!
    if (this.#known?.registry !== registry) {
      const owners = Array.from(shardsOfType(registry, this.#type), ({ owner }) => owner ?? []).flat()
      const live = owners.filter((owner) => registry.boots.get(owner)?.status === 'live')
      this.#known = { registry, owners: new Set(live) }
    }
    return this.#known.owners
  }

  #unconfirmed(boot: BootId): MeshError<'MESH_UNAVAILABLE'> {
    const host = knownNames(this.#parts.mesh)(peerOfBoot(boot))
    return new MeshError(
      'MESH_UNAVAILABLE',
      `${host} has not confirmed that it holds back the writes to ${this.#type}, so the restore could overwrite calls that it answers. Try again when "mesh status" has no warnings`,
      { executed: 'no' },
    )
  }
}
