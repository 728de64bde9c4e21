// Tells which peers share a computer, and so fail together.

import { hash } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { hostname } from 'node:os'

/**
 * The same for all processes and containers of one running kernel. Linux draws its `boot_id` at each start, whereas a host name or
 * a machine ID is often copied with an image. Undefined where a sandbox hides it. Virtual machines cannot see what they share.
 */
export async function computerId(): Promise<string | undefined> {
  const text =
    process.platform === 'linux'
      ? await readFile('/proc/sys/kernel/random/boot_id', 'utf8').catch(() => undefined)
      : hostname()
  return text && hash('sha256', text, 'base64url').slice(0, 11)
}
