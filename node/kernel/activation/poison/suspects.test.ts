import { expect, test } from 'vitest'
import { type ActorKey, actorKey } from '../../../../mesh/ids.ts'
import { TestClock } from '../../../../testnet/in-process/test-support/clocks.ts'
import type { CallFrame } from '../../messages/frames.ts'
import { COMPUTES } from '../../type/reserved.ts'
import type { SharedLosses } from './poison-checks.ts'
import { Solitude } from './suspects.ts'

const KEY = actorKey('Parser', 'a')

/** Reads in one worker after another. Those whose names begin with `blamed` were blamed once. */
function worker(type: object = {}) {
  const clock = new TestClock()
  const shared = new Map<string, SharedLosses | undefined>()
  const poisonChecks = {
    lostWith: (_: unknown, work: () => { method: string }) => Number(work().method.startsWith('blamed')),
    isHeldBack: (_: unknown, { method }: { method: string }) => method.endsWith('quarantined'),
    sharedLosses: (_: unknown, work: () => { method: string }) => shared.get(work().method),
    setSharedLosses: (_: unknown, { method }: { method: string }, losses?: SharedLosses) =>
      shared.set(method, losses),
  }
  const actor = { entry: { key: KEY }, info: { type }, services: { clock, poisonChecks } }
  const running = new Map<string, (isLost: boolean) => void>()
  const blamed: string[] = []
  const solitude = new Solitude(
    actor as never,
    () => running.size,
    () => false,
  )
  const read = (method: string, chain: readonly ActorKey[] = []): void => {
    const frame = { method, args: new Uint8Array(), chain } as CallFrame
    const call = { frame, endPoisonCheck: (isLost?: boolean) => void (isLost && blamed.push(method)) }
    void solitude.runSuspect(call, async () => {
      for (let held = solitude.admit(call); held; held = solitude.admit(call)) await held
      call.endPoisonCheck(await new Promise<boolean>((end) => running.set(method, end)))
    })
  }
  const end = async (methods: readonly string[], isLost = false): Promise<void> => {
    for (const method of methods) {
      running.get(method)?.(isLost)
      running.delete(method)
    }
    solitude.look()
    await clock.run(0)
  }
  const runningAfter = async (ms: number): Promise<string[]> => {
    await clock.run(0)
    await clock.run(ms)
    return [...running.keys()]
  }
  return { read, end, runningAfter, blamed, crash: () => end([...running.keys()], true) }
}

test('[blamed-call-runs-alone] a blamed read waits for earlier calls, and only its own calls pass it', async () => {
  const { read, end, runningAfter, crash, blamed } = worker()
  for (const method of ['early', 'blamed', 'late']) read(method)
  expect(await runningAfter(1000)).toEqual(['early'])
  await end(['early'])
  expect(await runningAfter(1000)).toEqual(['blamed'])
  read('nested', [KEY])
  expect(await runningAfter(0)).toEqual(['blamed', 'nested'])
  await end(['nested'])
  await crash()
  expect([blamed, await runningAfter(0)]).toEqual([['blamed'], ['late']])
})

test('a quarantined read holds nobody up', async () => {
  const { read, runningAfter } = worker()
  for (const method of ['early', 'blamed and quarantined', 'late']) read(method)
  expect(await runningAfter(0)).toContain('late')
})

test('[solitude-has-an-end] poison beside a read that hangs is found, and that read is not blamed', async () => {
  const { read, runningAfter, crash, blamed } = worker()
  const both = ['blamed hanging', 'blamed poison']
  for (const method of both) read(method)
  expect(await runningAfter(2000)).toEqual(both)
  await crash()
  for (const method of both) read(method)
  expect(await runningAfter(1500)).toEqual(['blamed poison'])
  await crash()
  expect(blamed).toEqual(['blamed poison'])
})

test.each([
  ['an input of a pool is never', { [COMPUTES]: true }, []],
  ['another read is in the end', {}, ['blamed']],
])('%s blamed for a shared loss', async (_, type, expected) => {
  const { read, runningAfter, crash, blamed } = worker(type)
  for (let losses = 0; losses < 3; losses++) {
    for (const method of ['hanging', 'blamed']) read(method)
    expect(await runningAfter(2000 * 4 ** losses)).toEqual(['hanging', 'blamed'])
    await crash()
  }
  expect(blamed.filter((method) => method === 'blamed')).toEqual(expected)
})
