// Counts the work that a peer gives to native code. The libraries report none of it, so the measured process wraps their
// entry points. A wrapper adds to a number and calls the original, which costs nothing beside the work that it counts.

import { open } from 'node:fs/promises'
import { createRequire } from 'node:module'

export interface Counts {
  /** Sent to other peers. One message can carry several calls. */
  readonly messages: number
  readonly signed: number
  readonly verified: number
  /** Requests that RocksDB answers from another thread. */
  readonly rocksTrips: number
  /** What RocksDB and the files of cold segments have returned, whether from a cache or from the disk. */
  readonly bytesRead: number
}

type Functions = Record<string, (this: unknown, ...args: unknown[]) => unknown>

/** The functions of rocksdb-native's binding that use a thread while a peer runs. */
const TRIPS = [
  ...['read', 'write', 'iteratorOpen', 'iteratorRead', 'iteratorClose'],
  ...['currentWalFile', 'approximateSize', 'flush', 'compact', 'compactRange'],
]

/** `entry`: the URL of the package whose libraries count. The result grows from now on. */
export async function countNativeWork(entry: string): Promise<Omit<Counts, 'messages'>> {
  const counts = { signed: 0, verified: 0, rocksTrips: 0, bytesRead: 0 }
  const require = createRequire(entry)
  const sodium: Functions = require('sodium-native')
  const rocks: Functions = createRequire(require.resolve('rocksdb-native'))('./binding.js')

  before(sodium, 'crypto_sign_detached', () => counts.signed++)
  before(sodium, 'crypto_sign_verify_detached', () => counts.verified++)
  for (const name of TRIPS) before(rocks, name, () => counts.rocksTrips++)
  // The last argument of both is called with errors, and then with lists of keys or values.
  for (const name of ['read', 'iteratorOpen'])
    before(rocks, name, (args) =>
      before(args as unknown as Functions, `${args.length - 1}`, ([, ...lists]) => {
        for (const list of lists as (ArrayBuffer | null)[][])
          for (const bytes of list ?? []) counts.bytesRead += bytes?.byteLength ?? 0
      }),
    )
  await using file = await open(process.execPath)
  before(Object.getPrototypeOf(file), 'read', ([, , length]) => {
    if (typeof length === 'number') counts.bytesRead += length
  })
  return counts
}

function before(owner: Functions, name: string, note: (args: unknown[]) => unknown): void {
  const original = owner[name]
  if (typeof original !== 'function')
    throw new Error(`${name} is no function any more, so it cannot be counted`)
  owner[name] = function (...args) {
    note(args)
    return original.apply(this, args)
  }
}
