// What the day needs from each system: three servers that keep records of ten fields.

import { setTimeout as sleep } from 'node:timers/promises'

export const SERVERS = [0, 1, 2] as const
export const FIELDS = 10

export interface System {
  readonly version?: string
  /** Its client repeats changes without an ID, so one may count twice. */
  readonly mayApplyTwice?: boolean
  insert(name: string, fields: string[]): Promise<unknown>
  /** Both resolve with the number of changes that the record has had. */
  read(name: string): Promise<number>
  update(name: string, field: number, text: string): Promise<number>
  /** The present processes of the servers. */
  processes(): readonly { readonly pid: number }[]
  /** Missing for a system without failover. */
  readonly servers?: {
    stop(server: number): Promise<void>
    kill(server: number): Promise<void>
    /** Resolves when it is ready. */
    start(server: number): Promise<void>
  }
  readonly backup?: () => Promise<unknown>
}

/** Longer than any start that is worth measuring. */
const READY_MS = 1_800_000
const PROBE_MS = 250

/** Repeats the probe until it resolves. */
export async function ready(probe: () => Promise<unknown>): Promise<void> {
  for (const deadline = performance.now() + READY_MS; ; await sleep(PROBE_MS)) {
    try {
      await probe()
      return
    } catch (error) {
      if (performance.now() > deadline) throw error
    }
  }
}

export const healthy = (url: string): Promise<void> =>
  ready(async () => {
    const response = await fetch(url)
    const text = await response.text()
    if (!response.ok) throw new Error(`${url}: ${text}`)
  })
