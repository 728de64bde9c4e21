// Directories of other users, volumes, wide permissions, and directories inside a project.

import { execFileSync } from 'node:child_process'
import * as fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { CLOSE } from '../../api/close.ts'
import { Actor, createNode, index, restoreMesh } from '../../index.ts'
import { HolderLock } from './holder-lock.ts'

class Counter extends Actor<{ count: number }> {
  static readonly indexes = { byCount: index(({ count }: { count: number }) => ({ key: [count] })) }
  override state = { count: 0 }
  add(): number {
    return ++this.state.count
  }
}

const [SERVER, STRANGER] = [65_534, 65_533]
const refused = (text: string) => ({ code: 'DATA_DIR_UNREADABLE', message: expect.stringContaining(text) })
const namesIn = (path: string) => fs.readdirSync(path, { recursive: true, encoding: 'utf8' }).sort()
const modeOf = (path: string) => fs.statSync(path).mode & 0o777
const giveTo = (uid: number, path: string) => execFileSync('chown', ['-R', `${uid}`, path])

function folder(mode: number): string {
  const path = fs.mkdtempSync(join(tmpdir(), 'ownership-'))
  onTestFinished(() => fs.rmSync(path, { recursive: true, force: true }))
  fs.chmodSync(path, mode)
  return path
}

async function start(dataDir: string) {
  const node = await createNode({ dataDir, actors: { Counter } })
  onTestFinished(() => node[CLOSE]())
  await node.actor(Counter, 'a').add()
  await node.index(Counter, 'byCount').page()
  return node
}

/** What a start does first, as that user. Gives its refusal, or else whether it has got the lock. */
async function takeAs(uid: number, dataDir: string): Promise<unknown> {
  const lock = new HolderLock(dataDir)
  process.seteuid!(uid)
  try {
    const taken = await lock.take().catch((error: unknown) => error)
    return lock.refusal ?? taken
  } finally {
    process.seteuid!(0)
    await lock.unlock()
  }
}

test('a directory that is open to all is closed, and has nothing for git or nodemon', async () => {
  const dataDir = folder(0o777)
  fs.writeFileSync(join(dataDir, '.gitkeep'), '')
  const first = await start(dataDir)
  expect(namesIn(dataDir).filter((name) => /\.(json|[cm]?[jt]s)$/.test(name))).toEqual([])
  await first.leave()
  fs.chmodSync(dataDir, 0o777)
  fs.rmSync(join(dataDir, '.gitignore'))
  await start(dataDir) // All that the first peer has left is known as a peer's.
  expect([modeOf(dataDir), fs.readFileSync(join(dataDir, '.gitignore'), 'utf8')]).toEqual([0o700, '*\n'])
})

test('among the files of a project, only those of the peer are closed and ignored, whatever the umask', async () => {
  const project = folder(0o755)
  const git = (...args: string[]) => execFileSync('git', args, { cwd: project, encoding: 'utf8' })
  git('init', '--quiet')
  fs.writeFileSync(join(project, 'store.ts'), '')
  fs.writeFileSync(join(project, '.gitignore'), 'dist')
  const own = fs.readdirSync(project)
  const umask = process.umask(0)
  onTestFinished(() => void process.umask(umask))
  await start(project)
  const open = fs.readdirSync(project).filter((name) => (modeOf(join(project, name)) & 0o077) !== 0)
  expect([modeOf(project), open]).toEqual([0o755, own])
  expect(git('status', '--porcelain')).toBe('?? .gitignore\n?? store.ts\n')
  expect(git('check-ignore', 'dist')).toBe('dist\n')
})

describe.runIf(process.geteuid?.() === 0)('[only-owner-writes]', () => {
  test('root attaches to the server of another user, but neither starts nor restores without it', async () => {
    const dataDir = folder(0o700)
    const server = await start(dataDir)
    giveTo(SERVER, dataDir)
    const script = await start(dataDir)
    expect(await script.actor(Counter, 'a').add()).toBe(3)
    await script.leave()
    await server.leave()
    giveTo(SERVER, dataDir)
    const before = namesIn(dataDir)
    await expect(start(dataDir)).rejects.toMatchObject(refused(`sudo -u '#${SERVER}'`))
    await expect(restoreMesh('backup.mesh', dataDir)).rejects.toMatchObject(refused('one owner'))
    expect(namesIn(dataDir)).toEqual(before)
  })

  test('root leaves an empty directory of another user alone, and follows no link of that user', async () => {
    const [empty, ofRoot, link] = [folder(0o777), folder(0o700), join(folder(0o755), 'data')]
    giveTo(SERVER, empty)
    fs.symlinkSync(ofRoot, link)
    fs.lchownSync(link, SERVER, SERVER)
    for (const path of [empty, link]) {
      expect(await takeAs(0, path)).toMatchObject(refused('one owner'))
      expect(namesIn(path)).toEqual([])
    }
  })

  test('a mount point of root is for the first user who may write there', async () => {
    const volume = folder(0o755)
    fs.mkdirSync(join(volume, 'lost+found'), { mode: 0o700 })
    expect(await takeAs(SERVER, volume)).toMatchObject(refused('fsGroup'))
    fs.chmodSync(volume, 0o2775)
    expect(await takeAs(SERVER, volume)).toBe(true)
    fs.chmodSync(join(volume, 'lock'), 0o660) // as the kubelet does
    for (const uid of [0, STRANGER]) expect(await takeAs(uid, volume)).toMatchObject(refused('runAsUser'))
    expect(await takeAs(SERVER, volume)).toBe(true)
  })

  test('a file that root has left is named, with the command that repairs it', async () => {
    const dataDir = folder(0o700)
    await (await start(dataDir)).leave()
    giveTo(SERVER, dataDir)
    giveTo(0, join(dataDir, 'store/lengths'))
    const { message } = (await takeAs(SERVER, dataDir)) as Error
    expect(message).toContain('store/lengths belongs to another user')
    execFileSync('sh', ['-c', /sudo (chown .*\/)\. /.exec(message)![1]!])
    expect(await takeAs(SERVER, dataDir)).toBe(true)
  })
})
