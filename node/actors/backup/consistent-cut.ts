// Takes a consistent cut of the whole mesh for a backup: with each record, the cut has everything that it depends on.
//
// - [drain-before-cut] First the hosts begin no new calls from outside, and wait until the running ones end, with the
//   calls that these make. So a call that changes several actors is in the backup as a whole. Peers with calls that
//   take too long are named: the backup has these calls as if the hosts had died at that moment.
// - [no-append-during-cut] Then no host appends anything until all hosts have told how long their journals are. Nothing
//   leaves an actor before its record is acknowledged [output-gate], so the journals have everything that their records
//   depend on.
// - [writer-reports-length] An open journal counts only if the boot that writes it has answered. A peer that has just
//   restarted knows nothing of its former journals, and the backup would have them as empty.
// - [registry-inside-cut] The registry is copied while all hosts still hold: it has every journal, and every command
//   that the records depend on. Otherwise it names journals and owners that the backup does not have.
// - [backup-hold-expires] A hold ends by itself after a time, even if the peer that asked for it is lost. A consistent
//   cut that took longer is not used.
// - [one-cut-at-a-time] Concurrent backups all ask the same peer first, which acts as their lock. The losers pause no host
//   until the winner is done.
// - [ask-all-before-hold] No host is held before all hosts have answered, so a peer that hangs holds up no calls.
// - [long-call-holds-nobody] A long call holds up no others: the hosts wait for it while new calls still begin, and
//   then hold those only briefly. They hold them for longer only in a second round, and only while calls are half done.
//   Where slow calls of several actors overlap, nothing else helps.

import { count, flag, list, object, oneOf, optional, text, tuple } from '../../../checkpoint/shapes.ts'
import { type BootId, compareIds, type LogKey, type PeerId, peerOfBoot } from '../../../mesh/ids.ts'
import { knownNames } from '../../../mesh/peer-names.ts'
import { encodeRegistry, type RegistryTable } from '../../../mesh/registry/state.ts'
import type { RegistryState } from '../../../mesh/registry/types.ts'
import { MeshUnavailableError } from '../../api/errors.ts'
import { requestType, SilentPeer } from '../../driver/mesh-handle.ts'
import { sleep, within } from '../../ports/timing.ts'
import type { Unfinished } from '../activation/activity.ts'
import type { Hosting } from '../host/hosting.ts'
import type { RuntimeParts } from '../host/runtime-parts.ts'
import { DEAD_LETTERS } from '../task-queue/failed-work.ts'

/** Calls have this time to end. The consistent cut does not wait for longer ones [drain-before-cut]. */
const QUIET_MS = 3000
/** Most calls end within this time, and callers that are held for so long notice little [long-call-holds-nobody]. */
const BRIEF_MS = 250
/** The interval of checks whether running calls have ended. Most take no longer. */
const LOOK_MS = 5
/** Changes that were deferred have this time to be written. */
const WRITE_MS = 2000
/** Callers notice no more than a slow call [backup-hold-expires]. */
const HOLD_MS = 5000
/** Journals are kept for this time after the last request. */
export const KEEP_MS = 30_000
/** A lost host is recovered within this time, and its actors are part of the next attempt. */
const PATIENCE_MS = 60_000
const AGAIN_MS = 500

type Step = 'begin' | 'wait' | 'quiet' | 'drain' | 'hold' | 'go-on' | 'keep' | 'done'

interface Request {
  readonly step: Step
  /** The peer that asks for the consistent cut [one-cut-at-a-time]. */
  readonly by: string
}
interface Answer {
  /** False: some calls are still running. */
  readonly quiet?: boolean
  /** The boot whose journals have these lengths. */
  readonly boot?: BootId
  readonly lengths?: readonly (readonly [LogKey, number])[]
}

const CONSISTENT_CUT = requestType(
  'cut',
  object<Request>({
    step: oneOf('begin', 'wait', 'quiet', 'drain', 'hold', 'go-on', 'keep', 'done'),
    by: text(),
  }),
  object<Answer>({
    quiet: optional(flag),
    boot: optional(text<BootId>()),
    lengths: optional(list(tuple<readonly [LogKey, number]>(text(), count))),
  }),
)

export interface ConsistentCut {
  /** Wall-clock milliseconds. */
  readonly at: number
  /** Encoded as in its own snapshots (state.ts). */
  readonly registry: unknown
  /** Length of each journal at the consistent cut, in blocks. */
  readonly lengths: ReadonlyMap<LogKey, number>
  /** Peers with calls that were still running. */
  readonly busy: readonly PeerId[]
}

export class ConsistentCuts {
  readonly #init: RuntimeParts
  readonly #by: string
  #held: { readonly by: string; readonly end: { cancel(): void } } | undefined

  constructor(init: RuntimeParts) {
    this.#init = init
    this.#by = init.mesh.boot
    init.mesh.answer(CONSISTENT_CUT, (request) => this.#answer(request))
  }

  /** Rejects with MESH_UNAVAILABLE if a peer that takes part is missing. */
  async take(): Promise<ConsistentCut> {
    const { clock } = this.#init
    const until = clock.now() + PATIENCE_MS
    for (;;) {
      try {
        return await this.#take()
      } catch (error) {
        if (this.#init.closed() || clock.now() >= until) throw error
      } finally {
        this.#notifyAll('go-on')
      }
      await sleep(clock, AGAIN_MS)
    }
  }

  /** Renews a lease of {@link KEEP_MS} that keeps retired journals from being deleted while the backup reads them. */
  keepJournals(): void {
    this.#notifyAll('keep')
  }

  /** Ends the lease on the journals. */
  done(): void {
    this.#notifyAll('done')
  }

  async #take(): Promise<ConsistentCut> {
    const { mesh, clock } = this.#init
    await mesh.catchUp()
    const peers = peersOf(mesh.registry)
    await this.#ask(peers[0]!, 'begin', QUIET_MS) // [one-cut-at-a-time]
    await Promise.all(peers.map((peer) => this.#ask(peer, 'begin', QUIET_MS))) // [ask-all-before-hold]
    const round = async (step: Step): Promise<readonly Answer[]> => {
      await Promise.all(peers.map((peer) => this.#ask(peer, 'wait', 2 * QUIET_MS))) // [long-call-holds-nobody]
      return Promise.all(peers.map((peer) => this.#ask(peer, step, 2 * QUIET_MS)))
    }
    const first = await round('quiet')
    const quiet = first.every((answer) => answer.quiet) ? first : await round('drain')
    const since = clock.now()
    const held = await Promise.all(peers.map((peer) => this.#ask(peer, 'hold', HOLD_MS)))
    await mesh.catchUp(HOLD_MS)
    const state = mesh.registry!
    const registry = encodeRegistry(state as RegistryTable) // [registry-inside-cut]
    const at = clock.wall()
    if (clock.now() - since >= HOLD_MS)
      throw new MeshUnavailableError('the mesh is too busy for a backup. Try again later') // [backup-hold-expires]
    const reported = new Map(held.flatMap(({ lengths = [] }) => lengths))
    const lengths = new Map<LogKey, number>()
    for (const { key, boot, status } of state.journals.values()) {
      // [writer-reports-length]
      if (status.kind === 'open' && !held.some((answer) => answer.boot === boot))
        throw new MeshUnavailableError(
          `the actors of ${this.#nameOf(peerOfBoot(boot))} are not recovered yet. Start that peer again, or try again when "mesh status" has no warnings`,
        )
      lengths.set(key, status.kind === 'open' ? (reported.get(key) ?? 0) : status.length)
    }
    return { at, registry, lengths, busy: peers.filter((_, i) => quiet[i]!.quiet !== true) }
  }

  #notifyAll(step: Step): void {
    for (const peer of peersOf(this.#init.mesh.registry)) this.#ask(peer, step, HOLD_MS).catch(() => {})
  }

  #ask(peer: PeerId, step: Step, ms: number): Promise<Answer> {
    return this.#init.mesh.ask(peer, CONSISTENT_CUT, { step, by: this.#by }, ms).catch((error: Error) => {
      throw new MeshUnavailableError(
        error instanceof SilentPeer
          ? `${this.#nameOf(peer)} ${error.message}, and a backup needs its actors. Try again when it answers, or when "mesh reports" says that they were recovered`
          : error.message,
      )
    })
  }

  #nameOf(peer: PeerId): string {
    return knownNames(this.#init.mesh)(peer)
  }

  async #answer({ step, by }: Request): Promise<Answer> {
    const { mesh, clock, hosting } = this.#init
    const { host, journals } = hosting()
    if (step === 'keep' || step === 'done') {
      mesh.keepJournals(by, step === 'keep' ? KEEP_MS : 0)
      return {}
    }
    if (this.#held !== undefined && this.#held.by !== by)
      throw new MeshUnavailableError('another backup is under way. Try again when it is done')
    this.#held?.end.cancel()
    const goOn = (): void => {
      this.#held = undefined
      host.goOn()
      journals.goOn()
    }
    if (step === 'go-on') {
      goOn()
      return {}
    }
    const end = clock.setTimer(step === 'hold' ? HOLD_MS : 2 * QUIET_MS + HOLD_MS, goOn) // [backup-hold-expires]
    this.#held = { by, end }
    if (step === 'begin') return {}
    if (step === 'wait') {
      host.goOn()
      await this.#whileAny(host, ({ forMs }, waitedMs) => forMs >= waitedMs && forMs < QUIET_MS)
      return {}
    }
    if (step === 'hold') {
      mesh.keepJournals(by, KEEP_MS)
      return { boot: mesh.boot, lengths: [...(await journals.hold())] }
    }
    return { quiet: await this.#quiet(host, step === 'drain') }
  }

  /** [drain-before-cut]. Resolves with true if all calls have ended, and their changes are written. */
  async #quiet(host: Hosting['host'], drains: boolean): Promise<boolean> {
    host.holdCalls()
    await this.#whileAny(
      host,
      ({ forMs, isHalfDone }, waitedMs) =>
        Math.max(forMs, waitedMs) < (drains && isHalfDone ? QUIET_MS : BRIEF_MS), // [long-call-holds-nobody]
    )
    // A backup has the dead letters from their last snapshot on, which may still have those of a deleted actor.
    const letters = host.awake(DEAD_LETTERS)
    if (letters?.isLeaving === false) letters.live?.log.writeSnapshot().catch(() => {})
    const written = host.written().then(() => host.unfinished().length === 0)
    return within(this.#init.clock, written, WRITE_MS, false)
  }

  async #whileAny(
    host: Hosting['host'],
    counts: (call: Unfinished, waitedMs: number) => boolean,
  ): Promise<void> {
    const { clock } = this.#init
    const since = clock.now()
    for (;;) {
      const waitedMs = clock.now() - since
      if (waitedMs >= QUIET_MS || !host.unfinished().some((call) => counts(call, waitedMs))) return
      await sleep(clock, LOOK_MS)
    }
  }
}

/** The peers of all boots that may write, in the same order on every peer. */
const peersOf = (registry: RegistryState | undefined): readonly PeerId[] =>
  [...(registry?.peers.values() ?? [])]
    .filter(({ boot }) => registry?.boots.get(boot)?.status === 'live')
    .map(({ peer }) => peer)
    .sort(compareIds)
