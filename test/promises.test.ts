// One short scenario for each promise of docs/guarantees.md, as an app would meet it. They take seconds together, so every
// run of `npm test` has them. The tests that the guarantees name try each promise much harder.

import { beforeEach, describe, expect, onTestFinished, test } from 'vitest'
import { Actor, index, PublicError, type Workflow } from '../node/index.ts'
import { createTestMesh, everyCrash, type TestMesh } from '../testnet/in-process/index.ts'

const HOUR_MS = 3600_000

/** The effects outside the mesh. */
let outside: string[]
beforeEach(() => {
  outside = []
})

class Purse extends Actor<{ coins: number }> {
  static readonly options = {
    methods: { coins: { read: true }, coinsWith: { read: true }, give: { transaction: true } },
  }
  static readonly indexes = { byCoins: index(({ coins }: { coins: number }) => ({ key: coins })) }
  override state = { coins: 0 }

  add(coins: number): number {
    this.state.coins += coins
    if (this.state.coins < 0) throw new PublicError('EMPTY', 'There are too few coins.')
    return this.state.coins
  }
  coins(): number {
    return this.state.coins
  }
  async coinsWith(other: string): Promise<readonly number[]> {
    return [this.state.coins, await this.context.actor(Purse, other).coins()]
  }
  async give(to: string, coins: number): Promise<void> {
    await this.context.actor(Purse, to).add(coins)
    this.add(-coins)
  }
  sendTo(to: string, coins: number): void {
    this.context.actor(Purse, to).send.add(coins)
  }
  async earnFor(hours: number): Promise<number> {
    while (this.state.coins < hours) {
      this.state.coins++
      return this.checkpoint()
    }
    return this.state.coins
  }
  order(): void {
    this.workflows.start('order', this._order)
  }
  async _order(flow: Workflow): Promise<void> {
    await flow.step('ship', () => outside.push('shipped'))
    await flow.sleep('wait', HOUR_MS)
    await flow.turn('pay', () => this.add(1))
  }
}

const actors = { Purse }

async function start() {
  const mesh = await createTestMesh({ actors })
  onTestFinished(() => mesh.close())
  return { mesh, ada: mesh.actor(Purse, 'ada'), bob: mesh.actor(Purse, 'bob') }
}

/** Runs the scenario with a crash before and after each of its records. */
const atEachCrash = (scenario: (mesh: TestMesh) => Promise<void>) =>
  everyCrash({ actors, only: (crash) => /^(before|after) \d+$/.test(crash) }, scenario)

describe('the promises', () => {
  test('[no-acknowledged-call-is-lost]: the two other disks have a call when all peers crash after its answer', async () => {
    const { mesh, ada } = await start()
    await ada.add(1)
    const host = mesh.hostOf(ada)
    await mesh.crash(...mesh.peers)
    for (const peer of mesh.peers) if (peer !== host) await mesh.restart(peer)
    expect(await ada.coins()).toBe(1)
  })

  test('[one-writer]: a host that is cut off acknowledges nothing while its successor serves', async () => {
    const { mesh, ada } = await start()
    await ada.add(1)
    const host = mesh.hostOf(ada)
    const atOldHost = mesh.peer(host).actor(Purse, 'ada').with({ timeoutMs: 5000 })
    const cutOff = mesh.partition(host)
    await expect(atOldHost.add(100)).rejects.toThrow()
    await cutOff
    expect(await ada.add(1)).toBe(2)
    await mesh.heal()
    expect(await mesh.peer(host).actor(Purse, 'ada').coins()).toBe(2)
  })

  test('[exactly-once-in-state]: a retried call changes the state once, and returns its first result', async () => {
    await atEachCrash(async (mesh) => {
      const ada = mesh.actor(Purse, 'ada')
      expect([await ada.add(1), await ada.add(1), await ada.coins()]).toEqual([1, 2, 2])
    })
  })

  test('[atomic-calls]: a method that throws after a change leaves the state as it was', async () => {
    const { ada } = await start()
    await ada.add(1)
    await expect(ada.add(-5)).rejects.toMatchObject({ code: 'EMPTY' })
    expect(await ada.coins()).toBe(1)
  })

  test('[transactions]: both actors change, or neither', async () => {
    await atEachCrash(async (mesh) => {
      const ada = mesh.actor(Purse, 'ada')
      await ada.add(5)
      await ada.give('bob', 4)
      await expect(ada.give('bob', 4)).rejects.toMatchObject({ code: 'EMPTY' })
      expect(await ada.coinsWith('bob')).toEqual([1, 4])
    })
  })

  test('[live-queries]: each value has whole transactions, and none goes back, also when a host is lost', async () => {
    const { mesh, ada, bob } = await start()
    await ada.add(3)
    const seen: (readonly number[])[] = []
    const stop = ada.watch.coinsWith('bob').subscribe(({ value }) => value && seen.push(value))
    onTestFinished(stop)
    await ada.give('bob', 1)
    await mesh.settle()
    await Promise.all([ada.give('bob', 1), mesh.crash(mesh.hostOf(bob))])
    await ada.give('bob', 1)
    await mesh.advance('10s')
    expect(seen.at(-1)).toEqual([0, 3])
    expect(seen.filter(([ofAda, ofBob]) => ofAda! + ofBob! !== 3)).toEqual([])
    expect(seen).toEqual(seen.toSorted((a, b) => a[1]! - b[1]!))
  })

  test('[output-gate]: no read shows a change that has not reached a second disk', async () => {
    const { mesh, ada } = await start()
    await ada.add(1)
    const host = mesh.hostOf(ada)
    const atHost = mesh.peer(host).actor(Purse, 'ada').with({ timeoutMs: 5000 })
    const cutOff = mesh.partition(host)
    const answers = await Promise.allSettled([atHost.add(100), atHost.coins()])
    await cutOff
    expect(answers.map(({ status }) => status)).toEqual(['rejected', 'rejected'])
  })

  test('[nothing-silent]: a lost peer leaves a report, and a send that keeps failing a dead letter', async () => {
    const { mesh, ada } = await start()
    await ada.sendTo('bob', -1)
    await mesh.crash(mesh.hostOf(ada))
    await mesh.advance('1 day')
    expect(mesh.node.admin.reports()).toMatchObject([{ kind: 'lost' }])
    expect(await mesh.node.admin.deadLetters.list()).toMatchObject([{ name: 'bob', method: 'add' }])
  })

  test.each([0, 1, 2])(
    '[available-with-a-majority]: calls go on within 5 s without peer %i',
    async (peer) => {
      const { mesh } = await start()
      const purses = Array.from({ length: 12 }, (_, n) => mesh.actor(Purse, `${n}`))
      await Promise.all(purses.map((purse) => purse.add(1)))
      const cutOff = mesh.partition(peer)
      const coins = await Promise.all(purses.map((purse) => purse.with({ timeoutMs: 5000 }).add(1)))
      await cutOff
      expect(coins).toEqual(purses.map(() => 2))
    },
  )
})

describe('the features', () => {
  test('a sleeping actor outlives its host', async () => {
    const { mesh, ada } = await start()
    await ada.add(1)
    const asleep: string[] = []
    mesh.on('actor:passivated', ({ name }) => asleep.push(name))
    await mesh.advance('1h')
    expect(asleep).toContain('ada')
    await mesh.crash(mesh.hostOf(ada))
    expect(await ada.add(1)).toBe(2)
  })

  test('calls with one idempotency key take effect once, through other peers and after a crash', async () => {
    const { mesh, ada } = await start()
    const addAt = (peer: number) =>
      mesh.peer(peer).actor(Purse, 'ada').with({ idempotencyKey: 'once' }).add(1)
    expect(await addAt(0)).toBe(1)
    const host = mesh.hostOf(ada)
    await mesh.crash(host)
    expect([await addAt((host + 1) % 3), await ada.coins()]).toEqual([1, 1])
  })

  test('a computation goes on at its last checkpoint, and its caller gets one answer', async () => {
    await atEachCrash(async (mesh) => expect(await mesh.actor(Purse, 'ada').earnFor(2)).toBe(2))
  })

  test('crashes only delay a send', async () => {
    await atEachCrash(async (mesh) => {
      await mesh.actor(Purse, 'ada').sendTo('bob', 1)
      await mesh.advance('1m')
      expect(await mesh.actor(Purse, 'bob').coins()).toBe(1)
    })
  })

  test('a workflow outlives its host, and repeats no finished step', async () => {
    const { mesh, ada } = await start()
    await ada.order()
    await mesh.settle()
    await mesh.crash(mesh.hostOf(ada))
    await mesh.advance(2 * HOUR_MS)
    expect([outside, await ada.coins()]).toEqual([['shipped'], 1])
  })

  test('an index has every answered call, also straight after a crash', async () => {
    const { mesh, ada, bob } = await start()
    await Promise.all([ada.add(2), bob.add(1)])
    await mesh.crash(mesh.hostOf(ada))
    const { rows } = await mesh.node.index(Purse, 'byCoins').page()
    expect(rows.map(({ name }) => name)).toEqual(['bob', 'ada'])
  })

  test('a state is migrated once', async () => {
    class InCents extends Purse {
      static readonly version = 1
      static migrate = ({ coins }: { coins: number }) => ({ coins: 100 * coins })
    }
    const { mesh, ada } = await start()
    await ada.add(2)
    await mesh.deploy({ actors: { Purse: InCents } })
    const migrated = mesh.actor(InCents, 'ada')
    await mesh.crash(mesh.hostOf(migrated))
    expect(await migrated.coins()).toBe(200)
  })
})
