import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { type PeerId, peerId } from '../../../mesh/ids.ts'
import { parseAddress } from './addresses.ts'
import { TransportError, type TransportErrorCode } from './errors.ts'
import type { DialOutcome } from './links/meeting.ts'
import { Seeds, type SeedsInit } from './seeds.ts'

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] }))
afterEach(() => {
  for (const seeds of running.splice(0)) seeds.stop()
  vi.useRealTimers()
})

const running: Seeds[] = []
const peer = peerId('12D3KooWA')
const failed = (code: TransportErrorCode): DialOutcome => ({
  kind: 'failed',
  error: new TransportError(code, `told ${code}`),
  late: false,
})

/** `answer` is called for each dial. If it returns undefined, the dial hangs. */
function seek(
  addresses: readonly string[],
  answer: (address: string) => DialOutcome | undefined,
  isRedialled = () => false,
  itself: Pick<SeedsInit, 'own' | 'onListed'> = { own: () => [] },
) {
  const dials: string[] = []
  const linked = new Set<PeerId>()
  const seeds = new Seeds({
    addresses: addresses.map(parseAddress),
    isConnected: (each) => linked.has(each),
    isWhole: () => linked.size > 0,
    isRedialled,
    ...itself,
    dial: async (target) => {
      dials.push(target.toString())
      const outcome = answer(target.toString())
      if (outcome?.kind === 'linked') linked.add(outcome.peer)
      return outcome ?? (await new Promise(() => {}))
    },
  })
  running.push(seeds)
  return { seeds, dials, linked }
}

it('[dial-seeds-while-missing] an address is dialled for ever while somebody is missing, and not while nobody is', async () => {
  let isUp = false
  const { seeds, dials, linked } = seek(['10.0.0.1:1'], () =>
    isUp ? { kind: 'linked', peer } : failed('UNREACHABLE'),
  )
  await vi.advanceTimersByTimeAsync(24 * 3600_000)
  const before = dials.length
  await vi.advanceTimersByTimeAsync(60_000)
  expect(dials.length).toBeGreaterThan(before + 5)
  isUp = true
  await vi.advanceTimersByTimeAsync(10_000)
  expect(await seeds.met).toBe(peer)
  const met = dials.length
  await vi.advanceTimersByTimeAsync(3600_000)
  expect(dials.length).toBe(met)
  linked.clear()
  seeds.hurry()
  await vi.advanceTimersByTimeAsync(0)
  expect(dials.length).toBe(met + 1)
})

it('[skip-linked-seeds] an address that hangs delays no other', async () => {
  const { dials } = seek(['10.0.0.1:1', '10.0.0.2:1'], (address) =>
    address.includes('10.0.0.1') ? undefined : failed('UNREACHABLE'),
  )
  await vi.advanceTimersByTimeAsync(60_000)
  expect(dials.filter((address) => address.includes('10.0.0.1'))).toHaveLength(1)
  expect(dials.length).toBeGreaterThan(50)
})

it('a refusal counts only if no other peer accepts this one, and the address is dialled again', async () => {
  const { seeds, dials } = seek(['10.0.0.1:1', '10.0.0.2:1'], (address) =>
    failed(address.includes('10.0.0.1') ? 'WRONG_SECRET' : 'UNREACHABLE'),
  )
  await vi.advanceTimersByTimeAsync(0)
  await expect(seeds.met).rejects.toMatchObject({ code: 'WRONG_SECRET' })
  const before = dials.length
  await vi.advanceTimersByTimeAsync(60_000)
  expect(dials.length).toBeGreaterThan(before)
})

it('[leave-members-to-redial] after the first contact, an address is not dialled while the redialer does that', async () => {
  let isRedialled = true
  const { seeds, dials, linked } = seek(
    ['10.0.0.1:1'],
    () => ({ kind: 'linked', peer }),
    () => isRedialled,
  )
  await vi.advanceTimersByTimeAsync(0)
  expect(await seeds.met).toBe(peer)
  linked.clear()
  await vi.advanceTimersByTimeAsync(60_000)
  expect(dials).toHaveLength(1)
  isRedialled = false
  await vi.advanceTimersByTimeAsync(2000)
  expect(dials).toHaveLength(2)
})

it.each([
  ['is its own, although a router keeps it from answering', false, 1],
  ['is not its own once another peer has answered there', true, 0],
])('[replicas-are-declared] an address that this peer announces %s', async (_, isTaken, times) => {
  const onListed = vi.fn()
  const answers: DialOutcome[] = isTaken ? [{ kind: 'linked', peer }] : []
  const own = () => [parseAddress('10.0.0.1:1')]
  const { linked } = seek(['10.0.0.1:1'], () => answers.pop() ?? failed('UNREACHABLE'), undefined, {
    own,
    onListed,
  })
  await vi.advanceTimersByTimeAsync(1000)
  linked.clear()
  await vi.advanceTimersByTimeAsync(60_000)
  expect(onListed).toHaveBeenCalledTimes(times)
})

it('[replicas-are-declared] a peer goes on looking for itself when nobody is missing', async () => {
  const onListed = vi.fn()
  const own: string[] = []
  const answer = (address: string): DialOutcome =>
    address.includes('10.0.0.1') ? { kind: 'linked', peer } : failed('UNREACHABLE')
  seek(['10.0.0.1:1', '10.0.0.2:1'], answer, undefined, { own: () => own.map(parseAddress), onListed })
  await vi.advanceTimersByTimeAsync(60_000)
  expect(onListed).not.toHaveBeenCalled()
  own.push('10.0.0.2:1')
  await vi.advanceTimersByTimeAsync(60_000)
  expect(onListed).toHaveBeenCalledOnce()
})
