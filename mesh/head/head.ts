// The head: the writer of the current registry log. It batches commands into blocks, answers them once they are
// committed, sends the committed blocks to all peers, and keeps proving that it still has its majority.
//
// - [head-acts-after-commit] The head applies, answers and sends a command only after a majority of the replicas has
//   acknowledged it. In a new term, a majority must also have stored the pointer first, which the first `append`
//   carries. Part of [apply-only-committed].
// - [command-from-its-boot] A command is accepted only from the boot that issued it: a late command of an older boot is
//   dropped. Otherwise a late command of a dead process is carried out.
// - [choose-at-append] The head chooses replicas and owners when it appends, never when it applies. Otherwise peers end
//   up with different tables.

import type { Env } from '../env.ts'
import { type BootId, type LogKey, type PeerId, peerOfBoot } from '../ids.ts'
import { invariant } from '../invariant.ts'
import type { Pointer, Replica } from '../log-types.ts'
import { LogWriter } from '../logs/writer.ts'
import type { LogMessage } from '../messages.ts'
import type { AppliedCommand, Follower } from '../registry/follower.ts'
import { refusalAtHead } from '../registry/permissions.ts'
import { MAX_COMMAND_BYTES, sizeOrRefusal } from '../registry/storable.ts'
import type { Command, IssuedCommand } from '../registry/types.ts'
import { SLOWEST_STEP } from '../settings.ts'

export interface HeadDelegate {
  /** Whether the head knows enough to decide about the command. */
  canDecide(command: Command): boolean
  /** Fills in the parts of commands that the head decides. */
  decide(commands: readonly Command[]): readonly Command[]
  /** Committed commands were applied. */
  applied(applied: readonly AppliedCommand[]): void
  /** A candidate sealed the log, so another term is coming. */
  sealed(): void
}

interface Term {
  readonly pointer: Pointer
  readonly writer: LogWriter
  /** Blocks appended and not yet committed, by number. */
  readonly blocks: Map<number, Uint8Array>
  /** Length of the snapshot at the log's beginning. */
  readonly snapshot: number
  readonly startedAt: number
  applied: number
  established: boolean
  confirming: boolean
  round: number
  heartbeatAt: number
  sealed: boolean
}

export class Head {
  readonly #env: Env
  readonly #follower: Follower
  readonly #delegate: HeadDelegate
  #term: Term | undefined
  #queue: IssuedCommand[] = []
  readonly #queued = new Set<string>()

  constructor(env: Env, follower: Follower, delegate: HeadDelegate) {
    this.#env = env
    this.#follower = follower
    this.#delegate = delegate
  }

  /** This peer writes the current registry log, even if its term is not established yet. */
  get writing(): boolean {
    return this.#term !== undefined
  }
  /** This peer is the head: its snapshot is committed and applied here. */
  get established(): boolean {
    return this.#term?.established === true && !this.#term.sealed
  }
  /** Another candidate sealed this head's log, and may have given up since. Only a new term helps. */
  get sealed(): boolean {
    return this.#term?.sealed === true
  }
  get startedAt(): number {
    return this.#term?.startedAt ?? 0
  }
  get heartbeatDueAt(): number {
    return (this.#term?.heartbeatAt ?? Number.POSITIVE_INFINITY) + this.#env.settings.heartbeatMs
  }
  /** All submitted commands are committed. */
  get idle(): boolean {
    return this.#queue.length === 0 && this.#term?.blocks.size === 0 && this.#term.writer.appending === 0
  }
  get behind(): LogWriter['behind'] {
    return this.#term?.writer.behind ?? []
  }
  get replicas(): readonly Replica[] {
    return this.#term?.pointer.replicas ?? []
  }

  /** The successor that this peer wrote was chosen: `snapshot` blocks of it are on a majority of its replicas. */
  begin(pointer: Pointer, snapshot: number): void {
    this.resign()
    const env = this.#env
    const writer: LogWriter = new LogWriter(
      env,
      {
        key: pointer.key,
        class: 'registry',
        ordinal: pointer.term,
        replicas: pointer.replicas,
        length: snapshot,
        pointer,
      },
      {
        committed: (length) => this.#committed(length),
        sealed: () => {
          if (this.#term?.writer !== writer) return
          this.#term.sealed = true
          this.#delegate.sealed()
        },
      },
    )
    this.#term = {
      pointer,
      writer,
      blocks: new Map(),
      snapshot,
      startedAt: env.now,
      applied: 0,
      established: false,
      confirming: false,
      round: 0,
      heartbeatAt: Number.NEGATIVE_INFINITY,
      sealed: false,
    }
    const term = this.#term
    env.read(pointer.key, 0, snapshot, (blocks) => {
      if (this.#term !== term) return
      for (const [blockNumber, block] of blocks.entries()) term.blocks.set(blockNumber, block)
      this.#committed(writer.committed)
    })
  }

  /** Another term was chosen, or the boot ended. Commands not yet appended are repeated by their issuers. */
  resign(): void {
    this.#term?.writer.stop()
    this.#term = undefined
    this.#queue = []
    this.#queued.clear()
  }

  handle(message: LogMessage): void {
    if (this.#term && message.log === this.#term.pointer.key) this.#term.writer.handle(message)
  }

  /** The peer has stored the pointer to this log. */
  pointerStored(peer: PeerId, log: LogKey): void {
    this.#term?.writer.pointerStored(peer, log)
  }

  submit(from: PeerId, boot: BootId, issued: IssuedCommand): void {
    const term = this.#term
    if (!term || issued.boot !== boot || peerOfBoot(boot) !== from) return
    const known = this.#follower.state?.issued.get(issued.boot)?.results.get(issued.n)
    // [head-acts-after-commit]: until the term is established, the table has no position in this log.
    if (known) return term.established ? this.#answer(issued, known, this.#follower.applied - 1) : undefined
    const name = `${issued.boot}#${issued.n}`
    if (this.#queued.has(name) || !this.#delegate.canDecide(issued.command)) return
    this.#queued.add(name)
    const trusted = this.#env.isHost(from) ? (issued.stamp ?? 0) : 0 // [only-hosts-move-stamps]
    this.#queue.push({ ...issued, stamp: Math.max(trusted, this.#env.stamp()) })
  }

  /** Permissions are checked at the append, because a new head has no table earlier. */
  #isAllowed(issued: IssuedCommand): boolean {
    const refusal = refusalAtHead(this.#env, this.#follower.state!, issued)
    if (refusal === undefined) return true
    this.#refuse(issued, refusal)
    return false
  }

  tick(): void {
    const term = this.#term
    if (!term || term.sealed) return
    term.writer.tick()
    const { now, settings } = this.#env
    if (!term.established && !this.#waitsForReplicas(term)) return
    if (term.confirming || now - term.heartbeatAt < settings.heartbeatMs) return
    term.heartbeatAt = now
    // One round at a time, so that none pile up while the majority is away.
    term.confirming = true
    term.writer.confirm(() => {
      term.confirming = false
      if (this.#term !== term) return
      term.round++
      this.#follower.confirmed(term.round)
      this.#push([], term.applied)
    })
  }

  /**
   * A new term sends heartbeats while it waits for slow replicas, or faster peers would start an election. It sends none
   * until this peer has read the snapshot, because its own disk may hang.
   */
  #waitsForReplicas({ blocks, startedAt }: Term): boolean {
    const { now, settings } = this.#env
    const age = now - startedAt
    return blocks.size > 0 && age >= settings.heartbeatMs && age < SLOWEST_STEP * settings.stepTimeoutMs
  }

  /** Appends the queued commands. Only one block is written at a time, so that the next batch can fill meanwhile. */
  flush(): void {
    const term = this.#term
    if (!term?.established || term.sealed || this.#queue.length === 0 || term.blocks.size > 0) return
    if (term.writer.appending > 0) return
    invariant(term.applied <= term.writer.committed, 'the head applies only committed blocks')
    const batch = this.#queue
      .splice(0, this.#env.settings.commandsPerBlock)
      .filter((each) => this.#isAllowed(each))
    if (batch.length === 0) return
    const decided = this.#delegate.decide(batch.map(({ command }) => command))
    const commands = this.#storable(batch, decided)
    if (commands.length === 0) return
    const block = this.#env.codec.encode({ kind: 'commands', commands })
    term.writer.append(block, (blockNumber) => {
      term.blocks.set(blockNumber, block)
      if (this.#term === term) this.#committed(term.writer.committed)
    })
  }

  /** Refuses the commands that the registry must not store, and puts those back for which the block has no room. */
  #storable(batch: readonly IssuedCommand[], decided: readonly Command[]): readonly IssuedCommand[] {
    const commands: IssuedCommand[] = []
    let room = MAX_COMMAND_BYTES
    for (const [index, given] of batch.entries()) {
      const issued = { ...given, command: decided[index] ?? given.command }
      const size = sizeOrRefusal(this.#env.codec, issued)
      if (typeof size !== 'number') this.#refuse(issued, size)
      else if (size <= room) {
        room -= size // [command-fits-block]: the store takes no larger block
        commands.push(issued)
      } else {
        this.#queue.unshift(...batch.slice(index))
        break
      }
    }
    return commands
  }

  #refuse(issued: IssuedCommand, refusal: AppliedCommand['result'] | 'later'): void {
    this.#queued.delete(`${issued.boot}#${issued.n}`)
    if (refusal !== 'later') this.#answer(issued, refusal, this.#follower.applied - 1)
  }

  reconnected(peer: PeerId): void {
    const term = this.#term
    if (!term) return
    term.writer.reconnected(peer)
    if (term.established)
      this.#env.send(peer, {
        kind: 'records',
        log: term.pointer.key,
        from: term.applied,
        blocks: [],
        commit: term.applied,
        round: term.round,
      })
  }

  #committed(length: number): void {
    const term = this.#term
    if (!term || length < term.snapshot) return
    const from = term.applied
    const blocks: Uint8Array[] = []
    const applied: AppliedCommand[] = []
    while (term.applied < length) {
      const block = term.blocks.get(term.applied)
      if (!block) break
      term.blocks.delete(term.applied)
      blocks.push(block)
      applied.push(...this.#follower.apply(block))
      term.applied++
    }
    if (blocks.length === 0) return
    term.established = term.applied >= term.snapshot
    this.#push(blocks, from)
    for (const { issued, result } of applied) {
      this.#queued.delete(`${issued.boot}#${issued.n}`)
      this.#answer(issued, result, term.applied - 1)
    }
    this.#delegate.applied(applied)
    this.flush()
  }

  #answer(issued: IssuedCommand, result: AppliedCommand['result'], position: number): void {
    const term = this.#term
    if (!term) return
    const { key: log, term: number } = term.pointer
    this.#env.send(peerOfBoot(issued.boot), {
      kind: 'done',
      n: issued.n,
      boot: issued.boot,
      result,
      log,
      term: number,
      position,
    })
  }

  /** Pushes committed blocks to the followers, so that every peer can look things up locally. */
  #push(blocks: readonly Uint8Array[], from: number): void {
    const term = this.#term
    if (!term) return
    const { key: log } = term.pointer
    const signature = blocks.length > 0 && this.#follower.signatureAt(from + blocks.length)
    for (const peer of this.#env.connected.keys())
      this.#env.send(peer, {
        kind: 'records',
        log,
        from,
        blocks,
        ...signature,
        commit: term.applied,
        ...this.#follower.checksumAt(term.applied),
        round: term.round,
      })
  }
}
