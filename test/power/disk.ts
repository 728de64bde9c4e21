// A disk with a volatile write cache, from one power-on to the next cut. Only a flush makes its writes durable.
//
//     file system → loop device → nbdfuse → Disk
//
// It speaks the "oldstyle" form of the protocol for network block devices (NBD), which needs no negotiation.

import type { Duplex } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { DISK_BYTES, type DiskState, Image, type Write } from './image.ts'

const COMMAND = { read: 0, write: 1, disconnect: 2, flush: 3 } as const
const REQUEST_BYTES = 28
const EIO = 5

/** A peer that answers a call before its sync has returned gets this long to be heard. */
const FLUSH_MS = 1

function greeting(): Buffer {
  const bytes = Buffer.alloc(152)
  bytes.write('NBDMAGIC')
  bytes.writeBigUInt64BE(0x420281861253n, 8)
  bytes.writeBigUInt64BE(BigInt(DISK_BYTES), 16)
  bytes.writeUInt32BE(0b101, 24) // "has flags" and "can flush"
  return bytes
}

function replyTo(request: Buffer, error = 0): Buffer {
  const bytes = Buffer.alloc(16)
  bytes.writeUInt32BE(0x67446698)
  bytes.writeUInt32BE(error, 4)
  request.copy(bytes, 8, 8, 16) // the request's cookie
  return bytes
}

/** The function resolves with the next `length` bytes of the link. Once that has ended, it never resolves. */
function readerOf(link: Duplex): (length: number) => Promise<Buffer> {
  let arrived = (): void => {}
  link.on('readable', () => arrived())
  return async (length) => {
    for (;;) {
      const bytes: Buffer | null = link.read(length)
      if (bytes !== null) return bytes
      await new Promise<void>((resolve) => {
        arrived = resolve
      })
    }
  }
}

export class Disk {
  /** For a control: flushes succeed, and do nothing. */
  ignoresFlushes = false
  /** Runs before a flush has any effect, when the cache is at its fullest. */
  beforeFlush: (() => void) | undefined
  /** A write that contains these bytes fails with EIO. Only a file's data can, so the file system stays writable. */
  poison: Buffer | undefined
  failedWrites = 0
  readonly #flushed: Image
  /** What reads see: the flushed writes and the cached ones. */
  readonly #visible: Image
  readonly #cached: Write[] = []

  constructor(image: Image) {
    this.#flushed = new Image(image)
    this.#visible = new Image(image)
  }

  /** Later writes do not change the result. */
  state(): DiskState {
    return { flushed: new Image(this.#flushed), cached: [...this.#cached] }
  }

  /** Answers the requests of one client, in their order. */
  async serve(link: Duplex): Promise<void> {
    const take = readerOf(link)
    link.write(greeting())
    for (;;) {
      const request = await take(REQUEST_BYTES)
      const command = request.readUInt16BE(6)
      const offset = Number(request.readBigUInt64BE(16))
      const length = request.readUInt32BE(24)
      if (command === COMMAND.disconnect) return void link.end()
      if (command === COMMAND.read) {
        link.write(Buffer.concat([replyTo(request), this.#visible.read(offset, length)]))
      } else if (command === COMMAND.write) {
        const isWritten = this.#write({ offset, bytes: await take(length) })
        link.write(replyTo(request, isWritten ? 0 : EIO))
      } else if (command === COMMAND.flush) {
        await this.#flush()
        link.write(replyTo(request))
      } else throw new Error(`the disk has not offered command ${command}`)
    }
  }

  #write(write: Write): boolean {
    if (this.poison !== undefined && write.bytes.includes(this.poison)) {
      this.failedWrites++
      return false
    }
    this.#visible.write(write)
    this.#cached.push(write)
    return true
  }

  async #flush(): Promise<void> {
    if (this.#cached.length === 0) return
    await sleep(FLUSH_MS)
    this.beforeFlush?.()
    if (!this.ignoresFlushes) for (const write of this.#cached.splice(0)) this.#flushed.write(write)
  }
}
