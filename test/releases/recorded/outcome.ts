// What the present code has to make of a recording: all data is there, and each piece of open work finishes exactly once.

import { isDeepStrictEqual } from 'node:util'
import { expect } from 'vitest'
import type { DeadLetter } from '../../../node/api/dead-letters.ts'
import { STEPS } from './app.ts'
import type { PeerProcess } from './peer-process.ts'
import {
  CHANGES,
  eventually,
  LARGE_VALUES,
  type Recording,
  SENT,
  SMALL_VALUE,
  TENANTS,
  USERS,
} from './recording.ts'

const ALL_STEPS = Array.from({ length: STEPS }, (_, n) => n)

export const valueIn = async (peer: PeerProcess, actor: string): Promise<unknown> =>
  (await peer.call<{ value: unknown }>(actor, 'get')).value

export async function expectData(peer: PeerProcess, { peerIds, origin }: Recording): Promise<void> {
  expect(await valueIn(peer, 'Box/past')).toBe('later')
  expect(await valueIn(peer, 'Box/small')).toEqual(SMALL_VALUE)
  for (const [n, value] of LARGE_VALUES.entries())
    expect(isDeepStrictEqual(await valueIn(peer, `Box/large-${n}`), value), `large value ${n}`).toBe(true)
  expect(await peer.call('Log/changes', 'all')).toEqual(CHANGES)
  for (const name of [
    ...peerIds.map((id) => `Agent/${id}`),
    'Loner/a',
    'Loner/b',
    ...(origin.meshVersion >= 2 ? TENANTS : []),
  ])
    expect(await valueIn(peer, name)).toBe(name)
  expect(await peer.node('kv.get', 'flag')).toMatchObject({ value: SMALL_VALUE })
  expect(await peer.node('hasActor', 'User', 'deleted')).toBe(false)

  expect(await peer.ask('namesInIndex', 'team')).toEqual(USERS)
  await expect(peer.call('User/new', 'set', [`${USERS[0]}@old`, 'red'])).rejects.toMatchObject({
    code: 'TAKEN',
  })

  expect(await peer.call('Log/keyed', 'add', ['once'], { idempotencyKey: 'once' })).toBe(1)
  expect(await peer.call('Log/keyed', 'all')).toEqual(['once'])
  expect(await peer.call('Account/ada', 'pay', ['bob', 30], { idempotencyKey: 'rent' })).toBe(-30)
  expect(await peer.call('Account/bob', 'balance')).toBe(30)
}

export async function expectWorkFinishes(peer: PeerProcess, recording: Recording): Promise<void> {
  const ticks = async (): Promise<number> => (await peer.call<{ ticks: number }>('Order/ticks', 'view')).ticks
  const runs = async (): Promise<number> => (await peer.call<{ runs: number }>('Box/job', 'get')).runs
  const [ticksBefore, runsBefore] = [await ticks(), await runs()]
  const letters = await peer.node<readonly DeadLetter[]>('admin.deadLetters.list')
  expect(letters).toMatchObject([{ kind: 'send', type: 'Mailer', method: 'mail', args: ['ada'] }])
  await peer.node('admin.deadLetters.retry', [letters[0]!.id])
  if (recording.origin.meshVersion >= 2) await peer.ask('retry', 'failed')
  for (const name of ['waits', 'sleeps']) await peer.call(`Order/${name}`, 'approve')
  expect(await peer.call('Trainer/keyed', 'train', [], { idempotencyKey: 'run' })).toEqual(ALL_STEPS)
  await eventually(async () => {
    await expectWorkDoneOnce(peer, recording)
    expect(await ticks()).toBeGreaterThan(ticksBefore)
    expect(await runs()).toBeGreaterThan(runsBefore)
  })
}

export async function expectWorkDoneOnce(
  peer: PeerProcess,
  { release, renewAt, origin }: Recording,
): Promise<void> {
  expect(await peer.call('Order/alarms', 'view')).toMatchObject({
    done: ['alarm'],
    alarms: [['renew', renewAt]],
  })
  for (const name of ['waits', 'sleeps'])
    expect(await peer.call(`Order/${name}`, 'view')).toMatchObject({
      done: ['charge', 'ship'],
      receipt: `charged by ${release}`,
    })
  expect(await peer.call('Log/sent', 'all')).toEqual(SENT)
  expect(await peer.call('Mailer/main', 'all')).toEqual(['ada'])
  for (const name of ['sent', 'keyed']) expect(await peer.call(`Trainer/${name}`, 'steps')).toEqual(ALL_STEPS)
  expect([await peer.call('Account/cleo', 'balance'), await peer.call('Account/dan', 'balance')]).toEqual([
    -5, 5,
  ])
  expect(await peer.node('admin.deadLetters.list')).toEqual([])
  expect(await peer.node('admin.workflows.list')).toMatchObject({ workflows: [] })
  if (origin.meshVersion < 2) return
  expect(await peer.ask('resultsOf', 'failed')).toEqual([1, 4, 9])
  expect(await peer.ask('resultsOf', 'running')).toEqual([16, 25])
  expect(await peer.call('Buyer/payOnce', 'all')).toEqual([`charged by ${release}`])
  expect(await peer.call('Buyer/goOn', 'all')).toEqual([`begun by ${release}`, 'ended'])
  expect(await peer.call('Buyer/target', 'all')).toEqual(['ended'])
}
