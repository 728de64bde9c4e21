// The content of a disk, and what a power cut makes of the writes that were not flushed.

import { closeSync, ftruncateSync, openSync, writeSync } from 'node:fs'

/** Only written pages take memory. On a small disk, each start of a peer would write its ballast (reserve.ts). */
export const DISK_BYTES = 32 * 2 ** 30
const PAGE_BYTES = 4096
const SECTOR_BYTES = 512
const EMPTY_PAGE = Buffer.alloc(PAGE_BYTES)

/** ext4 and btrfs have a superblock up to here, and refuse a torn one. No program on top of them could help that. */
const LAST_SUPERBLOCK_OFFSET = 65_536

export interface Write {
  readonly offset: number
  readonly bytes: Buffer
}

/** Pages are replaced and never changed, so a copy shares them with its original. */
export class Image {
  readonly #pages: Map<number, Buffer>

  constructor(original?: Image) {
    this.#pages = new Map(original === undefined ? [] : original.#pages)
  }

  read(offset: number, length: number): Buffer {
    const pages: Buffer[] = []
    for (let number = Math.floor(offset / PAGE_BYTES); number * PAGE_BYTES < offset + length; number++)
      pages.push(this.#pages.get(number) ?? EMPTY_PAGE)
    return Buffer.concat(pages).subarray(offset % PAGE_BYTES, (offset % PAGE_BYTES) + length)
  }

  write({ offset, bytes }: Write): void {
    for (let done = 0; done < bytes.length;) {
      const number = Math.floor((offset + done) / PAGE_BYTES)
      const start = (offset + done) % PAGE_BYTES
      const part = bytes.subarray(done, done + PAGE_BYTES - start)
      const page = part.length === PAGE_BYTES ? part : Buffer.from(this.#pages.get(number) ?? EMPTY_PAGE)
      if (page !== part) page.set(part, start)
      if (page.equals(EMPTY_PAGE)) this.#pages.delete(number)
      else this.#pages.set(number, page)
      done += part.length
    }
  }

  /** Writes a sparse file for `mount -o loop`. */
  save(path: string): void {
    const file = openSync(path, 'w')
    ftruncateSync(file, DISK_BYTES)
    for (const [number, page] of this.#pages) writeSync(file, page, 0, PAGE_BYTES, number * PAGE_BYTES)
    closeSync(file)
  }
}

/** A disk at one moment. */
export interface DiskState {
  readonly flushed: Image
  readonly cached: readonly Write[]
}

function sectorsOf(write: Write): readonly Write[] {
  if (write.offset <= LAST_SUPERBLOCK_OFFSET) return [write]
  return Array.from({ length: Math.ceil(write.bytes.length / SECTOR_BYTES) }, (_, n) => ({
    offset: write.offset + n * SECTOR_BYTES,
    bytes: write.bytes.subarray(n * SECTOR_BYTES, (n + 1) * SECTOR_BYTES),
  }))
}

/** By name, which of the cached writes reach the medium. */
const SURVIVORS = {
  'no write': () => [],
  'some writes': (cached, random) => cached.filter(() => random() < 0.5),
  'some sectors': (cached, random) => cached.flatMap(sectorsOf).filter(() => random() < 0.5),
  'all writes': (cached) => cached,
} satisfies Record<string, (cached: readonly Write[], random: () => number) => readonly Write[]>

export type Tear = keyof typeof SURVIVORS
export const TEARS = Object.keys(SURVIVORS) as readonly Tear[]

/** What is on the disk when the power is back. */
export function crashImage({ flushed, cached }: DiskState, tear: Tear, random: () => number): Image {
  const image = new Image(flushed)
  for (const write of SURVIVORS[tear](cached, random)) image.write(write)
  return image
}
