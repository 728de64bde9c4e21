// Backups of whole meshes, made under load and restored elsewhere.

import { randomBytes } from 'node:crypto'
import {
  cpSync,
  lstatSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, expect, test, vi } from 'vitest'
import { CLOSE } from '../../../api/close.ts'
import type { MeshNode, NodeOptions } from '../../../api/node.ts'
import { Actor, createNode, restoreMesh, type Workflow } from '../../../index.ts'
import { historyOfRef } from '../../../kernel/test-support/refs.ts'
import { restoreOne } from './test-support/restore-one.ts'
import { contentOf } from './test-support/rewrite.ts'

const OPENING = 1000

/** Accounts that send each other money, by calls, transactions and sends. */
class Account extends Actor<{ balance: number; moves: string[] }> {
  static readonly options = { methods: { transfer: { transaction: true } } }
  override state = { balance: OPENING, moves: [] as string[] }
  async pay(id: string, to: string, amount: number): Promise<void> {
    await this.context.actor(Account, to).receive(id, amount)
    this.state.balance -= amount
    this.state.moves.push(id)
  }
  transfer(id: string, to: string, amount: number): Promise<void> {
    return this.pay(id, to, amount)
  }
  async send(id: string, to: string, amount: number): Promise<void> {
    await this.context.actor(Account, to).send.receive(id, amount)
    this.state.balance -= amount
    this.state.moves.push(id)
  }
  receive(_id: string, amount: number): void {
    this.state.balance += amount
  }
  look(): { balance: number; moves: readonly string[] } {
    return { balance: this.state.balance, moves: [...this.state.moves] }
  }
}

const open = new Set<MeshNode>()
const dirs: string[] = []
afterEach(async () => {
  await Promise.all([...open].map((node) => node[CLOSE]()))
  open.clear()
  for (const dir of dirs.splice(0)) rmSync(dir, { recursive: true, force: true })
})

function tempDir(): string {
  const dir = mkdtempSync(join(tmpdir(), 'backup-'))
  dirs.push(dir)
  return dir
}

async function start(options: Partial<NodeOptions> = {}): Promise<MeshNode> {
  const node = await createNode({ dataDir: tempDir(), actors: { Account }, keep: true, ...options })
  open.add(node)
  return node
}

async function mesh(size: number, first: Partial<NodeOptions> = {}): Promise<MeshNode[]> {
  const nodes = [await start(first)]
  const { dataDir: _own, ...rest } = first
  const invite = await nodes[0]!.admin.members.invite({ uses: size })
  while (nodes.length < size) nodes.push(await start({ ...rest, invite }))
  await isWhole(nodes)
  return nodes
}

const isWhole = (nodes: readonly MeshNode[]): Promise<void> =>
  vi.waitFor(
    () => {
      for (const node of nodes)
        expect(node.admin.status()).toMatchObject({
          admitted: true,
          members: nodes.length,
          registrySafe: true,
        })
    },
    { timeout: 30_000, interval: 50 },
  )

const NAMES = Array.from({ length: 6 }, (_, i) => `account-${i}`)

/** The balance of each account when no money is on its way. */
async function settled(node: MeshNode): Promise<readonly { balance: number; moves: readonly string[] }[]> {
  let seen: readonly { balance: number; moves: readonly string[] }[] = []
  await vi.waitFor(
    async () => {
      const account = (name: string) => node.actor(Account, name).with({ timeoutMs: 20_000 })
      seen = await Promise.all(NAMES.map((name) => account(name).look()))
      expect(seen.reduce((sum, { balance }) => sum + balance, 0)).toBe(OPENING * NAMES.length)
    },
    { timeout: 30_000, interval: 200 },
  )
  return seen
}

test('a mesh under load is restored at other addresses: no money appears or is lost, and every call before the moment is there', async () => {
  const nodes = await mesh(3)
  await Promise.all(NAMES.map((name) => nodes[0]!.actor(Account, name).look()))
  const done: { readonly id: string; readonly at: number }[] = []
  let isOver = false
  const client = async (node: MeshNode, who: number): Promise<void> => {
    for (let n = 0; !isOver; n++) {
      const id = `${who}-${n}`
      const [from, to] = [(who + n) % NAMES.length, (who * 2 + n * 3 + 1) % NAMES.length]
      if (from === to) continue
      const account = node.actor(Account, NAMES[from]!).with({ timeoutMs: 20_000 })
      await (from < to
        ? account.transfer(id, NAMES[to]!, 1 + (n % 7))
        : account.send(id, NAMES[to]!, 1 + (n % 7)))
      done.push({ id, at: Date.now() })
    }
  }
  const clients = nodes.flatMap((node, i) => [client(node, 2 * i), client(node, 2 * i + 1)])
  await vi.waitFor(() => expect(done.length).toBeGreaterThan(50), { timeout: 30_000 })
  const file = join(tempDir(), 'mesh.backup')
  const before = [...done]
  const backup = await nodes[1]!.admin.backup(file)
  const count = done.length
  await vi.waitFor(() => expect(done.length).toBeGreaterThan(count + 20), { timeout: 30_000 })
  isOver = true
  await Promise.all(clients)
  await settled(nodes[0]!)
  await Promise.all(nodes.map((node) => node[CLOSE]()))
  open.clear()
  expect(backup).toMatchObject({ actors: NAMES.length })

  const dataDir = tempDir()
  expect(await restoreMesh(file, dataDir)).toMatchObject({ actors: NAMES.length, at: backup.at })
  const again = await mesh(3, { dataDir })
  await again[2]!.admin.resume() // A restored mesh holds the sends that were under way.
  const moves = new Set((await settled(again[2]!)).flatMap((account) => account.moves))
  for (const { id } of before) expect(moves).toContain(id)
  expect(moves.size).toBeLessThan(done.length)
  await again[1]!.actor(Account, NAMES[0]!).pay('new', NAMES[1]!, 5)
  await settled(again[0]!)
})

test('one actor gets its state from the backup, whatever happened to it since', async () => {
  const node = await start()
  const [a, b] = [node.actor(Account, 'a'), node.actor(Account, 'b')]
  await a.pay('1', 'b', 100)
  const file = join(tempDir(), 'mesh.backup')
  await node.admin.backup(file)
  await a.pay('2', 'b', 100)
  await expect(restoreOne(node, 'Account', 'a', { source: file })).rejects.toThrow('with Account/b,')
  await restoreOne(node, 'Account', 'a', { source: file, force: true })
  expect(await a.look()).toEqual({ balance: OPENING - 100, moves: ['1'] })
  expect((await historyOfRef(a)).records[0]).toMatchObject({ kind: 'restore', method: 'backup' })
  await node.deleteActor('Account', 'b')
  await restoreOne(node, 'Account', 'b', { source: file, force: true })
  expect(await b.look()).toEqual({ balance: OPENING + 100, moves: [] })
  await node.deleteActor('Account', 'b', { keepName: true })
  await restoreOne(node, 'Account', 'b', { source: file, force: true })
  expect(await b.look()).toMatchObject({ balance: OPENING + 100 })
  await expect(restoreOne(node, 'Account', 'c', { source: file })).rejects.toMatchObject({
    code: 'BAD_INPUT',
  })
})

test('a damaged or cut off backup, and a directory that is not empty, are refused and stay as they are', async () => {
  const node = await start()
  await node.actor(Account, 'a').pay('1', 'b', 100)
  const file = join(tempDir(), 'mesh.backup')
  const { bytes } = await node.admin.backup(file)
  const whole = readFileSync(file)
  expect(whole.length).toBe(bytes)
  const dataDir = tempDir()
  const isRefused = async (): Promise<void> => {
    await expect(restoreMesh(file, dataDir)).rejects.toMatchObject({
      code: 'BAD_INPUT',
      message: expect.stringContaining('Nothing was changed'),
    })
    expect(readdirSync(dataDir)).toEqual([])
  }
  for (let at = 3; at < whole.length; at += Math.ceil(whole.length / 12)) {
    const damaged = Buffer.from(whole)
    damaged[at]! ^= 1
    writeFileSync(file, damaged)
    await isRefused()
    writeFileSync(file, whole.subarray(0, at))
    await isRefused()
  }
  await expect(restoreOne(node, 'Account', 'a', { source: file })).rejects.toMatchObject({
    code: 'BAD_INPUT',
  })
  writeFileSync(file, whole)
  writeFileSync(join(dataDir, 'notes.txt'), 'mine')
  await expect(restoreMesh(file, dataDir)).rejects.toMatchObject({ code: 'DATA_DIR_IN_USE' })
  expect(readdirSync(dataDir)).toEqual(['notes.txt'])
  rmSync(join(dataDir, 'notes.txt'))
  expect(await restoreMesh(file, dataDir)).toMatchObject({ actors: 2 })
  await expect(node.admin.backup(join(dataDir, 'nowhere', 'x'))).rejects.toMatchObject({ code: 'BAD_INPUT' })
  expect(await node.actor(Account, 'a').look()).toMatchObject({ balance: OPENING - 100 })
})

test('a backup replaces only files, and two backups can be written to one name', async () => {
  const node = await start()
  await node.actor(Account, 'a').pay('1', 'b', 100)
  const dir = tempDir()
  const [file, link, device] = ['mesh.backup', 'latest', 'device'].map((name) => join(dir, name))
  writeFileSync(file!, 'of last week')
  symlinkSync(file!, link!)
  await Promise.all([link, file, link].map((name) => node.admin.backup(name!)))
  expect(lstatSync(link!).isSymbolicLink()).toBe(true)
  expect(await restoreMesh(file!, join(dir, 'restored'))).toMatchObject({ actors: 2 })

  const server = createServer().listen(device) // the file system treats it like /dev/null
  await new Promise((resolve) => server.once('listening', resolve))
  for (const name of [device!, dir])
    await expect(node.admin.backup(name)).rejects.toMatchObject({
      code: 'BAD_INPUT',
      message: expect.stringContaining('is not a file'),
    })
  expect(readdirSync(dir).sort()).toEqual(['device', 'latest', 'mesh.backup', 'restored'])
  server.close()
})

test('a peer whose disk is lost comes back as itself from a copy without its store, and gets its data from the others', async () => {
  const nodes = await mesh(3)
  const lost = nodes[1]!
  await lost.actor(Account, 'a').pay('1', 'b', 100)
  await lost[CLOSE]()
  open.delete(lost)
  const dataDir = tempDir()
  cpSync(lost.dataDir, dataDir, { recursive: true, filter: (path) => path !== join(lost.dataDir, 'store') })
  rmSync(lost.dataDir, { recursive: true })
  const back = await start({ dataDir })
  expect(back.peerId).toBe(lost.peerId)
  await isWhole([nodes[0]!, back, nodes[2]!])
  expect(await back.actor(Account, 'a').look()).toMatchObject({ balance: OPENING - 100 })
})

test('the peer with the only copy of the registry returns without its store, and the other says what it waits for', async () => {
  const [first, second] = await mesh(2)
  await first![CLOSE]()
  rmSync(join(first!.dataDir, 'store'), { recursive: true })
  start({ dataDir: first!.dataDir, joinTimeoutMs: 25_000 }).catch(() => {})
  await vi.waitFor(
    () =>
      expect(second!.admin.status().warnings.join()).toMatch(/Start the data directory that .* had before/),
    { timeout: 20_000 },
  )
})

/** Answers first and writes later, and has alarms. */
class Notes extends Actor<{ notes: string[] }> {
  static readonly options = { durability: { everyMs: 60_000, everyCalls: 10_000 } }
  override state = { notes: [] as string[] }
  add(note: string): void {
    this.state.notes.push(note)
  }
  later(note: string, ms: number): void {
    this.schedule.after(ms, this.add, note)
  }
  all(): readonly string[] {
    return [...this.state.notes]
  }
}

test('a backup includes unsaved answered calls, alarms and the key-value store', async () => {
  const actors = { Notes }
  const node = await start({ actors })
  await node.actor(Notes, 'a').later('rung', 3000)
  await node.kv.put('key', { deep: [1] })
  await node.actor(Notes, 'b').add('put off')
  const file = join(tempDir(), 'mesh.backup')
  await node.admin.backup(file)
  const dataDir = tempDir()
  await restoreMesh(file, dataDir)
  const again = await start({ actors, dataDir })
  expect(await again.actor(Notes, 'b').all()).toEqual(['put off'])
  expect((await again.kv.get('key'))?.value).toEqual({ deep: [1] })
  await again.admin.resume()
  await vi.waitFor(async () => expect(await again.actor(Notes, 'a').all()).toEqual(['rung']), 20_000)
})

test('a backup ends with its node, at once', async () => {
  const node = await start()
  await node.actor(Account, 'ada').look()
  const file = join(tempDir(), 'mesh')
  const under = node.admin.backup(file)
  await Promise.all([node[CLOSE](), under.catch(() => {})])
  await expect(node.admin.backup(file)).rejects.toMatchObject({ code: 'MESH_UNAVAILABLE' })
}, 30_000) // half of the time that a backup waits for a lost peer

class Watch extends Actor<{ ticks: number }> {
  override state = { ticks: 0 }
  protected override onActivate(restored: boolean): void {
    if (this.state.ticks < 0) throw new RangeError('it runs backwards')
    if (!restored) this.state.ticks = 0
  }
  wind(ticks: number): void {
    this.state.ticks = ticks
    this.schedule.every(3_600_000 + ticks, this.tick)
  }
  tick(): void {
    this.state.ticks++
  }
  look(): object {
    return { ticks: this.state.ticks, alarms: this.schedule.list().map(({ everyMs }) => everyMs) }
  }
}

test.each([
  'deleted',
  'stopped',
  'deleted and made again',
  'deleted and made again with a start that throws',
])('a restored actor that was %s has its alarms again, each once', async (what) => {
  const node = await start({ actors: { Watch } })
  const watch = node.actor(Watch, 'one')
  await watch.wind(5)
  const file = join(tempDir(), 'mesh')
  await node.admin.backup(file)
  await (what === 'stopped'
    ? node.deleteActor('Watch', 'one', { keepName: true })
    : node.deleteActor('Watch', 'one'))
  if (what.includes('again')) await watch.wind(-1)
  if (what.includes('throws')) await node.admin.actors.restart('Watch', 'one', { force: true })
  await restoreOne(node, 'Watch', 'one', { source: file })
  expect(await watch.look()).toEqual({ ticks: 5, alarms: [3_600_005] })
})

test('an actor that was restored after its deletion rings without a call', async () => {
  let rung = false
  class Bell extends Actor {
    set(): void {
      this.schedule.every(1000, this.ring)
    }
    ring(): void {
      rung = true
    }
  }
  const node = await start({ actors: { Bell } })
  await node.actor(Bell, 'one').set()
  const file = join(tempDir(), 'mesh')
  await node.admin.backup(file)
  await node.deleteActor('Bell', 'one')
  rung = false
  await restoreOne(node, 'Bell', 'one', { source: file })
  await vi.waitFor(() => expect(rung).toBe(true), 20_000)
})

test('a restored mesh has the dead letters, and warns of them', async () => {
  const node = await start()
  await node.actor(Account, 'closed').look()
  await node.deleteActor('Account', 'closed', { keepName: true })
  await node.actor(Account, 'ada').send('rent', 'closed', 5)
  await vi.waitFor(async () => expect(await node.admin.deadLetters.list()).toHaveLength(1), 20_000)
  const file = join(tempDir(), 'backup')
  await node.admin.backup(file)
  const dataDir = tempDir()
  await restoreMesh(file, dataDir)
  const restored = await start({ dataDir })
  expect(await restored.admin.deadLetters.list()).toMatchObject([{ args: ['rent', 5], code: 'ACTOR_DIED' }])
  const warning = '1 dead letter: a send to Account/closed failed for good in receive ('
  await vi.waitFor(() => expect(restored.admin.status().warnings.join()).toContain(warning), 20_000)
})

test('an actor that was being deleted at the consistent cut of a backup delivers its last sends in the restored mesh, and ends', async () => {
  let isDown = true
  class Bank extends Account {
    protected override onActivate(): void {
      if (isDown) throw new Error('its database is down')
    }
  }
  class Payer extends Actor {
    async pay(): Promise<void> {
      await this.context.actor(Bank, 'main').send.receive('rent', 5)
    }
  }
  const actors = { Bank, Payer }
  const payers = async (node: MeshNode) => (await node.admin.actors.list({ type: Payer })).actors
  const node = await start({ actors })
  await node.actor(Payer, 'ada').pay()
  node.deleteActor('Payer', 'ada').catch(() => {})
  await vi.waitFor(async () => expect(await payers(node)).toEqual([]), 20_000)
  const file = join(tempDir(), 'backup')
  await node.admin.backup(file)
  await node[CLOSE]()
  isDown = false
  const dataDir = tempDir()
  await restoreMesh(file, dataDir)
  const restored = await start({ dataDir, actors })
  await restored.admin.resume()
  await vi.waitFor(async () => {
    const { balance } = await restored.actor(Bank, 'main').look()
    expect(balance).toBe(OPENING + 5)
    expect(await payers(restored)).toEqual([])
  }, 20_000)
})

test('a workflow goes on in a restored mesh, and by a retry in a deleted actor that is restored twice', async () => {
  const done: string[] = []
  class Order extends Actor<{ isApproved: boolean }> {
    override state = { isApproved: false }
    place(): void {
      this.workflows.start('order', this._fulfil)
    }
    approve(): void {
      this.state.isApproved = true
    }
    async _fulfil(flow: Workflow): Promise<void> {
      await flow.step('charge', () => done.push('charge'))
      await flow.until('approval', () => this.state.isApproved)
      await flow.step('ship', () => done.push('ship'))
    }
  }
  const hasNames = (node: MeshNode, count: number): Promise<void> =>
    vi.waitFor(async () => {
      const { workflows } = await node.admin.actors.explain('Order', 'a')
      expect(workflows?.[0]?.steps ?? []).toHaveLength(count)
    }, 20_000)
  const node = await start({ actors: { Order } })
  await node.actor(Order, 'a').place()
  await hasNames(node, 2)
  const file = join(tempDir(), 'backup')
  await node.admin.backup(file)
  await node.deleteActor('Order', 'a')
  await restoreOne(node, 'Order', 'a', { source: file })
  await restoreOne(node, 'Order', 'a', { source: file })
  await vi.waitFor(async () => {
    const letters = await node.admin.deadLetters.list()
    await node.admin.deadLetters.retry(letters.map(({ id }) => id))
    const { workflows } = await node.admin.actors.explain('Order', 'a')
    expect(workflows).toMatchObject([{ status: 'running' }])
    expect(await node.admin.deadLetters.list()).toEqual([])
  }, 20_000)
  const dataDir = tempDir()
  await restoreMesh(file, dataDir)
  for (const each of [node, await start({ dataDir, actors: { Order } })]) {
    await each.actor(Order, 'a').approve()
    await each.admin.resume()
    await hasNames(each, 0)
  }
  expect(done).toEqual(['charge', 'ship', 'ship'])
})

class Profile extends Actor<{ text: string }> {
  static readonly options = { retry: { attempts: 1 } }
  override state = { text: '' }
  set(text: string): string {
    this.state.text = text
    return text
  }
  refuse(text: string): void {
    throw new Error(text)
  }
  async tell(text: string): Promise<void> {
    await this.context.actor(Profile, 'other').send.refuse(text)
    this.workflows.start('post', this._post, text)
  }
  expire(): void {
    this.context.deleteSelf()
  }
  async leave(text: string): Promise<void> {
    await this.context.actor(Profile, 'other').send.refuse(text)
    this.context.deleteSelf()
  }
  async _post(flow: Workflow, text: string): Promise<void> {
    await flow.step('post', () => this.refuse(text), { attempts: 1, limit: { name: text, perSecond: 1 } })
  }
}

test('[backup-omits-deleted], and so do all files after an erasure', async () => {
  const options = { actors: { Profile } }
  const node = await start(options)
  const secret = randomBytes(20).toString('hex')
  const hasSecret = (file: string): boolean =>
    lstatSync(file, { throwIfNoEntry: false })?.isFile() === true && readFileSync(file).includes(secret)
  const files = () =>
    readdirSync(node.dataDir, { recursive: true }).filter((name) => hasSecret(join(node.dataDir, `${name}`)))
  const keyed = (on: MeshNode) => on.actor(Profile, 'keyed').with({ idempotencyKey: 'once' }).set(secret)
  await keyed(node)
  for (const name of ['large', 'again', 'stopped'])
    await node.actor(Profile, name).set(secret + randomBytes(8000).toString('hex'))
  await node.actor(Profile, 'keyed').send.refuse(secret)
  await node.actor(Profile, 'other').send.refuse('stays')
  await vi.waitFor(async () => expect(await node.admin.deadLetters.list()).toHaveLength(2), 10_000)
  await node.actor(Profile, 'again').tell(secret)
  await vi.waitFor(async () => expect(await node.admin.deadLetters.list()).toHaveLength(4), 20_000)
  await node.admin.actors.erase() // puts the blocks into tables and blob files
  await node.actor(Profile, 'sent').send.set(secret)
  await vi.waitFor(async () => expect(await node.hasActor(Profile, 'sent')).toBe(true), { interval: 5 })
  for (const name of ['keyed', 'again', 'stopped', 'large', 'sent'])
    await node.deleteActor(Profile, name, { keepName: name === 'stopped' })
  await node.actor(Profile, 'own').expire()
  await node
    .actor(Profile, 'own')
    .with({ mustExist: true })
    .set('')
    .catch(() => {}) // waits for the tombstone
  await node.actor(Profile, 'again').set('new')
  const [file, dataDir] = [join(tempDir(), 'backup'), tempDir()]
  expect(await node.admin.backup(file)).toMatchObject({ actors: 1 })
  const content = await contentOf(file)
  // The tombstone of `large` stays for its deletion stamp. That of `own` has nothing to keep.
  const texts = [secret, 'Profile/own', 'Profile/large', 'Profile/again']
  expect(texts.map((each) => content.includes(each))).toEqual([false, false, true, true])
  expect(files().length > 0).toBe(true)
  expect(await node.admin.actors.erase()).toMatchObject({ done: true })
  expect(files()).toEqual([])

  await restoreMesh(file, dataDir)
  const restored = await start({ ...options, dataDir })
  await expect(keyed(restored)).rejects.toMatchObject({ code: 'CALL_EXPIRED' })
  await expect(restored.actor(Profile, 'stopped').set('')).rejects.toMatchObject({ code: 'ACTOR_DIED' })
  expect(await restored.hasActor(Profile, 'large')).toBe(false)
  expect((await restored.admin.actors.state(Profile, 'again')).state).toEqual({ text: 'new' })
  expect(await restored.admin.deadLetters.list()).toMatchObject([{ args: ['stays'] }, { code: 'ERASED' }])
})

test('[letters-go-before-erasure]: an automatic erasure takes the failed send of a deleted actor out of all files', async () => {
  const nodes = await mesh(3, { actors: { Profile }, settings: { eraseEveryMs: 8000 } })
  const { admin } = nodes[0]!
  const secret = randomBytes(20).toString('hex')
  const hasSecret = (file: string): boolean =>
    lstatSync(file, { throwIfNoEntry: false })?.isFile() === true && readFileSync(file).includes(secret)
  const disks = () =>
    nodes.filter(({ dataDir }) =>
      readdirSync(dataDir, { recursive: true }).some((name) => hasSecret(join(dataDir, `${name}`))),
    )
  await nodes[0]!.actor(Profile, 'other').set('')
  const { at } = await admin.actors.erase({ check: true })
  await nodes[0]!.actor(Profile, 'ada').leave(secret)
  await vi.waitFor(
    async () => expect(await admin.deadLetters.list()).toMatchObject([{ args: [secret] }]),
    5000,
  )
  await vi.waitFor(() => expect(disks()).toHaveLength(3), 2000)
  await vi.waitFor(
    async () => {
      const outcome = await admin.actors.erase({ check: true, waitMs: 0 })
      expect(outcome.at > at && outcome.done).toBe(true)
    },
    { timeout: 60_000, interval: 100 },
  )
  expect(disks()).toHaveLength(0)
  expect(await admin.deadLetters.list()).toMatchObject([{ code: 'ERASED', args: [] }])
}, 90_000)

let isDown = false

class Reader extends Actor {
  static readonly options = { retry: { attempts: Infinity, delayMs: 3000 } }
  note(): void {
    if (isDown) throw new Error('down')
  }
}

test('[deleted-stays-deleted]: a send in a backup does not bring its deleted target back', async () => {
  const options = { actors: { Reader } }
  const node = await start(options)
  await node.actor(Reader, 'ada').note()
  isDown = true
  const failed = new Promise((resolve) => node.on('send:failed', resolve))
  await node.actor(Reader, 'ada').send.note()
  await failed
  await node.deleteActor(Reader, 'ada')
  const [file, dataDir] = [join(tempDir(), 'backup'), tempDir()]
  await node.admin.backup(file)
  isDown = false
  await restoreMesh(file, dataDir)
  const restored = await start({ ...options, dataDir })
  await restored.admin.resume()
  await vi.waitFor(
    async () => expect(await restored.admin.deadLetters.list()).toMatchObject([{ code: 'ERASED' }]),
    20_000,
  )
  expect(await restored.hasActor(Reader, 'ada')).toBe(false)
})

test('a state whose records span several journals is restored, alone and with its mesh', async () => {
  const options = { settings: { journalMaxBytes: 32 * 1024 } }
  const node = await start(options)
  const moves = ['.'.repeat(20_000), ...NAMES]
  for (const [n, id] of moves.entries()) {
    await node.actor(Account, 'large').pay(id, 'bank', 1)
    await node.actor(Account, `filler-${n}`).pay('.'.repeat(30_000), 'bank', 1)
  }
  const { records } = await node.admin.actors.history(Account, 'large')
  expect(records.filter(({ bytes }) => bytes > 20_000)).toHaveLength(2) // The call's entry has its arguments.
  const file = join(tempDir(), 'backup')
  await node.admin.backup(file)
  await node.deleteActor(Account, 'large')
  await restoreOne(node, 'Account', 'large', { source: file })
  expect((await node.actor(Account, 'large').look()).moves).toEqual(moves)

  const dataDir = tempDir()
  await restoreMesh(file, dataDir)
  const restored = await start({ ...options, dataDir })
  expect((await restored.actor(Account, 'large').look()).moves).toEqual(moves)
})
