// A bank on three processes backs itself up to a real S3 server, through kills, deployments and an outage. Then all its
// disks are deleted, and it is restored to random moments. And a single server without a volume is deployed.

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { pino } from 'pino'
import { expect, onTestFinished, test, vi } from 'vitest'
import { hasSeaweed, startSeaweed } from '../checkpoint/archive/test-support/seaweed.ts'
import { CLOSE } from '../node/api/close.ts'
import { Actor, createNode, restoreMesh, verifyArchive } from '../node/index.ts'
import { ControlClient } from '../node/ops/control/client.ts'
import { seededRandom } from './random.ts'
import { Account, OPENING } from './test-support/bank.ts'
import { createTestnet } from './testnet.ts'
import { isLedByLowest } from './view.ts'

const PEERS = [0, 1, 2]
const NAMES = Array.from({ length: 12 }, (_, n) => `${n}`)
const MOMENTS = 20
/** After the outage, one round uploads all journals of two deployments. */
const CATCH_UP_MS = 120_000

interface Payment {
  readonly id: string
  readonly beganAt: number
  answeredAt?: number
}

test.skipIf(!hasSeaweed)(
  'restores to random moments have the right sum, each call that was answered before, and none that began later',
  async () => {
    const bucket = await startSeaweed()
    onTestFinished(() => bucket.stop())
    const archive = { url: bucket.url('bank'), credentials: bucket.credentials, key: '7'.repeat(64) }
    const net = await createTestnet(PEERS.length, {
      teardown: onTestFinished,
      actors: new URL('./test-support/bank.ts', import.meta.url).href,
      // Small journals, so that many come and go during the outage.
      peer: () => ({ archive, control: true, settings: { journalMaxBlocks: 500 } }),
    })
    const statusAt = (peer: number) => new ControlClient(join(net.dir, `peer-${peer}`)).send('GET /v1/status')
    const caughtUp = (time = Date.now()) =>
      net.waitUntil(
        'the archive has caught up, and lacks nothing',
        async () => {
          const { newest = 0, lacks } = (await statusAt(1)).archive ?? {}
          return newest > time && lacks === undefined
        },
        CATCH_UP_MS,
      )
    await caughtUp()

    const payments: Payment[] = []
    let isOver = false
    const client = async (index: number): Promise<void> => {
      const random = seededRandom(index)
      const draw = (below: number): number => Math.floor(random() * below)
      for (let n = 0; !isOver; n++) {
        const from = draw(NAMES.length)
        const to = (from + 1 + draw(NAMES.length - 1)) % NAMES.length
        const payment: Payment = { id: `${index}-${n}`, beganAt: Date.now() }
        payments.push(payment)
        try {
          const args = [payment.id, NAMES[to], 1 + draw(50)]
          await net.call(draw(PEERS.length), 'Account', NAMES[from]!, draw(2) ? 'pay' : 'post', args)
          payment.answeredAt = Date.now()
        } catch {
          // Its peer is down, so nobody knows whether it has happened.
        }
        await sleep(20)
      }
    }
    const answered = (): number => payments.filter(({ answeredAt }) => answeredAt).length
    // Each wait is for the next answer, so only a standstill fails, however slow the machine is.
    const work = async (more = 150, until = answered() + more): Promise<void> => {
      for (let before = answered(); before <= until; before = answered())
        await net.waitUntil('calls go on', () => answered() > before)
    }
    const crash = async (peer: number): Promise<void> => {
      await net.kill(peer)
      await work()
      await net.start(peer)
      await net.settled()
    }
    const since = Date.now()
    const clients = Array.from({ length: 6 }, (_, index) => client(index))
    await work()
    await net.waitUntil('the lowest ID, which archives, is the head, too', isLedByLowest)
    await crash(await net.head())
    await net.deploy()
    bucket.setOutage('refusing')
    await work()
    await net.waitUntil('it warns', async () => (await statusAt(2)).archive?.problem !== undefined)
    await crash(1)
    await net.deploy()
    bucket.setOutage(undefined)
    const backAt = Date.now()
    await caughtUp(backAt)
    await work(400)
    await Promise.all(PEERS.map((peer) => net.kill(peer)))
    isOver = true
    await Promise.all(clients)
    for (const peer of PEERS) rmSync(join(net.dir, `peer-${peer}`), { recursive: true })

    const { problems, timelines } = await verifyArchive(archive)
    expect([problems, timelines.map(({ gaps }) => gaps)]).toEqual([[], [[]]])
    // The last round may have passed a peer that was slow to answer. Then it names the last whole moment [moment-names-lacks].
    const [lack] = timelines[0]!.lacks ?? []
    const newest = (lack ? lack.wholeAt : timelines[0]!.newest)!
    expect(newest).toBeGreaterThan(backAt)
    const random = seededRandom(since)
    const times = Array.from({ length: MOMENTS }, () => Math.round(since + random() * (newest - since)))
    for (const at of [lack?.wholeAt, ...times]) {
      const dataDir = mkdtempSync(join(tmpdir(), 'restored-'))
      onTestFinished(() => rmSync(dataDir, { recursive: true, force: true }))
      const { at: moment, lacks } = await restoreMesh(archive, dataDir, { at })
      expect([moment, lacks]).toEqual([at ?? newest, undefined])
      const node = await createNode({
        dataDir,
        actors: { Account },
        logger: pino({ level: 'silent' }),
      })
      onTestFinished(() => node[CLOSE]())
      await node.admin.resume() // A restored mesh holds the sends that were under way.
      const paid = await vi.waitFor(async () => {
        const all = await node.transaction((tx) =>
          Promise.all(NAMES.map((name) => tx.actor(Account, name).look())),
        )
        expect(all.reduce((sum, { balance }) => sum + balance, 0)).toBe(OPENING * NAMES.length)
        return all.flatMap((account) => account.paid)
      }, 20_000)
      await node[CLOSE]()
      const present = new Set(paid)
      expect(paid).toHaveLength(present.size)
      // A stamp is a whole millisecond, and a watermark moves the clock on by one.
      expect(
        payments.filter(({ id, answeredAt = Infinity }) => answeredAt < moment - 2 && !present.has(id)),
      ).toEqual([])
      expect(payments.filter(({ id, beganAt }) => beganAt > moment && present.has(id))).toEqual([])
    }
  },
  900_000,
)

class Orders extends Actor {
  override state = { count: 0 }
  place(): number {
    return ++this.state.count
  }
}

test.skipIf(!hasSeaweed)(
  'overlapping deployments of a server without a volume lose no answered call',
  async () => {
    const bucket = await startSeaweed({ isHosted: true })
    onTestFinished(() => bucket.stop())
    const archive = { url: bucket.url('shop'), credentials: bucket.credentials, restore: true }
    const logged: string[] = []
    const logger = pino({ level: 'warn' }, { write: (line) => logged.push(line) })
    const container = async () => {
      const dataDir = mkdtempSync(join(tmpdir(), 'container-'))
      onTestFinished(() => rmSync(dataDir, { recursive: true, force: true }))
      const node = await createNode({ dataDir, actors: { Orders }, archive, logger })
      onTestFinished(() => node[CLOSE]())
      return node
    }
    const answered = NAMES.map(() => 0)
    let node = await container()
    for (let deployment = 1; deployment <= 2; deployment++) {
      const old = node
      // Each client calls until the server refuses it.
      const clients = NAMES.map(async (name, n) => {
        const place = () =>
          old
            .actor(Orders, name)
            .place()
            .catch(() => undefined)
        for (let count = await place(); count !== undefined; count = await place()) answered[n] = count
      })
      const starting = container()
      await vi.waitFor(
        () => expect(logged.filter((line) => line.includes('ARCHIVE_IN_USE'))).toHaveLength(deployment),
        20_000,
      )
      await old.leave()
      await Promise.all(clients)
      node = await starting
      expect(node.admin.status().paused).toBe(false)
      for (const [n, name] of NAMES.entries())
        expect(await node.actor(Orders, name).place()).toBe(++answered[n]!)
    }
  },
  120_000,
)

test.skipIf(!hasSeaweed)(
  '[reads-outlast-hiccups]: a restore that takes over goes on after outages in its reads and at its lease',
  async () => {
    const bucket = await startSeaweed({ isHosted: true })
    onTestFinished(() => bucket.stop())
    const archive = { url: bucket.url('shop'), credentials: async () => bucket.credentials }
    const top = mkdtempSync(join(tmpdir(), 'outage-'))
    onTestFinished(() => rmSync(top, { recursive: true, force: true }))
    const old = await createNode({ dataDir: join(top, 'old'), actors: { Orders }, archive })
    await old.actor(Orders, 'a').place()
    await old.leave()
    const interrupt = (): void => {
      bucket.setOutage('refusing')
      setTimeout(() => bucket.setOutage(undefined), 3000)
    }
    interrupt()
    const dataDir = join(top, 'new')
    await restoreMesh(archive, dataDir, { takeOver: true, onProgress: interrupt })
    const node = await createNode({ dataDir, actors: { Orders }, archive })
    onTestFinished(() => node[CLOSE]())
    expect(await node.actor(Orders, 'a').place()).toBe(2)
  },
  120_000,
)
