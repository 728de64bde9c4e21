// A large state, and a host that is killed while a snapshot of it is on its way: LARGE_STATE_MB=100 npx vitest run
// testnet/large-state.alone.test.ts has what the limits speak of. bench/large-state.ts measures how long a host works at a
// stretch.

import { existsSync, readdirSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import { BLOB_BYTES, LARGE_IDLE_MS } from './test-support/large-actors.ts'
import { createTestnet } from './testnet.ts'

const actors = fileURLToPath(new URL('./test-support/large-actors.ts', import.meta.url))
const MB = 2 ** 20
const STATE_BYTES = Number(process.env['LARGE_STATE_MB'] ?? 32) * MB
const BLOBS = STATE_BYTES / BLOB_BYTES

/** Bytes in the files to which a store appends, without the tables that RocksDB rewrites. */
const appendedBytes = (directory: string): number =>
  readdirSync(directory, { recursive: true, encoding: 'utf8' })
    .filter((path) => !/\.(sst|blob)$/.test(path))
    .reduce((sum, path) => sum + (statSync(join(directory, path), { throwIfNoEntry: false })?.size ?? 0), 0)

/**
 * Waits until this many bytes were written in one of the directories, or something else has happened. Unnecessary logs
 * are removed meanwhile.
 */
async function growth(directories: readonly string[], bytes: number, isOver: () => boolean): Promise<void> {
  const grown = directories.map((directory) => ({ directory, size: appendedBytes(directory), written: 0 }))
  while (!isOver() && grown.every(({ written }) => written < bytes)) {
    await sleep(5)
    for (const each of grown) {
      const now = appendedBytes(each.directory)
      each.written += Math.max(0, now - each.size)
      each.size = now
    }
  }
}

/** A mesh with the actor, which can be called through any running peer. */
async function meshWithLarge() {
  let rests = 0
  const net = await createTestnet(4, {
    actors,
    teardown: onTestFinished,
    onEvent: (_, { event }) => void (event === 'actor:passivated' && rests++),
  })
  const call = (method: string, ...args: readonly unknown[]): Promise<unknown> => {
    const through = net.peers.find(({ state }) => state.kind === 'running')!.number
    return net.call(through, 'Large', 'x', method, args, 120_000)
  }
  const host = (): Promise<number> => net.hostOf('Large', 'x')
  const fill = async (blobs: number): Promise<void> => {
    for (let n = 0; n < blobs; n += 4) await call('fill', n, n + 4)
  }
  /** Kills the host when another replica has a third of a snapshot, but not all of it. Resolves with the host's number. */
  const killInSnapshot = async (bytes: number): Promise<number> => {
    const begun = join(net.dir, 'begun')
    const number = await host()
    const others = net.peers.filter((each) => each.number !== number).map(({ dir }) => dir)
    for (;;) {
      rmSync(begun, { force: true })
      await call('changeAndTell', begun)
      const before = rests
      await expect.poll(() => existsSync(begun), { timeout: 30_000, interval: 5 }).toBe(true)
      await growth(others, bytes / 3, () => rests > before)
      net.freeze(number)
      await net.views() // earlier reports of the peers have arrived by then
      if (rests === before) break
      net.thaw(number) // everything is written, so it is too late
    }
    await net.kill(number)
    return number
  }
  return { call, host, fill, killInSnapshot }
}

test(`${STATE_BYTES / MB} MB are written and read back, and survive their host, killed in the middle of a snapshot`, {
  timeout: 300_000,
}, async () => {
  const { call, host, fill, killInSnapshot } = await meshWithLarge()
  await fill(BLOBS)
  // The actor is passivated. The next call reads it back into a new object.
  expect(await call('callsOfObject')).toBe(1)
  do await sleep(LARGE_IDLE_MS * 1.5)
  while ((await call('callsOfObject')) !== 1)
  // The same, but with a kill in the middle.
  expect(await call('add', 'after a rest')).toEqual(['after a rest'])
  const first = await killInSnapshot(STATE_BYTES)
  expect(await call('add', 'after a loss')).toEqual(['after a rest', 'after a loss'])
  expect(await host()).not.toBe(first)
  expect(await call('blobsWhole', 0, BLOBS)).toBe(BLOBS)
})
