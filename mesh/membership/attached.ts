// The processes that are attached to a machine's data directory (docs/adr/0078). Each is a peer with a boot of its own, but no
// member: nobody probes it, and it gossips nothing. Its *holder*, the peer of the directory, watches it over a local socket, and
// lists it in its own fact. So the failure detector works on machines, however many processes they have.
//
//     process P ◀── mirror: what the holder knows of the machines ── holder A ── fact: "A has P" ──▶ machines B and C
//               ─── pong: P's own fact ────────────────────────────▶
//
// - [holder-judges-processes] While a machine is live, a process of that machine is up exactly if the machine's fact lists it.
// - [processes-outlive-holder] When only the holder has ended, its processes are neither up nor lost for `takeOverWaitMs`. The next
//   holder lists the survivors from its first fact on. Otherwise each reload would cost all processes their actors.
// - [survivor-gets-whole-time] A survivor holds the lock of its folder, so it is at most busy. It gets the whole `busyTimeoutMs`,
//   counted from when the new holder lets processes attach. Otherwise a slow take-over would cost it its actors.

import { attachedPeer, type BootId, bootId, nonceOfAttached, nonceOfBoot, type PeerId } from '../ids.ts'
import type { MembershipEnv } from './env.ts'
import { ATTACHED_BUSY_MS, ATTACHED_PING_MS, MAX_ATTACHED, TAKE_OVER_MS } from './settings.ts'
import type { AttachedEntry, Fact, Member } from './types.ts'
import type { PeerVerdict } from './verdict.ts'

export interface AttachedProcess extends Omit<AttachedEntry, 'nonce' | 'bootNonce'> {
  readonly peer: PeerId
  /** Undefined until the process has answered the present holder. */
  readonly boot: BootId | undefined
}

/** The processes that a machine's fact lists. */
export const processesOf = ({ peer: machine, attached = [] }: Fact): readonly AttachedProcess[] =>
  attached.map(({ nonce, bootNonce, ...entry }) => {
    const peer = attachedPeer(machine, nonce)
    return { ...entry, peer, boot: bootNonce === undefined ? undefined : bootId(peer, bootNonce) }
  })

/** How long other machines wait for the next holder. They cannot see the locks, and the only successor may be busy first. */
export const takeOverWaitMs = (busyTimeoutMs: number): number => busyTimeoutMs + TAKE_OVER_MS

/** The verdict on the attached `peer`, from that on its machine. `machine` is undefined if the machine is unknown. */
export function verdictOnAttached(
  peer: PeerId,
  machine: Member | undefined,
  ofMachine: PeerVerdict,
  now: number,
  busyTimeoutMs = 0,
): PeerVerdict {
  const nonce = nonceOfAttached(peer)
  const entry = machine?.attached?.find((each) => each.nonce === nonce)
  const boot = entry?.bootNonce === undefined ? undefined : bootId(peer, entry.bootNonce)
  const down = { ...ofMachine, peer: 'down', link: 'down', boot, isStable: false } as const
  const { cause, since } = ofMachine
  if (cause === 'exited' || cause === 'left' || (cause === 'dead' && machine?.hasExited))
    return { ...down, cause: entry && now - since < takeOverWaitMs(busyTimeoutMs) ? 'silent' : 'dead' } // [processes-outlive-holder]
  if (cause !== undefined) return down
  if (entry === undefined) return { ...down, cause: 'exited' } // [holder-judges-processes]
  if (entry.standing === 'silent') return { ...down, cause: 'silent' }
  return { ...ofMachine, boot, isStable: ofMachine.isStable && entry.standing === 'stable' }
}

interface WatchedProcess {
  /** The boot at the other end of its socket; undefined while a survivor of the last holder has not attached. */
  readonly linked: BootId | undefined
  /** From its last pong. */
  fact?: Fact
  /** Pings since that pong. They are counted, and not timed, so that a stall of the holder makes no process look silent. */
  missed: number
  /** Pings that it has answered since it was last silent. */
  answered: number
  /** The version of the holder's view that it has confirmed. */
  version: number
}

/** The holder's side. */
export class AttachedProcesses {
  readonly #env: MembershipEnv
  readonly #members: () => readonly Member[]
  readonly #list: (entries: readonly AttachedEntry[]) => void
  /** A silent process is lost after this time. */
  readonly #lostAfterMs: number
  /** The same for a survivor, which has to find the new holder first. */
  readonly #survivorLostAfterMs: number
  /** Processes can reach this holder. */
  #isAttachable = false
  readonly #processes = new Map<PeerId, WatchedProcess>()
  #view = { members: [] as readonly Member[], summary: '', version: 0 }
  #pingAt = 0
  readonly #proven = new Set<PeerId>()

  constructor(
    env: MembershipEnv,
    init: {
      readonly survivors: readonly PeerId[]
      readonly busyTimeoutMs: number
      readonly members: () => readonly Member[]
      /** Puts the entries into this peer's fact. */
      readonly list: (entries: readonly AttachedEntry[]) => void
    },
  ) {
    this.#env = env
    this.#members = init.members
    this.#list = init.list
    this.#lostAfterMs = Math.max(init.busyTimeoutMs, ATTACHED_BUSY_MS)
    this.#survivorLostAfterMs = Math.max(init.busyTimeoutMs, TAKE_OVER_MS) // [survivor-gets-whole-time]
    for (const peer of init.survivors)
      this.#processes.set(peer, { linked: undefined, missed: 0, answered: 0, version: -1 })
  }

  get entries(): readonly AttachedEntry[] {
    const { holdDownMs } = this.#env.settings
    const entries = [...this.#processes].flatMap(([peer, { linked, fact, missed, answered }]) => {
      const silentMs = missed * ATTACHED_PING_MS
      if (silentMs > (linked ? this.#lostAfterMs : this.#survivorLostAfterMs)) return []
      const nonce = nonceOfAttached(peer)
      if (fact === undefined) return { nonce, standing: 'silent' } as const
      const { release } = fact.description
      const isStable = answered * ATTACHED_PING_MS >= holdDownMs
      return {
        nonce,
        bootNonce: nonceOfBoot(fact.boot),
        standing: silentMs > ATTACHED_BUSY_MS ? 'silent' : isStable ? 'stable' : 'new',
        ...(release !== undefined && { release }),
        ...(fact.behind?.length && { behind: fact.behind }),
      } as const
    })
    return entries.slice(0, MAX_ATTACHED)
  }

  /** Processes can attach from now on. A survivor that is not among the `running` ones has ended. */
  attachable(running: readonly PeerId[]): void {
    this.#isAttachable = true
    for (const [peer, { linked }] of this.#processes)
      if (!linked && !running.includes(peer)) this.#processes.delete(peer)
    this.#list(this.entries)
  }

  connected(peer: PeerId, boot: BootId): void {
    const process = { linked: boot, missed: 0, answered: 0, version: -1 }
    this.#processes.set(peer, process)
    this.#ping(peer, process)
  }

  /** `hasEnded`: the socket has closed. Otherwise the process only takes a new boot. */
  disconnected(peer: PeerId, boot: BootId, hasEnded: boolean): void {
    if (!hasEnded || this.#processes.get(peer)?.linked !== boot) return
    this.#processes.delete(peer)
    this.#list(this.entries)
  }

  pong(from: PeerId, version: number, [fact]: readonly Fact[]): void {
    const process = this.#processes.get(from)
    if (fact === undefined || process?.linked !== fact.boot) return // [fence-late-messages]
    const wasSilent = process.missed * ATTACHED_PING_MS > ATTACHED_BUSY_MS
    process.answered = wasSilent ? 0 : process.answered + Math.min(1, process.missed)
    Object.assign(process, { fact, version, missed: 0 })
    this.#list(this.entries)
  }

  /** A machine has answered a ping. Only the holder gets such proof that a link works, so the next round passes it on. */
  proven(machine: PeerId): void {
    if (this.#processes.size > 0) this.#proven.add(machine)
  }

  nextAt(): number {
    return this.#processes.size === 0 ? Number.POSITIVE_INFINITY : this.#pingAt
  }

  tick(): void {
    if (this.nextAt() > this.#env.now) return
    this.#pingAt = this.#env.now + ATTACHED_PING_MS
    for (const [peer, process] of this.#processes) {
      if (process.linked || this.#isAttachable) process.missed++ // [survivor-gets-whole-time]
      if (process.linked) this.#ping(peer, process, [...this.#proven])
    }
    this.#proven.clear()
    this.#list(this.entries)
  }

  /** Shows the processes a changed view at once. Called after each step. */
  showChanges(): void {
    if (this.#processes.size === 0 || !this.#hasViewChanged()) return
    // A frozen process would only collect the views in its socket.
    for (const [peer, process] of this.#processes)
      if (process.linked && process.missed < 2) this.#ping(peer, process)
  }

  /** Loads are left out: they change with most pongs of a busy mesh. */
  #hasViewChanged(): boolean {
    const [members, before] = [this.#members(), this.#view]
    if (members === before.members) return false
    const summary = members
      .map(({ boot, startedAt, incarnation, liveness, connected }) => [
        boot,
        startedAt,
        incarnation,
        liveness,
        connected,
      ])
      .join()
    this.#view = { members, summary, version: before.version + Number(summary !== before.summary) }
    return summary !== before.summary
  }

  #ping(peer: PeerId, process: WatchedProcess, proven: readonly PeerId[] = []): void {
    const { version } = this.#view
    const members = process.version === version ? [] : this.#members()
    this.#env.send(peer, {
      kind: 'mirror',
      seq: version,
      facts: members.map(({ since: _, connected: __, ...fact }) => fact),
      linked: members.flatMap(({ peer, connected }) => (connected ? peer : [])),
      proven,
    })
  }
}
