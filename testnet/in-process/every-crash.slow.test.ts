import { expect, test } from 'vitest'
import { Actor, type CallOptions, type Workflow } from '../../node/index.ts'
import { everyCrash, type Scenario, type TestMesh } from './index.ts'

let charges: string[] = []

class Till extends Actor<{ sales: number }> {
  override state = { sales: 0 }
  open(): void {
    this.state.sales = 1
  }
  sell(): number {
    charges.push(this.context.callId)
    return ++this.state.sales
  }
}

const selling =
  (count: () => number): Scenario =>
  async (mesh) => {
    charges = []
    const till = mesh.actor(Till, 'a')
    await till.open()
    expect([await till.sell(), count()]).toEqual([2, 1])
  }

test.each([1, 3])(
  'each record gets its crashes, deployments and a passivation, in a mesh of %d',
  async (peers) => {
    const restarts: unknown[] = []
    const crashes = await everyCrash({ actors: { Till }, peers }, async (mesh, crash) => {
      await selling(() => new Set(charges).size)(mesh, crash)
      restarts.push(mesh.node.admin.actors.status(Till, 'a')?.restarts)
    })
    expect(restarts.slice(0, 5)).toEqual([0, 1, 1, 1, 1])
    expect(crashes).toHaveLength(14)
    expect(crashes.slice(1, 3)).toEqual([
      'the host of Till/a crashed after record 1 (open)',
      'the host of Till/a crashed before record 2 (sell)',
    ])
  },
)

test('a failure names its crash, which can be run alone', async () => {
  const scenario = selling(() => charges.length)
  const named = "crashed before record 2 (sell). To run only this crash, add only: 'before 2'"
  await expect(everyCrash({ actors: { Till } }, scenario)).rejects.toThrow(named)
  await expect(everyCrash({ actors: { Till }, only: 'before 2' }, scenario)).rejects.toThrow(named)
  expect(await everyCrash({ actors: { Till }, only: 'after 2' }, scenario)).toHaveLength(1)
})

test('a run that proves nothing is refused', async () => {
  const actors = { Till }
  await expect(everyCrash({ actors }, () => {})).rejects.toThrow('has changed no actor')
  await expect(
    everyCrash(
      { actors, only: 'after 9' },
      selling(() => 1),
    ),
  ).rejects.toThrow('too few records')
  await expect(everyCrash({ actors, only: '2' as never }, () => {})).rejects.toThrow("such as 'after 3'")
  await expect(
    everyCrash(
      { actors },
      selling(() => 0),
    ),
  ).rejects.toThrow('failed without any crash')
})

class Account extends Actor<{ cents: number }> {
  override state = { cents: 100 }
  async transfer(to: string): Promise<void> {
    this.state.cents -= 30
    await this.context.actor(Account, to).credit(30)
  }
  credit(cents: number): void {
    this.state.cents += cents
  }
  cents(): number {
    return this.state.cents
  }
}

class Order extends Actor {
  pay(): void {
    this.workflows.start('w', this._pay)
  }
  async _pay(flow: Workflow): Promise<void> {
    await flow.step('pay', () => this.context.actor(Account, 'ada').transfer('shop'))
  }
  subscribe(): void {
    this.workflows.start('w', this._bill)
  }
  async _bill(flow: Workflow): Promise<void> {
    await flow.sleep('trial', 86_400_000)
    await flow.step('bill', ({ key }) => charges.push(key))
  }
}

async function balances(mesh: TestMesh): Promise<number[]> {
  await mesh.advance('10 minutes')
  return [await mesh.actor(Account, 'ada').cents(), await mesh.actor(Account, 'shop').cents()]
}

test('a call is finished if its caller crashes with its host', { tags: 'night' }, async () => {
  const transferring = (options: CallOptions, onError?: () => void) =>
    everyCrash({ actors: { Account }, only: (crash) => crash.endsWith('with caller') }, async (mesh) => {
      await mesh.actor(Account, 'ada').with(options).transfer('shop').catch(onError)
      const [ada, shop] = await balances(mesh)
      expect(ada! + shop!).toBe(200)
    })
  await transferring({}, () => {})
  await transferring({})
  await transferring({ idempotencyKey: 'k' }, () => {})
})

test('actors are on different peers, and then on one, unless they have rules for their owners', async () => {
  const hostCounts = async (type: typeof Account) => {
    const counts: number[] = []
    await everyCrash(
      { actors: { Account: type }, only: (crash) => crash === 'after 1' },
      async (mesh, crash) => {
        const accounts = ['a', 'b', 'c'].map((name) => mesh.actor(type, name))
        for (const account of accounts) await account.credit(1)
        if (crash === undefined) counts.push(new Set(accounts.map((each) => mesh.hostOf(each))).size)
      },
    )
    return counts
  }
  class Dedicated extends Account {
    static readonly options = { resources: {} }
  }
  expect([await hostCounts(Account), await hostCounts(Dedicated)]).toEqual([[3, 1], [3]])
})

test.each([
  ['passivation 1', 'passivated'],
  ['deployment 1', 'leaving'],
  ['deployment 1 asleep', 'passivated'],
] as const)('%s ends the object as %s', async (only, reason) => {
  const reasons: string[] = []
  class Leaver extends Till {
    protected override onDeactivate(why: string): void {
      reasons.push(why)
    }
  }
  await everyCrash({ actors: { Leaver }, only }, async (mesh) => {
    await mesh.actor(Leaver, 'a').open()
    await mesh.settle()
    expect(reasons).toEqual([reason])
  })
})

test('a plain test of a trial: it is billed', async () => {
  const billing = everyCrash({ actors: { Order } }, async (mesh) => {
    charges = []
    await mesh.actor(Order, 'o').subscribe()
    await mesh.advance('2 days')
    expect(new Set(charges).size).toBe(1)
  })
  await expect(billing).resolves.toBeDefined()
})

test('a plain test of a transfer in a step: the money moves once', { tags: 'night' }, async () => {
  const paying = everyCrash({ actors: { Account, Order } }, async (mesh) => {
    await mesh.actor(Order, 'o').pay()
    expect(await balances(mesh)).toEqual([70, 130])
  })
  await expect(paying).resolves.toBeDefined()
})
