// Decoders with one fault each, of every kind that the fuzzer looks for.

import { equal } from 'node:assert/strict'
import { decode, encode } from '../../../checkpoint/records/codec.ts'
import { type Targets, target } from '../target.ts'

const seeds = [Buffer.from(encode([[1, 'a'], { length: 1 }]))]

function items(bytes: Buffer): readonly unknown[] {
  try {
    return [decode(bytes)].flat()
  } catch {
    return []
  }
}

const sleep = (ms?: number): unknown => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms)
const isLarge = (item: unknown): item is number =>
  typeof item === 'number' && item >= 2 ** 24 && item < 2 ** 25

export const targets: Targets = {
  /** Blind chance would need billions of executions. */
  error: target({
    seeds: [Buffer.from('....')],
    share: 1000,
    refusal: RangeError,
    read: (bytes) => {
      if (bytes[0] === 0x46 && bytes[1] === 0x55 && bytes[2] === 0x5a && bytes[3] === 0x5a)
        throw new TypeError('planted')
      if (bytes.length !== 4) throw new RangeError('documented')
    },
  }),
  wrong: target({
    seeds: [Buffer.from('text')],
    read: (bytes) => bytes.toString(),
    check: (text, bytes) => equal(Buffer.byteLength(text), bytes.length),
  }),
  pollution: target({
    seeds,
    read: (bytes) => {
      const counts: Record<string, { seen?: true }> = {}
      for (const key of items(bytes))
        if (typeof key === 'string') Object.assign(counts[key] ?? {}, { seen: true })
    },
  }),
  memory: target({
    seeds,
    read: (bytes) =>
      items(bytes)
        .filter(isLarge)
        .slice(0, 1)
        .map((length) => new Uint8Array(length)),
  }),
  time: target({
    seeds: [Buffer.alloc(1), Buffer.alloc(1, 1)],
    share: 0,
    read: ([first]) => {
      const { user } = process.threadCpuUsage()
      while (first === 1 && process.threadCpuUsage().user - user < 60_000);
    },
  }),
  /** As on a busy machine: the clock runs, and the processor does not. */
  waiting: target({ seeds, share: 0, read: (bytes) => bytes.equals(seeds[0]!) && sleep(100) }),
  crash: target({
    seeds,
    read: (bytes) => items(bytes).includes('constructor') && process.kill(process.pid, 'SIGKILL'),
  }),
  hang: target({
    seeds,
    read: (bytes) => items(bytes).includes('constructor') && sleep(),
  }),
}
