// A restore is killed at each of its writes. The test copies the data directory after each write, and starts a peer on each copy.

import { cpSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pino } from 'pino'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { CLOSE } from '../api/close.ts'
import { Actor, createNode, type NodeOptions, restoreMesh } from '../index.ts'
import { ReservedPorts } from './platform/reserved-ports.ts'
import { CrashImages } from './test-support/crash-images.ts'

class Notes extends Actor<{ all: string[] }> {
  override state = { all: [] as string[] }
  add(note: string): readonly string[] {
    this.state.all.push(note)
    return [...this.state.all]
  }
}

const root = mkdtempSync(join(tmpdir(), 'restoring-'))
const dataDir = join(root, 'data')
const file = join(root, 'backup.mesh')
const original = join(root, 'original')
const archive = join(root, 'archive')
const start = (options: Partial<NodeOptions> = {}) =>
  createNode({ dataDir, actors: { Notes }, logger: pino({ level: 'silent' }), ...options })

beforeAll(async () => {
  const node = await start({ dataDir: join(root, 'first'), archive: original })
  await node.actor(Notes, 'ada').add('old')
  await node.admin.backup(file)
  await node.leave()
})
afterAll(() => rmSync(root, { recursive: true, force: true }))

function replace(path: string, from: string): void {
  rmSync(path, { recursive: true, force: true })
  cpSync(from, path, { recursive: true })
}

/** Runs `restore` in an empty directory, and then puts each different state that it has passed through in place. */
async function* crashesOf(restore: () => Promise<unknown>): AsyncGenerator<string> {
  rmSync(dataDir, { recursive: true, force: true })
  replace(archive, original)
  const images = await CrashImages.during(dataDir, restore)
  expect(images.count).toBeGreaterThan(20)
  for (const files of images) if (readdirSync(dataDir).length > 0) yield files
}

async function expectWhole(state: string, options: Partial<NodeOptions> = {}): Promise<void> {
  const node = await start(options)
  const notes = await node.actor(Notes, 'ada').add('new')
  await node[CLOSE]()
  expect(notes, state).toEqual(['old', 'new'])
}

/** Starts the peer, and follows the advice if it refuses. */
async function expectWholeOrRefused(state: string): Promise<void> {
  await expectWhole(state).catch(async (error: Error) => {
    expect(error.message, state).toContain('Repeat the restore')
    await restoreMesh(file, dataDir)
    await expectWhole(state)
  })
}

const MINUTES = 300_000

test(
  '[marker-comes-first]: after a crash at any write, a start finds the whole mesh, or refuses with advice that works',
  async () => {
    for await (const state of crashesOf(() => restoreMesh(file, dataDir))) await expectWholeOrRefused(state)
  },
  MINUTES,
)

test(
  'after a crash at any write, a repetition restores the mesh, or says that it is there',
  async () => {
    const restore = () => restoreMesh(archive, dataDir, { takeOver: true })
    for await (const state of crashesOf(restore)) {
      replace(archive, original)
      await restore().catch((error: Error) => expect(error.message, state).toContain('start its peer'))
      await expectWhole(state)
    }
  },
  MINUTES,
)

test(
  'the same if the crash comes while a failed restore empties the directory',
  async () => {
    const fail = (): never => {
      throw new Error('failed')
    }
    const restore = () => expect(restoreMesh(file, dataDir, { onProgress: fail })).rejects.toThrow('failed')
    for await (const state of crashesOf(restore)) await expectWholeOrRefused(state)
  },
  MINUTES,
)

test(
  'a peer that restores by itself finishes that at its next start',
  async () => {
    const options = { archive: { url: archive, restore: true } }
    for await (const state of crashesOf(async () => (await start(options))[CLOSE]())) {
      replace(archive, original)
      await expectWhole(state, options)
    }
  },
  MINUTES,
)

test('[marker-comes-first]: neither a repetition that fails nor a vote lets an empty mesh in', async () => {
  const interrupted = mkdtempSync(join(root, 'interrupted-'))
  writeFileSync(join(interrupted, 'store.restoring'), '')
  await expect(restoreMesh(join(root, 'mistyped'), interrupted)).rejects.toThrow('Check the address')
  await expect(start({ dataDir: interrupted })).rejects.toThrow('Repeat the restore')
  const reserved = new ReservedPorts()
  onTestFinished(() => reserved.free())
  const addresses = (await reserved.takeMany(1)).map((port) => `127.0.0.1:${port}`)
  const voting = { listen: addresses, join: addresses, secret: '5'.repeat(64), expect: 3 }
  await expect(start({ dataDir: interrupted, ...voting })).rejects.toThrow('Repeat the restore')
})
