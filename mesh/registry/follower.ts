// A follower's copy of the registry: it applies the committed blocks of the newest term in order. Every peer is a
// follower.
//
// - [apply-only-committed] A block is applied only once it is committed: `records` contain only committed blocks, and the
//   writer applies its own when they are committed. Otherwise a peer acts on blocks that only a lost head had.
// - [follow-only-pointer] Blocks of any log but the pointer's are ignored. Otherwise a late block of the last term
//   changes the table of this one.
// - [one-follow-request] A follower asks for the next blocks after a message that brought new ones. After any other
//   message, it asks only if an answer is overdue. Otherwise every pushed block and every repeated message would start
//   another round of requests.
// - [round-proves-head] The number of the head's last round proves that the head has its majority, whichever peer reports
//   it. Only a higher number than before counts. So a peer without a link to the head knows that it works, and stale
//   messages cannot keep a lost head alive.
// - [blocks-from-writer] Blocks count only from the log's writer, or with its signature. A peer that was away takes an
//   expelled host for a member, and would pass its blocks on, or begin a term with them. An attached process also takes them
//   from its holder, which passes on only what it has applied.
// - [same-owners-as-head] A peer stops if it computes other owners or epochs than the head from the same blocks, as after a
//   change of `apply` without a mesh version. Otherwise a shard has two owners, and answered writes are lost.
// - [read-before-apply] A received block is dropped unless all of it can be read. An error while it is applied would stop
//   this peer [failed-step-stops-peer], which no message may achieve.

import type { Env } from '../env.ts'
import type { BootId, LogKey, PeerId } from '../ids.ts'
import { machineOf, peerOfBoot } from '../ids.ts'
import { invariant } from '../invariant.ts'
import { areLarge } from '../large-messages.ts'
import type { Pointer } from '../log-types.ts'
import type { RegistryMessage } from '../messages.ts'
import { NewerVersion } from '../versions.ts'
import { hasSecret } from './access.ts'
import { applyIssued } from './apply.ts'
import { type BlockContent, BlockReader } from './blocks.ts'
import { isVersionStep } from './finalization.ts'
import { isQuarantined } from './poison-checks.ts'
import { copyRegistry, type RegistryTable } from './state.ts'
import type { Command, CommandResult, IssuedCommand, RegistryState } from './types.ts'
import { validateRegistry } from './validate.ts'

export interface AppliedCommand {
  readonly issued: IssuedCommand
  readonly result: CommandResult
}

/**
 * Frequent commands that emit no `registry` effect, because nothing reacts to them. But a migration waits for the first count
 * of a shard, and an index for the end of a quarantine.
 */
function isUnnoticed({ shards }: RegistryState, command: Command): boolean {
  if (command.kind === 'counted') return command.shards.every(({ shard }) => shards.get(shard)?.census?.count)
  if (command.kind === 'tried')
    return !command.works.some(({ actor }) => shards.of(actor)?.poisonChecks?.some(isQuarantined))
  if (command.kind === 'noop') return !isVersionStep(command)
  return ['trying', 'ended', 'audit'].includes(command.kind)
}

const DEEDS: ReadonlySet<Command['kind']> = new Set(['acceptLoss', 'audit', 'remove'])

export const commitText = (digest: string): string => `commits ${digest}`

export class Follower {
  readonly #env: Env
  readonly #validates: boolean
  readonly #onEnd: (journal: LogKey, length: number) => void
  #pointer: Pointer | undefined
  #table: RegistryTable | undefined
  /** Reads a new snapshot, while the table of the former term is still in use. */
  #reader: BlockReader
  #blocks: Uint8Array[] = []
  /**
   * For each length of the log, a hash of its key and its blocks. The writer has signed some of them
   * [blocks-from-writer].
   */
  #digests: string[] = []
  readonly #signatures = new Map<number, string>()
  #bytes = 0
  /** 0 until the snapshot of the current log is applied. */
  #snapshotBytes = 0
  #knownCommit = 0
  #askedAt = Number.NEGATIVE_INFINITY
  #askedOf: PeerId | undefined
  #view: RegistryState | undefined
  #stateTerm = -1
  /** Monotonic time of the last sign that the head has its majority. */
  #progressAt: number
  /** When the head last confirmed its majority. `progressAt` also moves at a start, a stall or a new term. */
  #heardAt = Number.NEGATIVE_INFINITY
  #round = -1
  /** The last log with an unreadable block. That block is asked for again and again, but is worth only one warning. */
  #warnedOf: LogKey | undefined
  /** The last host to connect while no head was heard, and when. Older links may be half-open. */
  #met: { readonly peer: PeerId; readonly at: number } | undefined

  /** What the attached processes have been sent. */
  #passedOn: { readonly log?: LogKey; readonly length: number; readonly round: number } = {
    length: 0,
    round: -1,
  }

  /** `onEnd` hears the committed length of each journal that the registry is about to forget. */
  constructor(env: Env, validates = false, onEnd: (journal: LogKey, length: number) => void = () => {}) {
    this.#onEnd = onEnd
    this.#validates = validates
    this.#env = env
    this.#reader = new BlockReader(env.codec)
    this.#progressAt = env.now
  }

  /**
   * The committed registry, as far as this peer has applied it; undefined before the first snapshot. A new object after
   * every change.
   */
  get state(): RegistryState | undefined {
    return this.#view
  }
  /** Unlike that of `state`, it also follows the commands that nobody notices. */
  get stamp(): number {
    return this.#table?.stamp ?? 0
  }
  get writer(): BootId | undefined {
    return this.#pointer?.writer
  }
  /** The current head, as far as this peer knows. */
  get head(): PeerId | undefined {
    return this.#pointer && this.applied > 0 ? peerOfBoot(this.#pointer.writer) : undefined
  }
  get log(): LogKey | undefined {
    return this.#pointer?.key
  }
  get term(): number {
    return this.#pointer?.term ?? -1
  }
  /** The term of the log that `state` comes from. */
  get stateTerm(): number {
    return this.#stateTerm
  }
  /** Blocks of the current log applied here. */
  get applied(): number {
    return this.#blocks.length
  }
  get bytes(): number {
    return this.#bytes
  }
  /** Size of the snapshot with which the current log begins. */
  get snapshotBytes(): number {
    return this.#snapshotBytes
  }
  get heardAt(): number {
    return this.#heardAt
  }
  get progressAt(): number {
    return this.#progressAt
  }

  /** All blocks of the current log applied here. */
  get blocks(): readonly Uint8Array[] {
    return this.#blocks
  }
  /** The head had its majority a moment ago. */
  get hearsHead(): boolean {
    return this.#env.now - this.#heardAt < this.#env.settings.headTimeoutMs
  }

  /** The boot that writes that log, if it is the current registry log or a journal. */
  writerOf(log: LogKey): BootId | undefined {
    return log === this.log ? this.writer : this.state?.journals.get(log)?.boot
  }

  progressed(): void {
    this.#progressAt = this.#env.now
  }
  /** The head has confirmed its majority in this round. */
  confirmed(round: number): void {
    this.#round = round
    this.#heardAt = this.#env.now
    this.progressed()
  }

  /** A newer term was chosen. Its log is followed from the first block. */
  moveTo(pointer: Pointer): void {
    this.#pointer = pointer
    this.#blocks = []
    this.#digests = [pointer.key]
    this.#signatures.clear()
    this.#bytes = 0
    this.#snapshotBytes = 0
    this.#knownCommit = 0
    this.#round = -1
    this.#reader = new BlockReader(this.#env.codec)
    this.#askedAt = Number.NEGATIVE_INFINITY
    this.progressed()
    if (this.#met && this.#env.now - this.#met.at < this.#env.settings.headTimeoutMs)
      this.#askFrom(this.#met.peer)
  }

  records(from: PeerId, message: RegistryMessage & { kind: 'records' }): AppliedCommand[] {
    const pointer = this.#pointer
    if (!pointer) this.#askForPointer(from, message.log)
    if (message.log !== pointer?.key) return []
    const { length } = this.#blocks
    const { signature = '' } = message
    const fresh = length < message.from ? [] : message.blocks.slice(length - message.from)
    const writer = peerOfBoot(pointer.writer)
    const isTrusted = from === writer || from === machineOf(this.#env.self)
    if (fresh.length > 0 && !isTrusted && !this.#areSignedBy(writer, fresh, signature)) return [] // [blocks-from-writer]
    // A heartbeat overtakes the blocks that the head has pushed before it. They count as asked for.
    const hasOvertaken = message.blocks.length === 0 && this.#env.transferLags.lagMs(from) > 0
    if (hasOvertaken && this.#knownCommit <= length && length < message.commit) this.#await(from)
    this.#knownCommit = Math.max(this.#knownCommit, message.commit)
    if (message.round !== undefined && message.round > this.#round) this.confirmed(message.round) // [round-proves-head]
    const applied: AppliedCommand[] = []
    for (const block of fresh) {
      const read = this.#readReceived(from, block)
      if (read === 'unreadable') return applied
      for (const each of this.#applyRead(block, read)) applied.push(each)
    }
    if (isTrusted) this.#compare(message)
    if (fresh.length > 0) this.#signatures.set(this.applied, signature)
    const missing = this.#blocks.length < this.#knownCommit
    if (missing && (this.#blocks.length > length || this.#overdue)) this.#askFrom(from) // [one-follow-request]
    return applied
  }

  /** [read-before-apply] */
  #readReceived(from: PeerId, block: Uint8Array): BlockContent | 'unreadable' {
    let why: string | undefined
    try {
      const read = this.#reader.next(block, this.#table)
      if (read && 'commands' in read)
        for (const issued of read.commands) why ??= this.#env.codec.whyUnreadable(issued)
      if (why === undefined) return read
    } catch (error) {
      if (error instanceof NewerVersion) throw error
      why = String(error)
    }
    if (this.#warnedOf !== this.log) {
      const text = `${from} sent a block of the registry that this release cannot read (${why}). It was dropped`
      this.#env.event({ kind: 'warning', code: 'BAD_MESSAGE', text })
    }
    this.#warnedOf = this.log
    return 'unreadable'
  }

  #compare({ commit, checksum }: RegistryMessage & { kind: 'records' }): void {
    const own = this.checksumAt(commit)?.checksum
    const isSame = own === undefined || checksum === undefined || own === checksum
    invariant(isSame, 'this peer computes the same owners as the head [same-owners-as-head]')
  }

  /** Undefined unless the table is that of exactly `length` blocks of the current log. */
  checksumAt(length: number): { readonly checksum: number } | undefined {
    const isThere = length === this.applied && this.#snapshotBytes > 0
    return isThere && this.#table ? { checksum: this.#table.shards.checksum } : undefined
  }

  #areSignedBy(writer: PeerId, next: readonly Uint8Array[], signature: string): boolean {
    const { door } = this.#env
    const digest = next.reduce((before, block) => door.digest(before, block), this.#digests.at(-1)!)
    return door.isSignedBy(writer, commitText(digest), signature)
  }

  /** The writer's signature of the log at this length. A follower has one only where a received batch ended. */
  signatureAt(length: number): { readonly signature: string } | undefined {
    const signature =
      this.head === this.#env.self
        ? this.#env.door.sign(commitText(this.#digests[length]!))
        : this.#signatures.get(length)
    return signature === undefined ? undefined : { signature }
  }

  /** Applies the next committed block. */
  apply(block: Uint8Array): AppliedCommand[] {
    return this.#applyRead(block, this.#reader.next(block, this.#table))
  }

  #applyRead(block: Uint8Array, read: BlockContent): AppliedCommand[] {
    this.#blocks.push(new Uint8Array(block)) // A copy: it stays, and may be a small part of a frame.
    this.#digests.push(this.#env.door.digest(this.#digests.at(-1)!, block))
    this.#bytes += block.byteLength
    this.#knownCommit = Math.max(this.#knownCommit, this.#blocks.length)
    if (!read) return []
    if ('table' in read) {
      const before = this.#table
      if (before)
        this.#reportEnds(
          before,
          [...before.journals.keys()].filter((key) => !read.table.journals.has(key)),
        )
      this.#table = read.table
      this.#stateTerm = this.term
      this.#snapshotBytes = this.#bytes
      this.#changed()
      return []
    }
    const table = this.#table
    if (!table) return []
    const isNoticed = !read.commands.every(({ command }) => isUnnoticed(table, command))
    const applied = read.commands.map((issued) => ({ issued, result: this.#applyIssued(table, issued) }))
    if (isNoticed) this.#changed()
    return applied
  }

  /** Emits audit events, such as for changed members or an accepted loss, from this boot's admission on. */
  #applyIssued(table: RegistryTable, issued: IssuedCommand): CommandResult {
    const { boot, command } = issued
    const { access, isPaused, nextVersion } = table
    const isNews = table.boots.has(this.#env.boot) && hasSecret(table)
    // An owner drops only an empty shard, but dropping an unassigned one discards its actors.
    const isDiscard = command.kind === 'occupy' && table.shards.get(command.shard)?.owner === null
    const result = this.#applyTo(table, issued)
    // All peers compute the same table, so one check is enough.
    if (this.#validates && this.writer === this.#env.boot) validateRegistry(table)
    const isFinalized = 'finalize' in command && table.nextVersion !== nextVersion
    const isDeed =
      isDiscard ||
      isFinalized ||
      DEEDS.has(command.kind) ||
      table.access !== access ||
      table.isPaused !== isPaused
    if (isNews && result.ok && isDeed) this.#env.event({ kind: 'deed', by: peerOfBoot(boot), command })
    return result
  }

  /** Only journals whose end is committed are retired, so that end counts even if this command is not committed. */
  #applyTo(table: RegistryTable, issued: IssuedCommand): CommandResult {
    if (issued.command.kind === 'retire') this.#reportEnds(table, issued.command.journals)
    return applyIssued(table, issued)
  }

  #reportEnds({ journals }: RegistryTable, keys: readonly LogKey[]): void {
    for (const key of keys) {
      const status = journals.get(key)?.status
      if (status !== undefined && status.kind !== 'open') this.#onEnd(key, status.length)
    }
  }

  /**
   * A separate table from all blocks of a registry log, committed or not, for a candidate to propose. Undefined while
   * the snapshot at the beginning is incomplete. It begins with a copy of this peer's table if that is from the same log
   * [apply-only-committed], because the whole mesh waits for the next term.
   */
  replay(log: LogKey, blocks: readonly Uint8Array[]): RegistryTable | undefined {
    const reader = new BlockReader(this.#env.codec)
    const isBegun = log === this.log && this.#snapshotBytes > 0 && this.applied <= blocks.length
    let table = isBegun && this.#table ? copyRegistry(this.#table) : undefined
    for (const block of table ? blocks.slice(this.applied) : blocks) {
      const read = reader.next(block)
      if (!read) continue
      if ('table' in read) table = read.table
      else if (table) for (const issued of read.commands) this.#applyTo(table, issued)
    }
    return table
  }

  serve(to: PeerId, message: RegistryMessage & { kind: 'follow' }): void {
    if (message.log !== this.#pointer?.key) {
      if (this.#pointer) this.#env.send(to, { kind: 'pointer', pointer: this.#pointer })
      return
    }
    // A joining peer may know the log but not its replicas and term, because the pointer that it got on connecting was
    // lost.
    if (message.from === 0) this.#env.send(to, { kind: 'pointer', pointer: this.#pointer })
    const name = `${message.log} ${message.from}`
    if (this.#env.large.isUnderWay(to, name)) return
    const blocks: Uint8Array[] = []
    let bytes = 0
    for (const block of this.#blocks.slice(message.from)) {
      const isFull = blocks.length > 0 && bytes + block.byteLength > this.#env.settings.catchUpBytes
      if (isFull && this.signatureAt(message.from + blocks.length)) break
      blocks.push(block)
      bytes += block.byteLength
    }
    if (areLarge(blocks)) this.#env.large.sent(to, name)
    this.#env.send(to, {
      kind: 'records',
      log: message.log,
      from: message.from,
      blocks,
      ...(blocks.length > 0 && this.signatureAt(message.from + blocks.length)),
      commit: this.#blocks.length,
      ...this.checksumAt(this.applied),
      ...(this.#round >= 0 && { round: this.#round }),
    })
  }

  /** Sends the attached processes what is new here, so that the head has to push only to machines. Called after each step. */
  passOn(): void {
    const [pointer, passed, length, round] = [this.#pointer, this.#passedOn, this.applied, this.#round]
    if (!pointer || (passed.log === pointer.key && passed.length === length && passed.round === round)) return
    const { key: log } = pointer
    const from = passed.log === log ? passed.length : 0
    this.#passedOn = { log, length, round }
    for (const peer of this.#env.attached) {
      if (passed.log !== log) this.#env.send(peer, { kind: 'pointer', pointer })
      const blocks = this.#blocks.slice(from)
      this.#env.send(peer, {
        kind: 'records',
        log,
        from,
        blocks,
        commit: length,
        ...this.checksumAt(length),
        ...(round >= 0 && { round }),
      })
    }
  }

  /** After a partition, a peer learns the latest decisions from the first peer that it meets. */
  reconnected(peer: PeerId): void {
    if (!this.#env.isHost(peer)) return
    if (this.#pointer && !this.hearsHead) this.#met = { peer, at: this.#env.now }
    if (this.#isUnheard) this.#askFrom(peer)
  }

  get #isUnheard(): boolean {
    return this.#env.now - this.#progressAt >= this.#env.settings.headTimeoutMs / 2
  }

  /** Asks again for missing blocks: the writer or its relay first, otherwise another connected peer. */
  tick(): void {
    const pointer = this.#pointer
    if (!pointer) return
    const { self } = this.#env
    const writer = peerOfBoot(pointer.writer)
    // The head may be out of reach for this peer only, so it asks others before it considers the head lost.
    const unheard = !this.#env.reaches(writer) || this.#isUnheard
    const behind = this.#blocks.length < this.#knownCommit || this.#blocks.length === 0 || unheard
    if (!behind || !this.#overdue) return
    if (machineOf(self) !== self) return this.#askFrom(machineOf(self))
    // A peer that has just relayed a message of the head has a link to it. Others may be as far behind as this peer.
    const nearest = unheard ? this.#env.relays.answering(writer) : writer
    if (nearest && this.#env.random.number() < 0.7) return this.#askFrom(nearest)
    const others = [...this.#env.connected.keys()].filter((peer) => this.#env.isHost(peer))
    const other = others[Math.floor(this.#env.random.number() * others.length)]
    if (other) this.#askFrom(other)
  }

  get #overdue(): boolean {
    return this.#env.transferLags.waitedMs(this.#askedOf, this.#askedAt) >= this.#env.settings.resendMs
  }

  #await(peer: PeerId): void {
    this.#askedAt = this.#env.now
    this.#askedOf = peer
  }

  #askForPointer(peer: PeerId, log: LogKey): void {
    if (!this.#overdue) return
    this.#await(peer)
    this.#env.send(peer, { kind: 'follow', log, from: 0 })
  }

  #askFrom(peer: PeerId): void {
    const pointer = this.#pointer
    if (!pointer || peer === this.#env.self) return
    this.#await(peer)
    this.#env.send(peer, { kind: 'follow', log: pointer.key, from: this.#blocks.length })
  }

  #changed(): void {
    if (!this.#table) return
    this.#view = { ...this.#table }
    this.#env.emit({ type: 'registry' })
  }
}
