// Data directories that were moved with ordinary tools, and old copies that were put back.

import { execFileSync } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pino } from 'pino'
import { afterEach, describe, expect, test, vi } from 'vitest'
import { CLOSE } from '../../api/close.ts'
import type { MeshNode, NodeOptions } from '../../api/node.ts'
import { Actor, createNode } from '../../index.ts'

class Counter extends Actor<{ count: number }> {
  override state = { count: 0 }
  increment(): number {
    this.state.count += 1
    return this.state.count
  }
}

const open = new Set<MeshNode>()
const dirs: string[] = []
afterEach(async () => {
  await Promise.all([...open].map((node) => node[CLOSE]()))
  open.clear()
  for (const dir of dirs.splice(0)) rmSync(dir, { recursive: true, force: true })
})

function tempDir(parent = tmpdir()): string {
  const dir = mkdtempSync(join(parent, 'moved-directory-'))
  dirs.push(dir)
  return dir
}

async function start(dataDir: string, options: Partial<NodeOptions> = {}): Promise<MeshNode> {
  const node = await createNode({ dataDir, actors: { Counter }, control: true, keep: true, ...options })
  open.add(node)
  return node
}

async function stop(...nodes: readonly MeshNode[]): Promise<void> {
  await Promise.all(nodes.map((node) => node[CLOSE]()))
  for (const node of nodes) open.delete(node)
}

const increment = (node: MeshNode) => node.actor(Counter, 'visits').with({ timeoutMs: 20_000 }).increment()

const isWhole = (nodes: readonly MeshNode[]): Promise<void> =>
  vi.waitFor(
    async () => {
      for (const node of nodes) {
        expect(node.admin.status()).toMatchObject({
          admitted: true,
          members: nodes.length,
          registrySafe: true,
        })
        for (const { replicas } of (await node.admin.actors.list()).actors)
          expect(replicas).toHaveLength(nodes.length)
      }
    },
    { timeout: 30_000, interval: 50 },
  )

async function three(): Promise<[MeshNode, MeshNode, MeshNode]> {
  const a = await start(join(tempDir(), 'a'))
  const invite = await a.admin.members.invite({ uses: 2 })
  const nodes: [MeshNode, MeshNode, MeshNode] = [
    a,
    await start(join(tempDir(), 'b'), { invite }),
    await start(join(tempDir(), 'c'), { invite }),
  ]
  await isWhole(nodes)
  return nodes
}

const run = (command: string, ...args: readonly string[]) => execFileSync(command, args, { stdio: 'pipe' })
const away = (from: string) => rmSync(from, { recursive: true })
/** Another file system if there is one, otherwise another directory. */
const otherDisk = existsSync('/dev/shm') ? '/dev/shm' : tmpdir()

const ways: readonly [string, (from: string, to: string) => void][] = [
  ['cp -a', (from, to) => [run('cp', '-a', from, to), away(from)]],
  ['cp -r', (from, to) => [run('cp', '-r', from, to), away(from)]],
  ['cp without what dates and modes say', (from, to) => [cpSync(from, to, { recursive: true }), away(from)]],
  ['mv', (from, to) => run('mv', from, to)],
  [
    'tar',
    (from, to) => {
      const coldSegment = `${from}.tar.gz`
      run('tar', '-czf', coldSegment, '-C', from, '.')
      away(from)
      mkdirSync(to)
      run('tar', '-xzf', coldSegment, '-C', to)
      rmSync(coldSegment)
    },
  ],
]

describe.each(ways)('a directory moved by %s', (_how, move) => {
  test('continues as the same disk', async () => {
    const from = join(tempDir(), 'data')
    const to = join(tempDir(otherDisk), 'data')
    const alone = await start(from)
    expect(await increment(alone)).toBe(1)
    await stop(alone)
    move(from, to)
    writeFileSync(join(to, '.DS_Store'), 'stray')
    const again = await start(to)
    expect(again.peerId).toBe(alone.peerId)
    expect(await increment(again)).toBe(2)
  })
})

test('one of three moves, and then all of them at once', async () => {
  const nodes = await three()
  expect(await increment(nodes[1])).toBe(1)
  const moved = join(tempDir(otherDisk), 'b')
  await stop(nodes[1])
  run('cp', '-a', nodes[1].dataDir, moved)
  away(nodes[1].dataDir)
  const b = await start(moved)
  await isWhole([nodes[0], b, nodes[2]])
  expect(await increment(b)).toBe(2)
  await stop(nodes[0], b, nodes[2])
  const after = await Promise.all(
    [nodes[0], b, nodes[2]].map(({ dataDir }) => {
      const to = join(tempDir(), 'moved')
      run('cp', '-a', dataDir, to)
      away(dataDir)
      return start(to)
    }),
  )
  await isWhole(after)
  expect(await increment(after[2]!)).toBe(3)
})

test('a copy is refused while its original exists, until somebody confirms that it never returns', async () => {
  const alone = await start(join(tempDir(), 'data'))
  await increment(alone)
  const copy = join(tempDir(), 'copy')
  cpSync(alone.dataDir, copy, { recursive: true })
  await expect(start(copy)).rejects.toMatchObject({ code: 'DATA_DIR_COPIED' })
  await stop(alone)
  await expect(start(copy)).rejects.toMatchObject({
    code: 'DATA_DIR_COPIED',
    message: expect.stringContaining(alone.dataDir),
  })
  expect(await increment(await start(copy, { moved: true }))).toBe(2)
})

test('an old copy in place of a lost disk counts as a new disk, and nothing is lost', async () => {
  const [a, b, c] = await three()
  const backup = join(tempDir(), 'backup')
  await increment(b)
  await stop(b)
  cpSync(b.dataDir, backup, { recursive: true })
  const later = await start(b.dataDir)
  await isWhole([a, later, c])
  for (let n = 2; n <= 10; n++) expect(await increment(later)).toBe(n)
  await stop(later)
  away(b.dataDir)
  renameSync(backup, b.dataDir)
  // The peer may learn this before `createNode` resolves, and then only the logger hears of it.
  const warnings: string[] = []
  const logger = pino({ level: 'warn' }, { write: (line) => void warnings.push(JSON.parse(line).code) })
  const back = await start(b.dataDir, { logger })
  await isWhole([a, back, c])
  expect(warnings).toContain('OLDER_DISK')
  expect(await increment(back)).toBe(11)
  await stop(a)
  expect(await increment(back)).toBe(12)
})

test('a copy that runs while its original does ends itself, and the original goes on', async () => {
  const [a, b, c] = await three()
  await stop(b)
  const copy = join(tempDir(), 'copy')
  cpSync(b.dataDir, copy, { recursive: true })
  const original = await start(b.dataDir)
  await isWhole([a, original, c])
  const other = await start(copy, { moved: true })
  const warnings: string[] = []
  other.on('warning', ({ code, text }) => warnings.push(`${code} ${text}`))
  await other.closed
  expect(warnings.join()).toMatch(/STOPPED this peer stops: .*(Stop that one first|stop it)/)
  open.delete(other)
  await isWhole([a, original, c])
  expect(await increment(original)).toBe(1)
})
