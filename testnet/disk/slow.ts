// Inside a peer's process: a slow disk. Writes go to the system's memory and stay fast. Only syncs wait for the disk,
// so each takes longer. All syncs of a store go through these methods of Node's file handles.

import { type FileHandle, open } from 'node:fs/promises'

let delayMs = 0
let installed: Promise<void> | undefined

/** Applies to syncs from now on; 0 restores the disk's own speed. */
export async function slowDisk(ms: number): Promise<void> {
  if (process.versions['pnp'] !== undefined)
    throw new Error("slowDisk does not work under Yarn's Plug'n'Play, which has file handles of its own")
  installed ??= install()
  await installed
  delayMs = ms
}

async function install(): Promise<void> {
  const handle = await open(process.execPath)
  const methods = Object.getPrototypeOf(handle) as Pick<FileHandle, 'sync' | 'datasync'>
  await handle.close()
  for (const name of ['sync', 'datasync'] as const) {
    const original = methods[name]
    methods[name] = async function slow(this: FileHandle): Promise<void> {
      if (delayMs > 0) await new Promise((resolve) => setTimeout(resolve, delayMs))
      return original.call(this)
    }
  }
}
