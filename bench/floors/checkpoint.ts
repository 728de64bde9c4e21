// Floor: a host copies its weights, and sends them in pieces of 1 MiB over libp2p to two other processes. All three hash each
// piece, write it to a plain file, and sync. The wait ends with two copies.

import { hash } from 'node:crypto'
import { once } from 'node:events'
import { open as openFile, rm } from 'node:fs/promises'
import type { Stream } from '@libp2p/interface'
import { multiaddr } from '@multiformats/multiaddr'
import { open } from './libp2p.ts'
import { randomize } from './weights.ts'

const PROTOCOL = '/actor-mesh-bench/checkpoint/1'
const PIECE_BYTES = 2 ** 20

interface Copy {
  readonly file: string
  readonly bytes: number
}

function* piecesOf(bytes: Uint8Array): Iterable<Uint8Array> {
  for (let at = 0; at < bytes.length; at += PIECE_BYTES) yield bytes.subarray(at, at + PIECE_BYTES)
}

async function store(path: string, bytes: Uint8Array): Promise<void> {
  const file = await openFile(path, 'wx')
  for (const piece of piecesOf(bytes)) {
    hash('sha256', piece)
    await file.write(piece)
  }
  await file.datasync()
  await file.close()
}

/** Makes room for the next checkpoint, outside the measurement. */
export const forget = (file: string): Promise<void> => rm(file, { force: true })

/** Starts a replica. Resolves with its address. */
export async function serve({ file, bytes }: Copy): Promise<string> {
  const node = await open()
  await node.handle(PROTOCOL, (stream) => {
    const received = new Uint8Array(bytes)
    let at = 0
    stream.addEventListener('message', async ({ data }) => {
      for (const part of data instanceof Uint8Array ? [data] : data) {
        received.set(part, at)
        at += part.length
      }
      if (at < bytes) return
      at = 0
      await store(file, received)
      stream.send(new Uint8Array(1))
    })
  })
  return node.getMultiaddrs()[0]!.toString()
}

let host: { file: string; weights: Float64Array; copy: Uint8Array; streams: readonly Stream[] } | undefined

/** Starts the host. */
export async function connect({
  file,
  bytes,
  replicas,
}: Copy & { readonly replicas: readonly string[] }): Promise<void> {
  const node = await open()
  const streams = await Promise.all(
    replicas.map((address) => node.dialProtocol(multiaddr(address), PROTOCOL)),
  )
  const weights = new Float64Array(bytes / Float64Array.BYTES_PER_ELEMENT)
  host = { file, weights, copy: new Uint8Array(bytes), streams }
}

export const step = (): void => randomize(host!.weights)

/** Resolves when all three have the weights. */
export async function checkpoint(): Promise<{ readonly copyMs: number; readonly waitMs: number }> {
  const { file, weights, copy, streams } = host!
  const since = performance.now()
  copy.set(new Uint8Array(weights.buffer))
  const copyMs = performance.now() - since
  const acknowledgements = streams.map(async (stream) => {
    const acknowledged = once(stream, 'message')
    for (const piece of piecesOf(copy)) if (!stream.send(piece)) await once(stream, 'drain')
    await acknowledged
  })
  await Promise.all([store(file, copy), Promise.any(acknowledgements)])
  const waitMs = performance.now() - since
  await Promise.all(acknowledgements)
  return { copyMs, waitMs }
}
