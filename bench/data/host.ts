// The jobs of a host with much data: those of the day, with chat rooms and ten types of documents.

import { hash, randomBytes } from 'node:crypto'
import { Actor } from '../../node/index.ts'
import { type HostOptions, start as startWith } from '../day/host.ts'

export { archivedUpTo, backup, invite, leave, restoreOne, sample } from '../day/host.ts'

export const DOCUMENT_BYTES = 100_000
export const DOCUMENT_TYPES = Array.from({ length: 10 }, (_, n) => `Document${n}`)

/** About 200 bytes. */
export const message = () => ({ from: 'ada', text: randomBytes(135).toString('base64') })

export class Room extends Actor {
  override state = { messages: [] as ReturnType<typeof message>[] }
  fill(): void {
    this.state.messages = Array.from({ length: 1000 }, message)
  }
  say(said: ReturnType<typeof message>): number {
    return this.state.messages.push(said)
  }
}

class Document extends Actor {
  static readonly options = { methods: { digest: { read: true } } }
  override state = { pages: [] as Uint8Array[] }
  /** Makes its content here, so that only its replication uses the network. */
  write(): string {
    this.state.pages = Array.from({ length: 4 }, () => randomBytes(DOCUMENT_BYTES / 4))
    return this.digest()
  }
  digest(): string {
    return this.state.pages.map((page) => hash('sha1', page, 'base64')).join()
  }
}

export const start = (options: HostOptions): Promise<void> =>
  startWith(options, {
    Room,
    ...Object.fromEntries(DOCUMENT_TYPES.map((type) => [type, class extends Document {}])),
  })
