// The measurements of the stacks, on an app in memory behind a real web server.

import { expect, onTestFinished, test } from 'vitest'
import { type Account, type App, checksum, client, newAccount, PAGE, serve } from './app.ts'
import { REQUESTS, type RequestName, runPhases, type Turn } from './phases.ts'
import { costTable, rateTable } from './report.ts'
import type { Stack } from './stacks.ts'

function inMemory(): App {
  const accounts = new Map<number, Account>()
  const change = (id: number, to: (account: Account) => Partial<Account>) =>
    accounts.set(id, { ...accounts.get(id)!, ...to(accounts.get(id)!) })
  const page = async (team: number) =>
    [...accounts.values()]
      .filter((account) => account.team === team)
      .sort((a, b) => b.at - a.at)
      .slice(0, PAGE)
  const transfer = async (from: number, to: number) => {
    change(from, ({ balance }) => ({ balance: balance - 1 }))
    change(to, ({ balance }) => ({ balance: balance + 1 }))
  }
  return {
    signUp: async (id, team, at) => void accounts.set(id, newAccount(id, team, at)),
    read: async (id) => accounts.get(id)!,
    visit: async (id, at) => void change(id, (old) => ({ at: Math.max(old.at, at) })),
    names: async (team) => (await page(team)).map(({ id }) => id),
    accounts: page,
    page,
    pay: transfer,
    transfer,
    readAll: async () => checksum(accounts.values()),
  }
}

async function stackWith(mistake: Partial<App>): Promise<Stack> {
  const { server, port } = await serve({ ...inMemory(), ...mistake })
  onTestFinished(() => server.close().closeAllConnections())
  return { app: client([port]), processes: () => [], counts: async () => [] }
}

const PLAN = { size: 100, seconds: 0.04, rounds: 1 }

async function phasesOf(mistake: Partial<App>, names: readonly RequestName[]): Promise<readonly Turn[]> {
  const stacks = new Map([['mesh', await stackWith(mistake)]])
  const turns: Turn[] = []
  for await (const [, turn] of runPhases(stacks, PLAN, names)) turns.push(turn)
  return turns
}

test('stacks take turns in each phase, and each gets all accounts', async () => {
  const stacks = new Map([
    ['a', await stackWith({})],
    ['b', await stackWith({})],
  ])
  const turns: unknown[] = []
  for await (const turn of runPhases(stacks, { ...PLAN, rounds: 3 }, ['all'])) turns.push(turn)
  expect(turns).toMatchObject(
    ['sign-up', 'all'].flatMap((name) => [...'abbaab'].map((stack) => [stack, { name, wrong: 0 }])),
  )
})

test('a right app passes every phase, and a ratio needs PostgreSQL', async () => {
  const names = Object.keys(REQUESTS) as RequestName[]
  const phases = await phasesOf({}, names)
  expect(phases).toMatchObject(names.map((name) => ({ name, wrong: 0, failures: [] })))
  const at = (perSecond: number) => [{ ...phases[0]!, perSecond }]
  const mesh = ['mesh', at(300)] as const
  expect(rateTable(new Map([mesh, ['postgres', at(400)]]))).toMatch(/300 +\| 400 +\| 0.75 +\| ≥ 0.7/)
  expect(rateTable(new Map([mesh]))).not.toContain('÷')
})

test.each([
  ['visit', ['change', 'names']],
  ['visit', ['change', 'page']],
  ['transfer', ['transaction', 'all']],
] as const)('a lost %s gives wrong answers in %s', async (method, names) => {
  const phases = await phasesOf({ [method]: async () => {} }, names)
  expect(phases.at(-1)!.wrong).toBeGreaterThan(0)
})

test('a request that fails is shown with its code, and does not count as done', async () => {
  const pay = () => Promise.reject(Object.assign(new Error('in a circle'), { code: 'DEADLOCK' }))
  const phases = await phasesOf({ pay }, ['nested', 'all'])
  expect(phases.slice(1)).toMatchObject([{ perSecond: 0 }, { wrong: 0 }])
  expect(costTable('mesh', phases)).toMatch(/\d+ DEADLOCK/)
})
