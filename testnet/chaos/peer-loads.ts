// Inside a peer's process: what the faults `full-pool` and `slow-archive` do (load-faults.ts).

import { scrypt } from 'node:crypto'
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { setTimeout as sleep } from 'node:timers/promises'

let wantedHashes = 0
let queuedHashes = 0

/** Keeps `count` password hashes queued in libuv's pool, as an import of users would. Each file operation waits behind them. */
export function fillPool(count: number): void {
  wantedHashes = count
  for (; queuedHashes < wantedHashes; queuedHashes++)
    scrypt('password', 'salt', 32, () => {
      queuedHashes--
      fillPool(wantedHashes)
    })
}

/** Each request to an archive in a folder begins with one of these. */
const REQUESTS = ['open', 'link', 'readdir'] as const
let mostDelayMs: number | undefined

/** Delays each request to the archive in `folder` by up to `ms`, on its way there or back. 0 ends that. */
export function slowArchive(folder: string, ms: number): void {
  if (mostDelayMs === undefined) for (const name of REQUESTS) delayBelow(folder, name)
  mostDelayMs = ms
  syncBuiltinESMExports()
}

function delayBelow(folder: string, name: (typeof REQUESTS)[number]): void {
  const original = fs.promises[name] as (...args: unknown[]) => Promise<unknown>
  const delayed = async (...args: unknown[]): Promise<unknown> => {
    if (!mostDelayMs || !String(args[0]).startsWith(folder)) return original(...args)
    const delayMs = mostDelayMs * Math.random()
    if (Math.random() < 0.5) return original(...args).finally(() => sleep(delayMs))
    await sleep(delayMs)
    return original(...args)
  }
  Object.assign(fs.promises, { [name]: delayed })
}
