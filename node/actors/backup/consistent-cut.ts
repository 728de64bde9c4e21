// Takes a consistent cut of the whole mesh for a backup: with each record, the cut has everything that it depends on.
//
// - [drain-before-cut] First the hosts begin no new calls from outside, and wait until the running ones end, with the
//   calls that these make. So a call that changes several actors is in the backup as a whole. Peers with calls that
//   take too long are named: the backup has these calls as if the hosts had died at that moment.
//   The cut is then a stamp that is taken while all hosts still hold (archive/moment.ts).
// - [backup-hold-expires] A hold ends by itself after a time, even if the peer that asked for it is lost.
// - [one-cut-at-a-time] Concurrent backups all ask the same peer first, which acts as their lock. The losers pause no host
//   until the winner is done.
// - [ask-all-before-hold] No host is held before all hosts have answered, so a peer that hangs holds up no calls.
// - [long-call-holds-nobody] A long call holds up no others: the hosts wait for it while new calls still begin, and
//   then hold those only briefly. They hold them for longer only in a second round, and only while calls are half done.
//   Where slow calls of several actors overlap, nothing else helps.

import { flag, object, oneOf, optional, text } from '../../../checkpoint/shapes.ts'
import { compareIds, type PeerId } from '../../../mesh/ids.ts'
import { knownNames } from '../../../mesh/peer-names.ts'
import type { RegistryState } from '../../../mesh/registry/types.ts'
import { MeshUnavailableError } from '../../api/errors.ts'
import { requestType, SilentPeer } from '../../driver/mesh-handle.ts'
import { sleep, within } from '../../ports/timing.ts'
import type { Unfinished } from '../activation/activity.ts'
import { type Moment, momentAt, pastOfMesh } from '../archive/moment.ts'
import { watermarkBeyond } from '../archive/watermark.ts'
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

type Step = 'begin' | 'wait' | 'quiet' | 'drain' | 'go-on' | 'keep' | 'done'

interface Request {
  readonly step: Step
  /** The peer that asks for the consistent cut [one-cut-at-a-time]. */
  readonly by: string
}
interface Answer {
  /** False: some calls are still running. */
  readonly quiet?: boolean
}

const CONSISTENT_CUT = requestType(
  'cut',
  object<Request>({
    step: oneOf('begin', 'wait', 'quiet', 'drain', 'go-on', 'keep', 'done'),
    by: text(),
  }),
  object<Answer>({ quiet: optional(flag) }),
)

export interface ConsistentCut extends Moment {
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
        this.#notifyAll('go-on')
        if (this.#init.closed() || clock.now() >= until) throw error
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
    const { mesh } = this.#init
    await mesh.catchUp()
    const peers = peersOf(mesh.registry)
    await this.#ask(peers[0]!, 'begin', QUIET_MS) // [one-cut-at-a-time]
    await Promise.all(peers.map((peer) => this.#ask(peer, 'begin', QUIET_MS))) // [ask-all-before-hold]
    await Promise.all(peers.map((peer) => this.#ask(peer, 'keep', QUIET_MS)))
    const round = async (step: Step): Promise<readonly Answer[]> => {
      await Promise.all(peers.map((peer) => this.#ask(peer, 'wait', 2 * QUIET_MS))) // [long-call-holds-nobody]
      return Promise.all(peers.map((peer) => this.#ask(peer, step, 2 * QUIET_MS)))
    }
    const first = await round('quiet')
    const quiet = first.every((answer) => answer.quiet) ? first : await round('drain')
    const stamp = mesh.stamps.pass()
    this.#notifyAll('go-on')
    const moment = await momentAt(pastOfMesh(this.#init, await watermarkBeyond(this.#init, stamp)), stamp)
    if (moment.stamp < stamp) throw new MeshUnavailableError('a host was recovered just now. Try again')
    return { ...moment, busy: peers.filter((_, i) => quiet[i]!.quiet !== true) }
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
    const { host } = hosting()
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
    }
    if (step === 'go-on') {
      goOn()
      return {}
    }
    const end = clock.setTimer(2 * QUIET_MS + HOLD_MS, goOn) // [backup-hold-expires]
    this.#held = { by, end }
    if (step === 'begin') return {}
    if (step === 'wait') {
      host.goOn()
      await this.#whileAny(host, ({ forMs }, waitedMs) => forMs >= waitedMs && forMs < QUIET_MS)
      return {}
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
