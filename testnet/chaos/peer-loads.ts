// Inside a peer's process: what the faults `full-pool` and `slow-archive` do (load-faults.ts).

import { scrypt } from 'node:crypto'
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { setTimeout as sleep } from 'node:timers/promises'

const POLL_MS = 100

let wantedHashes = 0
let queuedHashes = 0

/**
 * Keeps `count` password hashes queued in libuv's pool, as an import of users would. Each file operation waits behind them.
 * With 0, it resolves when the queue is empty. On busy processors that takes a minute, in which the fault still lasts.
 */
export async function fillPool(count: number): Promise<void> {
  wantedHashes = count
  queueHashes()
  while (wantedHashes === 0 && queuedHashes > 0) await sleep(POLL_MS)
}

function queueHashes(): void {
  for (; queuedHashes < wantedHashes; queuedHashes++)
    scrypt('password', 'salt', 32, () => {
      queuedHashes--
      queueHashes()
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
