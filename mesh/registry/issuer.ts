// Commands that this peer wants committed. Each gets a number of this boot and goes to the writer that the pointer
// names. It is repeated, through any number of heads, until it is answered. The answer is passed on only when this
// peer's registry contains the command, so an issuer always sees its own writes. If the answer is late, the issuer
// looks for the result in that registry, because records can reach a peer that has no way to the head.
//
// A catch-up is a `noop`, whose result shows that all earlier commands are applied here. It goes to the head only if a quorum
// read has not shown the same in time.

import type { Env } from '../env.ts'
import { type LogKey, type PeerId, peerOfBoot } from '../ids.ts'
import type { RegistryMessage } from '../messages.ts'
import type { PointerStore } from '../pointer.ts'
import type { Follower } from './follower.ts'
import { type Peeked, QuorumRead } from './quorum-read.ts'
import { sizeOrRefusal } from './storable.ts'
import type { Command, CommandResult } from './types.ts'

interface PendingCommand {
  readonly n: number
  readonly command: Command
  readonly then: (result: CommandResult) => void
  /** Identifies a command that came from outside the core. */
  readonly token: number | undefined
  sentAt: number
  sentTo: PeerId | undefined
  /** The log to whose head it was sent. A new term drops uncommitted commands, even under the same head. */
  sentFor: LogKey | undefined
  /** Only for a catch-up. */
  read?: QuorumRead
  answer?: { result: CommandResult; log: LogKey; term: number; position: number }
}

/** A command about this many actors or shards counts as a large message. */
const MANY_ACTORS = 50

const actorsIn = (command: Command): number =>
  'works' in command ? command.works.length : 'shards' in command ? command.shards.length : 1

export class Issuer {
  readonly #env: Env
  readonly #pointers: PointerStore
  readonly #follower: Follower
  readonly #waiting = new Map<number, PendingCommand>()
  /** Deferred to the next tick, because a callback may issue the next command. */
  #refusals: (() => void)[] = []
  #next = 1

  constructor(env: Env, pointers: PointerStore, follower: Follower) {
    this.#env = env
    this.#pointers = pointers
    this.#follower = follower
  }

  /** Issues a command for a caller outside of the core. The result is an effect. */
  request(token: number, command: Command): void {
    this.issue(command, (result) => this.#env.emit({ type: 'commandDone', token, result }), token)
  }

  /** Like {@link request}, with a result as soon as this peer has applied all that was committed before. */
  catchUp(token: number): void {
    const done = (result: CommandResult): void => this.#env.emit({ type: 'commandDone', token, result })
    this.#read(this.#add(this.#next++, { kind: 'noop' }, done, token))
  }

  peeked(from: PeerId, answer: Peeked): void {
    const waiting = this.#waiting.get(answer.n)
    if (answer.boot !== this.#env.boot || waiting?.read === undefined) return
    waiting.read.heard(from, answer)
    if (waiting.read.isCaughtUp(this.#follower)) this.#end(waiting, { ok: true })
  }

  /** Stops retrying the command. It may still be committed. */
  forget(token: number): void {
    for (const { n, token: of } of this.#waiting.values()) if (of === token) this.#waiting.delete(n)
  }

  issue(command: Command, then: (result: CommandResult) => void, token?: number): void {
    const n = this.#next++
    // The head would drop a bad command without an answer [append-only-valid-commands].
    const size = sizeOrRefusal(this.#env.codec, { boot: this.#env.boot, n, lowWaterMark: n, command })
    if (typeof size !== 'number') return void this.#refusals.push(() => then(size))
    this.#send(this.#add(n, command, then, token))
  }

  #add(n: number, command: Command, then: PendingCommand['then'], token: number | undefined): PendingCommand {
    const waiting: PendingCommand = {
      n,
      command,
      then,
      token,
      sentAt: Number.NEGATIVE_INFINITY,
      sentTo: undefined,
      sentFor: undefined,
    }
    this.#waiting.set(n, waiting)
    return waiting
  }

  #read(waiting: PendingCommand): void {
    const pointer = this.#pointers.current
    if (pointer === undefined) return
    waiting.read = new QuorumRead(this.#env, pointer, waiting.n)
    if (waiting.sentFor === undefined) waiting.sentAt = this.#env.now
    waiting.sentFor = pointer.key
  }

  answered(message: RegistryMessage & { kind: 'done' }): void {
    const waiting = this.#waiting.get(message.n)
    if (!waiting || message.boot !== this.#env.boot) return
    const { result, log, term, position } = message
    waiting.answer = { result, log, term, position }
    this.settle()
  }

  /** Passes on answers whose commands are applied here. */
  settle(): void {
    for (const waiting of [...this.#waiting.values()]) {
      const { answer, read } = waiting
      if (read?.isCaughtUp(this.#follower)) this.#end(waiting, { ok: true })
      else if (read && read.log !== this.#pointers.current?.key) this.#read(waiting)
      if (!answer || !this.#waiting.has(waiting.n)) continue
      const sameLog = this.#follower.log === answer.log
      const applied = sameLog
        ? this.#follower.applied > answer.position
        : this.#follower.term > answer.term && this.#follower.applied > 0
      if (applied) this.#end(waiting, answer.result)
    }
  }

  tick(): void {
    for (const answer of this.#refusals.splice(0)) answer()
    const log = this.#pointers.current?.key
    for (const waiting of this.#waiting.values()) {
      const due = this.#env.now - waiting.sentAt >= this.#env.settings.resendMs * 2 || waiting.sentFor !== log
      if (waiting.answer || !due) continue
      const result = this.#follower.state?.issued.get(this.#env.boot)?.results.get(waiting.n)
      if (result) this.#end(waiting, result)
      else this.#send(waiting)
    }
  }

  #end({ n, then }: PendingCommand, result: CommandResult): void {
    this.#waiting.delete(n)
    then(result)
  }

  /** A new connection to that peer. Messages on the old one may be lost. */
  reconnected(peer: PeerId): void {
    for (const waiting of this.#waiting.values()) {
      if (waiting.read) this.#read(waiting)
      if (waiting.sentTo === peer && !waiting.answer) this.#send(waiting)
    }
  }

  /** The boot has ended: its commands are void, and the next boot numbers its own from the start. */
  reset(): void {
    this.#waiting.clear()
    this.#refusals = []
    this.#next = 1
  }

  #send(waiting: PendingCommand): void {
    const pointer = this.#pointers.current
    if (!pointer) return
    const to = peerOfBoot(pointer.writer)
    const name = actorsIn(waiting.command) >= MANY_ACTORS && `${pointer.key} ${this.#env.boot} ${waiting.n}`
    if (name && this.#env.large.isUnderWay(to, name)) return
    // Insertion order is number order, so the first key is the lowest number without an answer.
    const lowWaterMark = this.#waiting.keys().next().value ?? waiting.n
    const sent = this.#env.trySend(to, {
      kind: 'cmd',
      issued: {
        boot: this.#env.boot,
        n: waiting.n,
        lowWaterMark,
        stamp: this.#env.stamp(),
        command: waiting.command,
      },
    })
    if (!sent) return
    if (name) this.#env.large.sent(to, name)
    waiting.sentAt = this.#env.now
    waiting.sentTo = to
    waiting.sentFor = pointer.key
  }
}
