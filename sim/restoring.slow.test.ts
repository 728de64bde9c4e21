// Actors of a running mesh go back to any millisecond: from the disks of the peers, and from the archive.

import { randomBytes } from 'node:crypto'
import { expect, onTestFinished, test, vi } from 'vitest'
import { Actor } from '../node/api/actor.ts'
import type { RestoredActors } from '../node/api/restoring.ts'
import type { Runtime } from '../node/runtime.ts'
import { sweep } from '../test/sweep.ts'
import { EPOCH, nameOf } from '../testnet/in-process/mesh.ts'
import { seededRandom } from '../testnet/random.ts'
import { AppRun, pick, STOPS } from './app-run.ts'

const NAMES = [...'abcdef']
const OPENING = 1000

class Purse extends Actor<{ coins: number }> {
  static readonly options = { methods: { give: { transaction: true }, coins: { read: true } } }
  override state = { coins: OPENING }
  coins(): number {
    return this.state.coins
  }
  put(coins: number): void {
    this.state.coins += coins
  }
  async give(to: string, coins: number): Promise<void> {
    this.state.coins -= coins
    await this.context.actor(Purse, to).put(coins)
  }
  post(to: string, coins: number): void {
    this.state.coins -= coins
    void this.context.actor(Purse, to).send.put(coins)
  }
}

class Page extends Actor<{ text: string }> {
  override state = { text: '' }
  write(text: string): void {
    this.state.text = text
  }
}

class Bank extends AppRun {
  constructor(seed: number, peers: number, hasArchive: boolean, journalMaxBlocks = 40) {
    const random = seededRandom(seed)
    super({
      seed,
      random,
      trace: undefined,
      hasArchive,
      peers: Array.from({ length: peers }, (_, n) => nameOf(n)),
      limits: { idleMs: 300, ...(seed % 2 === 0 && { smallBytes: 0 }) },
      settings: { tickMs: 100, leaveTimeoutMs: 3000, shards: 4, journalMaxBlocks },
      aheadMs: () => Math.round(random() * 20),
    })
    onTestFinished(() => this.end())
  }

  protected appFor() {
    return { types: [Purse, Page] }
  }

  get now(): number {
    return Math.floor(EPOCH + this.mesh.clock.now)
  }
  get #runtime(): Runtime {
    return this.runtimes.get(this.peers[0]!)!
  }

  get backups() {
    return this.#runtime.past.backups
  }

  /** Gives each purse that many coins. */
  put(coins: number): Promise<unknown> {
    return Promise.all(NAMES.map((name) => this.call('Purse', name, 'put', coins)))
  }

  async open(): Promise<void> {
    await this.begin()
    await this.mesh.await(this.put(0))
    await this.mesh.clock.run(3000)
  }

  /** Resolves with times at which transfers were running. */
  async trade(): Promise<readonly number[]> {
    const times: number[] = []
    const client = async (): Promise<void> => {
      for (let n = 0; n < 8; n++) {
        const from = pick(this.random, NAMES)
        const to = pick(
          this.random,
          NAMES.filter((name) => name !== from),
        )
        await this.call('Purse', from, pick(this.random, ['give', 'post']), to, 1 + n)
        times.push(this.now + Math.floor(20 * this.random()))
      }
    }
    await this.mesh.await(Promise.all([client(), client(), client()]))
    await this.mesh.await(this.stop(pick(this.random, STOPS), pick(this.random, this.peers)))
    await this.mesh.clock.run(10_000)
    return times
  }

  /** An erasure retires all journals, and removes the retained logs. */
  async eraseDisks(): Promise<void> {
    await this.mesh.clock.run(10_000)
    expect(await this.mesh.await(this.#runtime.eraser.erase({ all: true }))).toMatchObject({ done: true })
    await this.mesh.clock.run(10_000)
  }

  restore(at: number, type = 'Purse', name?: string): Promise<RestoredActors> {
    return this.mesh.await(this.#runtime.past.backups.restoreActors(type, { at, ...(name && { name }) }))
  }

  /** Kills the restoring peer after its first write. */
  async restoreHalf(at: number): Promise<void> {
    const begun = Promise.withResolvers<void>()
    const onProgress = ({ written }: { written: number }) => void (written > 0 && begun.resolve())
    this.#runtime.past.backups.restoreActors('Purse', { at, onProgress }).catch(() => {})
    await this.mesh.await(begun.promise)
    await this.mesh.await(this.stop('crash', this.peers[0]!))
    await this.mesh.clock.run(10_000)
  }

  coins(): Promise<number[]> {
    return this.mesh.await(Promise.all(NAMES.map((name) => this.call<number>('Purse', name, 'coins'))))
  }

  pay(from: string, method: 'give' | 'post', to: string): Promise<unknown> {
    return this.mesh.await(this.call('Purse', from, method, to, 1))
  }

  write(name: string, text: string): Promise<unknown> {
    return this.mesh.await(this.call('Page', name, 'write', text))
  }

  /** The share of the archive that the work reads. */
  async shareRead(work: () => Promise<unknown>): Promise<number> {
    const get = vi.spyOn(this.archive!, 'get')
    await work()
    const answers = await Promise.all(get.mock.results.map(({ value }) => value))
    get.mockRestore()
    return (
      answers.reduce((sum, bytes) => sum + (bytes?.length ?? 0), 0) /
      this.#runtime.past.archiver.status!.bytes
    )
  }
}

const sum = (coins: readonly number[]): number => coins.reduce((a, b) => a + b)

sweep(
  [
    [1, 1, 'disks'],
    [2, 3, 'disks'],
    [3, 3, 'disks'],
    [4, 3, 'archive'],
    [5, 1, 'archive'],
  ],
  2,
)(
  '[prepared-follows-primary], [sends-in-flight-arrive]: a bank has its sum at any time: seed %i, %i peers, from the %s',
  async (seed, peers, source) => {
    const bank = new Bank(seed, peers, source === 'archive')
    await bank.open()
    const times = [...(await bank.trade()), ...(await bank.trade())]
    const last = await bank.coins()
    if (source === 'archive') await bank.eraseDisks()
    const results: RestoredActors[] = []
    for (const at of times.filter((_, n) => n % 2 === 0)) {
      results.push(await bank.restore(at))
      expect(results.at(-1)).toMatchObject({ failed: { count: 0 }, stillUnderWay: { count: 0 } })
      expect(sum(await bank.coins())).toBe(NAMES.length * OPENING)
    }
    const { at } = results.find(({ sentAgain }) => sentAgain.count > 0)!
    await bank.restore(at)
    const once = await bank.coins()
    await bank.restore(results[0]!.undoAt)
    expect(await bank.coins()).toEqual(last)
    await bank.restoreHalf(at)
    await bank.restore(at)
    await bank.restore(at)
    expect(await bank.coins()).toEqual(once)
  },
)

test.each([false, true])(
  '[missing-log-is-no-absence]: a journal that the disks have lost comes from the archive, or fails the restore (archive: %s)',
  async (hasArchive) => {
    const bank = new Bank(1, 1, hasArchive)
    await bank.open()
    const driver = () => bank.mesh.peers.get(nameOf(0))!.driver
    const [first] = driver().registry!.journals.keys()
    for (let n = 0; n < 50; n++) await bank.write('home', `${n}`)
    await bank.mesh.clock.run(5000)
    const { now } = bank
    await bank.mesh.clock.run(100)
    await bank.trade()
    await bank.trade() // A later journal has to be retired too, so that the peer still retains a log.
    await bank.mesh.until(
      'the first journal is retired',
      () => !driver().logsOnDisk.some(({ key }) => key === first),
    )
    await bank.mesh.await(driver().retained.purge(({ key }) => key === first))
    const before = await bank.coins()
    if (hasArchive) await bank.restore(now)
    else
      await expect(bank.restore(now)).rejects.toThrow(
        /journal \w+ is gone. Nothing was changed.*retains logs since/,
      )
    expect(await bank.coins()).toEqual(hasArchive ? NAMES.map(() => OPENING) : before)
  },
)

/** A bank that has changed since `at`. While `isSlow` is set, its last peer answers everything in time but the restore's hold. */
async function bankWithSlowHost() {
  const bank = new Bank(1, 3, false)
  await bank.open()
  const at = bank.now
  await bank.mesh.clock.run(100)
  await bank.mesh.await(bank.put(100))
  const { driver } = bank.mesh.peers.get(nameOf(0))!
  const host = { isSlow: false }
  const ask = driver.ask.bind(driver)
  vi.spyOn(driver, 'ask').mockImplementation(async (peer, request, body, timeoutMs) => {
    if (!host.isSlow || peer !== nameOf(2) || request.kind !== 'holdWrites')
      return ask(peer, request, body, timeoutMs)
    await new Promise<void>((resolve) => bank.mesh.clock.set(timeoutMs, resolve))
    throw new Error('does not answer')
  })
  return { bank, at, host, driver, backups: bank.backups }
}

test('[no-hold-no-restore]: a restore fails beside a host that does not confirm, and waits for one that is late', async () => {
  const { bank, at, host, backups } = await bankWithSlowHost()
  host.isSlow = true
  await expect(bank.mesh.await(backups.restoreActors('Purse', { at }), 60_000)).rejects.toMatchObject({
    code: 'MESH_UNAVAILABLE',
    executed: 'no',
    message: expect.stringContaining('has not confirmed'),
  })
  expect(await bank.coins()).toEqual(NAMES.map(() => OPENING + 100))

  bank.mesh.clock.set(5000, () => Object.assign(host, { isSlow: false }))
  let writes: Promise<unknown> | undefined
  const onProgress = (): void => {
    writes ??= bank.put(1)
  }
  await bank.mesh.await(backups.restoreActors('Purse', { at, onProgress }))
  await bank.mesh.await(writes!)
  expect(await bank.coins()).toEqual(NAMES.map(() => OPENING + 1))
})

test.each(['stays silent', 'confirms again'])(
  '[no-hold-no-restore]: a long restore overwrites no call of a host whose hold has run out, and which %s',
  async (then) => {
    const { bank, at, host, driver, backups } = await bankWithSlowHost()
    const [compared, goesOn] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    const onProgress = (): void => {
      host.isSlow = true
      vi.spyOn(driver.background, 'spendAwaited').mockImplementation(() => goesOn.promise)
      compared.resolve()
    }
    const restoring = backups.restoreActors('Purse', { at, onProgress })
    await bank.mesh.await(compared.promise)
    const writes = bank.put(1)
    await bank.mesh.clock.run(13_000)
    host.isSlow = then === 'stays silent'
    await bank.mesh.clock.run(2000)
    goesOn.resolve()
    await expect(bank.mesh.await(restoring)).rejects.toThrow('has not confirmed')
    await bank.mesh.await(writes)
    expect(await bank.coins()).toEqual(NAMES.map(() => OPENING + 101))
  },
)

test('one hot actor, or a small type, costs a small part of the archive', { tags: 'night' }, async () => {
  const bank = new Bank(1, 1, true, 1000)
  await bank.open()
  for (let n = 0; n < 600; n++) await bank.write('hot', randomBytes(48 * 1024).toString('base64'))
  const at = bank.now + 50
  await bank.mesh.clock.run(100)
  for (let n = 0; n < 1100; n++) await bank.write('hot', `${n}`)
  await bank.eraseDisks()
  for (const [type, name] of [['Page', 'hot'], ['Purse']]) {
    const share = await bank.shareRead(() => bank.restore(at, type, name))
    expect(share).toBeGreaterThan(0)
    expect(share).toBeLessThan(0.02)
  }
})
