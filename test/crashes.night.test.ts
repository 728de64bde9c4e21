// Each command that changes both the registry and a file, killed at each of its writes. After the next start it has happened or
// it has not, no answered call is missing, and a repetition ends it. node/peer/restoring.night.test.ts does the same for a restore.

import { randomBytes } from 'node:crypto'
import { readdirSync, readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { pino } from 'pino'
import { expect, onTestFinished, test, vi } from 'vitest'
import { NEWEST_VERSION } from '../mesh/versions.ts'
import { CLOSE } from '../node/api/close.ts'
import { Actor, createNode, type MeshNode, type NodeOptions, restoreMesh } from '../node/index.ts'
import { addressesOf, isWhole, secretOf, soon, tempDir } from '../node/net/trust/test-support/nodes.ts'
import { CrashImages } from '../node/peer/test-support/crash-images.ts'
import { installed, LAST_RELEASE } from './releases/installed.ts'

vi.setConfig({ testTimeout: 600_000 })

const silent = pino({ level: 'silent' })

class Note extends Actor {
  override state = { text: '' }
  write(text: string): void {
    this.state.text = text
  }
}

/** Peers below one folder. A start must never find damage. */
class Site {
  readonly folder = join(tempDir(), 'site')
  readonly #running: MeshNode[] = []
  readonly #warnings: string[] = []

  constructor() {
    onTestFinished(() => this.stop())
  }

  async start(name: string, options: Partial<NodeOptions> = {}): Promise<MeshNode> {
    const logger = pino({ level: 'warn' }, { write: (line) => void this.#warnings.push(line) })
    const node = await createNode({
      dataDir: join(this.folder, name),
      name,
      actors: { Note },
      logger,
      keep: true,
      ...options,
    })
    this.#running.push(node)
    expect(this.#warnings.filter((line) => /damaged|copied/.test(line))).toEqual([])
    return node
  }

  /** The founder `a` with one stored value, and admins with these names. */
  async found(...others: string[]): Promise<MeshNode> {
    const a = await this.start('a')
    for (const name of others)
      await this.start(name, { invite: await a.admin.members.invite({ role: 'admin' }) })
    await isWhole(this.#running)
    await a.kv.put('orders', 42)
    return a
  }

  async stop(nodes = this.#running): Promise<void> {
    await Promise.all(nodes.map((node) => node[CLOSE]()))
    if (nodes === this.#running) this.#running.length = 0
  }

  /** Runs `check` on each state that `command` has passed through. */
  async atEachWrite(command: () => Promise<unknown>, check: () => Promise<void>): Promise<void> {
    const images = await CrashImages.during(this.folder, command)
    await this.stop()
    expect(images.count).toBeGreaterThan(1)
    for (const files of images) {
      await check().catch((cause: unknown) => Promise.reject(new Error(`with:\n${files}`, { cause })))
      await this.stop()
    }
  }
}

const expectOrders = async (node: MeshNode) => expect((await node.kv.get('orders'))?.value).toBe(42)

/** NOT_NEEDED says that the first attempt has done it. */
const repeated = (command: Promise<unknown>) =>
  command.catch((error) => expect(error).toMatchObject({ code: 'NOT_NEEDED' }))

async function expectSecretAdmits(node: MeshNode): Promise<void> {
  await expectOrders(node)
  const joining = { join: [...addressesOf(node)], secret: secretOf(node), keep: false, joinTimeoutMs: 10_000 }
  await (await createNode({ dataDir: tempDir(), logger: silent, host: false, ...joining })).leave()
}

test('the first start', async () => {
  const site = new Site()
  await site.atEachWrite(
    () => site.start('a'),
    async () => {
      const a = await site.start('a')
      await a.kv.put('orders', 42)
      await expectSecretAdmits(a)
    },
  )
})

test('a join with an invite, which admits only one peer', async () => {
  const site = new Site()
  const invite = await (await site.found()).admin.members.invite()
  await site.atEachWrite(
    () => site.start('b', { invite }),
    async () => {
      const a = await site.start('a')
      await expectOrders(await site.start('b', { invite }))
      await soon(() => expect(a.admin.status().members).toBe(2))
    },
  )
})

test('members rotate-secret [secret-stored-before-proposed]', async () => {
  const site = new Site()
  const first = await site.found()
  await site.atEachWrite(
    () => first.admin.members.rotateSecret(),
    async () => {
      const a = await site.start('a')
      await expectSecretAdmits(a)
      expect(await a.admin.members.rotateSecret()).toMatchObject({ hasNewSecret: true })
    },
  )
})

test.each([
  ['members expel', (node: MeshNode) => node.admin.members.expel('b')],
  ['members set-role', (node: MeshNode) => node.admin.members.setRole('b', 'host')],
])('%s of an admin, which changes the secret', async (_, command) => {
  const site = new Site()
  const first = await site.found('b')
  const before = secretOf(first)
  await site.atEachWrite(
    () => command(first),
    async () => {
      const a = await site.start('a')
      await expectSecretAdmits(a)
      await repeated(command(a))
      expect(secretOf(a)).not.toBe(before)
    },
  )
})

test('members remove', async () => {
  const site = new Site()
  const first = await site.found('b', 'c')
  await site.atEachWrite(
    () => first.admin.members.remove('c'),
    async () => {
      const nodes = await Promise.all(['a', 'b', 'c'].map((name) => site.start(name)))
      await nodes[0]!.admin.members.remove('c')
      await site.stop(nodes.slice(2))
      await expectOrders(nodes[0]!)
    },
  )
})

test('rescue', async () => {
  const site = new Site()
  const first = await site.found()
  const lost: MeshNode[] = []
  for (const name of ['b', 'c'])
    lost.push(await site.start(name, { invite: await first.admin.members.invite() }))
  await isWhole([first, ...lost])
  await first.kv.put('orders', 42)
  await soon(() => expect(first.admin.status().risks.filter(({ intended }) => !intended)).toEqual([]))
  await site.stop(lost)
  const rescue = (node: MeshNode) => repeated(node.admin.rescue.registry({ acceptLoss: true }))
  await soon(() => expect(first.admin.status().members).toBe(1))
  await site.atEachWrite(
    () => rescue(first),
    async () => {
      const a = await site.start('a')
      await rescue(a)
      await expectOrders(a)
    },
  )
})

test('upgrade finalize', async () => {
  const site = new Site()
  const old = createRequire(import.meta.url)(join(await installed(LAST_RELEASE), 'node/index.ts'))
  const founder: MeshNode = await old.createNode({ dataDir: join(site.folder, 'a'), logger: silent })
  await founder.kv.put('orders', 42)
  await founder.leave()
  const first = await site.start('a')
  await site.atEachWrite(
    async () => expect(await first.admin.upgrade.finalize()).toMatchObject({ isRaised: true }),
    async () => {
      const a = await site.start('a')
      await expectOrders(a)
      expect(await a.admin.upgrade.finalize()).toMatchObject({ meshVersion: NEWEST_VERSION })
    },
  )
})

test('actors erase', async () => {
  const site = new Site()
  const first = await site.found()
  const text = randomBytes(20).toString('hex')
  await first.actor(Note, 'private').write(text)
  await first.deleteActor(Note, 'private')
  const filesWithText = () =>
    readdirSync(site.folder, { recursive: true, withFileTypes: true }).filter(
      (entry) => entry.isFile() && readFileSync(join(entry.parentPath, entry.name)).includes(text),
    )
  expect(filesWithText()).not.toEqual([])
  await site.atEachWrite(
    () => first.admin.actors.erase({ all: true }),
    async () => {
      const a = await site.start('a')
      expect(await a.admin.actors.erase({ all: true })).toMatchObject({ done: true })
      await expectOrders(a)
      await site.stop()
      expect(filesWithText()).toEqual([])
    },
  )
})

test.each([
  ['archive take-over', (node: MeshNode) => node.admin.archive.takeOver()],
  ['archive retention', (node: MeshNode) => node.admin.archive.setRetention(3)],
])('%s', async (name, command) => {
  const site = new Site()
  const archive = join(site.folder, 'archive')
  const origin = await site.start('origin', { archive })
  await origin.kv.put('orders', 42)
  await origin.leave()
  await restoreMesh(archive, join(site.folder, 'a'), { takeOver: name !== 'archive take-over' })
  const first = await site.start('a', { archive })
  // These commands ask to be repeated while the archive has no writer, or a slow one.
  const carryOut = (node: MeshNode) => soon(async () => void (await repeated(command(node))))
  await site.atEachWrite(
    () => carryOut(first),
    async () => {
      const a = await site.start('a', { archive })
      await carryOut(a)
      await a.kv.put('later', 1)
      await a.leave()
      const dataDir = tempDir()
      await restoreMesh(archive, dataDir)
      const copy = await site.start('copy', { dataDir })
      await expectOrders(copy)
      expect((await copy.kv.get('later'))?.value).toBe(1)
    },
  )
})
