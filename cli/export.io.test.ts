// `mesh export` against a real node. import.io.test.ts has the way back.

import { expect, onTestFinished, test } from 'vitest'
import { CLOSE } from '../node/api/close.ts'
import { Actor, type ActorClass, createNode, type Workflow } from '../node/index.ts'
import { cli, startCli, tempDir } from './test-support/run-cli.ts'

class Account extends Actor<{ cents: number }> {
  static readonly options = { methods: { give: { transaction: true } } }
  override state = { cents: 0 }
  put(cents: number): void {
    this.state.cents += cents
  }
  async give(to: string): Promise<void> {
    this.state.cents--
    await this.context.actor(Account, to).put(1)
  }
  plan(): void {
    this.schedule.after(3_600_000, this.put, 1)
    this.workflows.start('wait', this._wait)
    void this.context.actor(Account, 'closed').send.refuse()
  }
  refuse(): void {
    throw new Error('not now')
  }
  async _wait(flow: Workflow): Promise<void> {
    await flow.sleep('sleep', 3_600_000)
  }
}

interface Line {
  readonly name: string
  readonly cursor: string
  readonly state?: { readonly cents: number }
}

async function stage(type: ActorClass = Account, dataDir = tempDir()) {
  const logger = { debug() {}, info() {}, warn() {}, error() {}, fatal() {} }
  const node = await createNode({ actors: { Account: type }, control: true, logger, dataDir })
  onTestFinished(() => node[CLOSE]())
  const exported = async (...flags: string[]) => {
    const { out, ...rest } = await cli(['export', 'Account', ...flags], { env: { MESH_DATA_DIR: dataDir } })
    return {
      ...rest,
      lines: out
        .split('\n')
        .slice(0, -1)
        .map((line): Line => JSON.parse(line)),
    }
  }
  return {
    node,
    dataDir,
    exported,
    account: (name: string | number) => node.actor('Account', `${name}`) as never as Account,
  }
}

test('[export-is-one-cut]: the sum holds beside transfers, also with --after', async () => {
  const { node, account, exported } = await stage()
  const ACCOUNTS = 600
  await Promise.all(Array.from({ length: ACCOUNTS }, (_, n) => account(n).put(10)))
  let isTrading = true
  const traders = Array.from({ length: 8 }, async (_, first) => {
    for (let n = first; isTrading; n = (n + 8) % (ACCOUNTS / 2)) await account(n).give(`${ACCOUNTS - 1 - n}`)
  })
  const cents = new Map<string, number>()
  let after: string[] = []
  try {
    for (let round = 0; round < 5; round++) {
      const { code, lines } = await exported(...after)
      for (const { name, state } of lines) cents.set(name, state!.cents)
      expect([code, cents.size, cents.values().reduce((a, b) => a + b)]).toEqual([0, ACCOUNTS, 10 * ACCOUNTS])
      if (round > 1 && lines.length > 0) after = ['--after', lines.at(-1)!.cursor]
    }
  } finally {
    isTrading = false
    await Promise.all(traders)
  }

  const { lines: all } = await exported()
  const { cursor } = all.at(-1)!
  expect((await exported('--after', cursor)).lines).toEqual([])
  expect((await exported('--after', all[0]!.cursor)).lines.length).toBe(ACCOUNTS) // [export-cursor-comes-last]
  await account(1).put(1)
  await node.deleteActor('Account', '2')
  expect((await exported('--after', cursor)).lines).toMatchObject([
    { name: '1' },
    { name: '2', deleted: true },
  ])
  const followed: string[] = []
  for await (const { name } of node.changes('Account', { after: cursor, follow: false })) followed.push(name)
  expect(followed).toEqual(['1', '2'])
})

test('an export counts the work that it leaves behind', async () => {
  const { account, exported } = await stage()
  await account('bob').put(1)
  expect(await exported()).toMatchObject({ code: 0, err: '' })
  await account('ada').plan()
  const { code, err } = await exported()
  expect([code, err.replace(/\s+/g, ' ')]).toEqual([
    0,
    expect.stringContaining('leaves behind 1 alarm, 1 send, 1 workflow.'),
  ])
  expect(await exported('--after', 'nonsense')).toMatchObject({ code: 2, lines: [] })
})

test('an export that Ctrl-C ends says that it is not whole', async () => {
  const { account, dataDir } = await stage()
  await account('ada').put(1)
  const flushed = Promise.withResolvers<void>()
  const run = startCli(['export', 'Account', '--json', '--data-dir', dataDir], { flushed: flushed.promise })
  await expect.poll(run.signal, { interval: 1 }).toBe(true)
  flushed.resolve()
  expect(await run.exit).toBe(130)
  expect(JSON.parse(run.err()).error.code).toBe('INTERRUPTED')
})

test('an export has the present version of each state that can be migrated, and fails if one cannot', async () => {
  const first = await stage()
  await first.account('ada').put(1)
  await first.node.admin.actors.import('Account', { name: 'abe', version: 0, state: { cents: 2 }, args: [2] })
  await first.account('bob').put(-1)
  await first.node[CLOSE]()
  class Next extends Account {
    static readonly version = 1
    static migrate({ cents }: Account['state'], _from: number, args: unknown[]) {
      if (cents < 0) throw new Error('no debts')
      if (args.length > 0) args[0] = 100 * cents
      return { cents: 100 * cents }
    }
  }
  const { exported } = await stage(Next, first.dataDir)
  expect(await exported()).toMatchObject({ code: 1, err: expect.stringContaining('Account/bob') })
  const { code, lines } = await exported('--allow-partial')
  expect(code).toBe(0)
  expect(lines).toMatchObject([
    { name: 'abe', version: 1, state: { cents: 200 }, args: [200] },
    { name: 'ada', version: 1, state: { cents: 100 } },
    { name: 'bob', version: 0, state: { cents: -1 } },
  ])
})

test('--follow says how to go on after its node has stopped, and that leaves no gap', async () => {
  const first = await stage()
  await first.account('ada').put(1)
  const run = startCli(['export', 'Account', '--follow', '--data-dir', first.dataDir])
  await expect.poll(run.out).toContain('ada')
  await first.node[CLOSE]()
  expect(await run.exit).toBe(10)
  const [, cursor] = /give --after '?([^'\s]+)/.exec(run.err())!
  const next = await stage(Account, first.dataDir)
  await next.account('bob').put(2)
  expect((await next.exported('--after', cursor!)).lines).toMatchObject([{ name: 'bob' }])
})
