// Records the events of a step as lines for people: one for each event, and one for each message, whatever the number
// of its receivers. Messages that a peer repeats within a step are shown once.

import type { MeshEvent } from '../../mesh/effect.ts'
import type { LogKey, PeerId } from '../../mesh/ids.ts'
import type { Pointer } from '../../mesh/log-types.ts'
import type { MeshMessage } from '../../mesh/messages.ts'
import type { RegistryState } from '../../mesh/registry/types.ts'
import type { ServiceFrame } from '../../node/ports/ports.ts'
import { CallWording, type WordedFrame } from './call-wording.ts'
import { type Kind, SHOWN_KINDS } from './kinds.ts'
import { Names } from './names.ts'
import { type Remembered, registryNews, remember } from './news.ts'
import { wording } from './wording.ts'

/** Width of the column with the sender and up to four receivers. */
const WHO_WIDTH = 14
const TIME_WIDTH = 7

interface Line {
  readonly at: number
  readonly from: PeerId[]
  readonly to: PeerId[]
  readonly text: string
}

export interface RecorderInit {
  readonly now: () => number
  /** The current pointer of a peer. A message with the same pointer is not shown. */
  readonly pointerOf: (peer: PeerId) => Pointer | undefined
}

export class Recorder {
  readonly names = new Names()
  readonly #init: RecorderInit
  readonly #shown = new Map<Kind, readonly PeerId[]>(SHOWN_KINDS.map((kind) => [kind, []]))
  readonly #calls = new CallWording(this.names)
  /** Registry logs that a pointer has named. */
  readonly #chosen = new Set<LogKey>()
  #registry: Remembered | undefined
  #lines: Line[] = []
  #told = new Set<string>()
  #since = 0
  #quiet = false

  constructor(init: RecorderInit) {
    this.#init = init
  }

  begin(quiet: boolean): void {
    this.#lines = []
    this.#told = new Set()
    this.#since = this.#init.now()
    this.#quiet = quiet
  }

  end(): string[] {
    return this.#lines.map(({ at, from, to, text }) => {
      const who = [from, to].map((peers) => [...peers].sort().join(' ')).filter((peers) => peers !== '')
      return `${String(at).padStart(TIME_WIDTH)}  ${who.join(' → ').padEnd(who.length > 0 ? WHO_WIDTH : 0)}${text}`
    })
  }

  /** Shows messages of these kinds from these peers, or from all if the list is empty. */
  show(kinds: readonly Kind[], from: readonly PeerId[]): void {
    for (const kind of kinds) this.#shown.set(kind, from)
  }

  hide(kinds: readonly Kind[]): void {
    for (const kind of kinds) this.#shown.delete(kind)
  }

  say(text: string): void {
    this.#add([], [], text)
  }

  sent(from: PeerId, to: PeerId, message: MeshMessage): void {
    this.names.learn(message)
    if (message.kind === 'pointer') {
      this.#chosen.add(message.pointer.key)
      if (this.#init.pointerOf(to)?.key === message.pointer.key) return
    }
    if (message.kind === 'append' && this.#isOfCandidate(message))
      this.#add([from], [to], `hold the snapshot that ${this.names.log(message.log)} begins with`)
    else if (this.#shows(message.kind, from) || (message.kind === 'ack' && this.#isOfCandidate(message)))
      this.#add([from], [to], wording(message, this.names))
  }

  /** Undefined if the frame is not part of a call. */
  callOf(frame: ServiceFrame): WordedFrame | undefined {
    return this.#calls.of(frame)
  }

  sentFrame(from: PeerId, to: PeerId, { kind, text }: WordedFrame): void {
    if (this.#shows(kind, from)) this.#add([from], [to], text)
  }

  happened(peer: PeerId, event: MeshEvent): void {
    if (event.kind === 'head' && event.peer === peer) this.say(`${peer} is head of term ${event.term}`)
    else if (event.kind === 'fenced')
      this.say(
        `${peer} finds that it was fenced as ${this.names.boot(event.old)}, and goes on as ${this.names.boot(event.boot)}`,
      )
    else if (event.kind === 'recovering')
      this.say(`${peer} begins to recover ${this.names.boot(event.boot)}: ${event.cause}`)
    else if (event.kind === 'warning') this.say(`${peer} warns: ${event.text}`)
    else if (event.kind === 'peer' && (event.after === 'dead' || event.after === 'busy'))
      this.#add([peer], [], `${this.names.boot(event.boot)} seems ${event.after}`)
  }

  /** Receives each registry that the head has committed. */
  committed(state: RegistryState): void {
    for (const text of registryNews(this.#registry, state, this.names)) this.say(`registry: ${text}`)
    this.#registry = remember(state)
  }

  #shows(kind: Kind, from: PeerId): boolean {
    const senders = this.#shown.get(kind)
    return senders !== undefined && (senders.length === 0 || senders.includes(from))
  }

  /**
   * A candidate first copies the snapshot of its new log to the replicas, before others know the log. These messages
   * belong to that.
   */
  #isOfCandidate(message: MeshMessage & { kind: 'append' | 'ack' }): boolean {
    const some = message.kind === 'append' ? message.proofs.length > 0 : message.length > 0
    return some && this.names.isRegistry(message.log) && !this.#chosen.has(message.log)
  }

  /** Combines equal messages of one moment from several peers to one, or from one to several, in one line. */
  #add(from: PeerId[], to: PeerId[], text: string): void {
    const told = `${from.join()} ${to.join()} ${text}`
    if (this.#quiet || (from.length > 0 && this.#told.has(told))) return
    this.#told.add(told)
    const at = Math.round(this.#init.now() - this.#since)
    const same = this.#lines.filter((line) => line.at === at && line.text === text && line.from.length > 0)
    const toMore = same.find((line) => line.from.join() === from.join())
    const fromMore = same.find((line) => line.to.join() === to.join())
    if (toMore && from.length > 0) toMore.to.push(...to)
    else if (fromMore && from.length > 0) fromMore.from.push(...from)
    else this.#lines.push({ at, from: [...from], to: [...to], text })
  }
}
