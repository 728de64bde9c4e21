// The rows of indexes in real files: what can be read there, and what happens after damage.

import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { CLOSE } from '../../../api/close.ts'
import { Actor, createNode, index, type MeshNode } from '../../../index.ts'
import { MANY_ROWS } from './prefix-counts.ts'

/** Addresses and notes that a storage engine cannot compress. The last key of a file is also in RocksDB's manifest. */
const USERS = { ada: ['aJ9x2Qv7Rt0', 'Lm4Zp8Wc1Hs'], zoe: ['zB5n3Ye6Ku2', 'Df7Gi0Xo9Tq'] } as const

class User extends Actor {
  static readonly indexes = {
    email: index((s: User['state']) => ({ key: s.email, value: s.note })),
    // So many that their count is stored, under the address.
    marks: index((s: User['state']) => Array.from({ length: MANY_ROWS }, (_, n) => ({ key: [s.email, n] }))),
  }
  override state = { email: '', note: '' }
  set(email: string, note: string): void {
    this.state = { email, note }
  }
}

async function listed(node: MeshNode): Promise<readonly string[]> {
  const { rows } = await node.index(User, 'email').with({ timeoutMs: 30_000 }).page()
  const { rows: counts } = await node.index(User, 'marks').counts()
  expect(counts).toEqual(rows.map(({ key }) => ({ prefix: [key], count: MANY_ROWS })))
  return rows.map(({ name }) => name)
}

/** A stopped peer with both users in its index. */
async function stage() {
  const dataDir = mkdtempSync(join(tmpdir(), 'index-files-'))
  onTestFinished(() => rmSync(dataDir, { recursive: true, force: true }))
  const rows = join(dataDir, 'rows')
  const [log, ignore] = [vi.fn(), () => {}]
  const logger = { debug: ignore, info: log, warn: log, error: log, fatal: log }
  const start = async (): Promise<MeshNode> => {
    const node = await createNode({ dataDir, actors: { User }, logger })
    onTestFinished(() => node[CLOSE]())
    return node
  }
  const node = await start()
  for (const [name, [email, note]] of Object.entries(USERS)) await node.actor(User, name).set(email, note)
  expect(await listed(node)).toEqual(['ada', 'zoe'])
  await node[CLOSE]()
  const filesWith = (bytes: Buffer) =>
    readdirSync(rows).filter((name) => readFileSync(join(rows, name)).includes(bytes))
  const formsOf = (text: string) => [Buffer.from(text), Buffer.from(text, 'utf16le').swap16()]
  return {
    rows,
    start,
    showing: (texts: readonly string[]) => texts.flatMap(formsOf).flatMap(filesWith),
    wasRebuilt: () => /index rows has failed|built anew/.test(log.mock.calls.join()),
  }
}

test("an erasure takes a deleted actor's keys and values out of the files", async () => {
  const { start, showing, wasRebuilt } = await stage()
  for (const text of USERS.zoe) expect(showing([text])).not.toEqual([])
  const node = await start()
  expect(await listed(node)).toEqual(['ada', 'zoe'])
  await node.deleteActor('User', 'zoe')
  expect(await node.admin.actors.erase()).toMatchObject({ done: true })
  expect(await listed(node)).toEqual(['ada'])
  await node[CLOSE]()
  expect(showing(USERS.zoe)).toEqual([])
  expect(wasRebuilt()).toBe(false)
})

test('after a file is damaged, the rows are made again', async () => {
  const { rows, start, wasRebuilt } = await stage()
  writeFileSync(join(rows, 'CURRENT'), 'nonsense')
  expect(await listed(await start())).toEqual(['ada', 'zoe'])
  expect(wasRebuilt()).toBe(true)
})
