// Reports of refused connections, the intervals of dials to wanted and discovered peers, and repeated warnings.

import { createServer } from 'node:net'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { bootId, peerId } from '../../../../mesh/ids.ts'
import type { ProbeResult } from '../../../../mesh/input.ts'
import { AddressFilter } from '../address-lists.ts'
import { Discovery } from '../discovery.ts'
import { TransportError } from '../errors.ts'
import {
  DISCOVERY_FORGET_MS,
  DISCOVERY_RETRY_MS,
  REDIAL_EAGER_CAP_MS,
  REDIAL_EAGER_MS,
  REDIAL_PATIENT_CAP_MS,
  WARNING_REPEAT_MS,
} from '../limits.ts'
import { WarningThrottle } from '../warnings.ts'
import { Losses } from './losses.ts'
import type { DialOutcome } from './meeting.ts'
import { probe } from './probe.ts'
import { pauseBefore, Redialer } from './redial.ts'

const [low, high] = [peerId('12D3KooWA'), peerId('12D3KooWB')]
const boot = bootId(high, 'f'.repeat(32))
const linked: DialOutcome = { kind: 'linked', peer: high }
const failed = (late: boolean): DialOutcome => ({
  kind: 'failed',
  error: new TransportError('UNREACHABLE', 'no answer'),
  late,
})
const target = { host: '127.0.0.1', port: 1 }

describe('losses', () => {
  const lossesAnswering = (
    ...answers: ProbeResult[]
  ): { losses: Losses; reports: string[]; asked: () => number } => {
    const reports: string[] = []
    let asked = 0
    const losses = new Losses(
      (_peer, of) => reports.push(of),
      async () => answers[Math.min(asked++, answers.length - 1)] as ProbeResult,
    )
    return { losses, reports, asked: () => asked }
  }

  it('are reported as refused once: [report-refusal-once]', async () => {
    const { losses, reports } = lossesAnswering('refused')
    await losses.begin(high, boot, [target])
    await losses.check(high)
    expect(reports).toEqual([boot])
  })

  it('of a process that is still ending are found by the second check', async () => {
    const { losses, reports, asked } = lossesAnswering('accepted', 'accepted', 'refused')
    await losses.begin(high, boot, [target])
    expect([reports, asked()]).toEqual([[boot], 3])
  })

  it('that were not refused are checked again when a redial fails', async () => {
    const { losses, reports } = lossesAnswering('unknown', 'refused')
    await losses.begin(high, boot, [target])
    expect(reports).toEqual([])
    await losses.check(high)
    expect(reports).toEqual([boot])
  })

  it('are never reported if a newer link is open, or if nobody wants the peer: [report-refusal-once]', async () => {
    const { losses, reports } = lossesAnswering('refused')
    const looking = losses.begin(high, boot, [target])
    losses.found(high)
    await looking
    await losses.check(high)
    const again = losses.begin(high, boot, [target])
    losses.keepOnly(() => false)
    await again
    expect(reports).toEqual([])
  })
})

describe('probe', () => {
  it('distinguishes refused from accepted connections, and needs all ports for a certain answer', async () => {
    const server = createServer()
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
    const open = { host: '127.0.0.1', port: (server.address() as { port: number }).port }
    const anywhere = new AddressFilter({})
    expect(await probe([open], anywhere)).toBe('accepted')
    expect(await probe([target, open], anywhere)).toBe('accepted')
    await new Promise((resolve) => server.close(resolve))
    expect(await probe([open], anywhere)).toBe('refused')
    expect(await probe([open, { host: 'no-such-host.invalid', port: 1 }], anywhere)).toBe('unknown')
    expect(await probe([], anywhere)).toBe('unknown')
  })
})

describe('redial', () => {
  beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] }))
  afterEach(() => void vi.useRealTimers())

  it('pauses grow to 0.8 s in the first ten minutes and to 5 s later', () => {
    expect([0, 1, 2, 3].map((attempt) => pauseBefore(attempt, 0))).toEqual([100, 200, 400, 800])
    expect(pauseBefore(1_000, 0)).toBe(REDIAL_EAGER_CAP_MS)
    expect(pauseBefore(1_000, REDIAL_EAGER_MS)).toBe(REDIAL_PATIENT_CAP_MS)
  })

  it('dials wanted and lost peers at once and for ever, but neither connected nor unwanted ones: [one-dial-per-peer] [dial-only-wanted]', async () => {
    let connected = false
    const dials: (readonly string[])[] = []
    const redialer = new Redialer({
      self: low,
      isConnected: () => connected,
      isDirect: () => connected,
      dial: async (_peer, addresses) => {
        dials.push(addresses)
        return failed(false)
      },
    })
    redialer.want(
      new Map([
        [high, ['a']],
        [low, ['self']],
      ]),
    )
    await vi.advanceTimersByTimeAsync(0)
    expect(dials).toEqual([['a']])
    await vi.advanceTimersByTimeAsync(10 * 60_000)
    expect(dials.length).toBeGreaterThan(60)
    redialer.want(new Map([[high, ['b']]]))
    await vi.advanceTimersByTimeAsync(0)
    expect(dials.at(-1)).toEqual(['b'])
    connected = true
    await vi.advanceTimersByTimeAsync(60_000)
    const before = dials.length
    await vi.advanceTimersByTimeAsync(60_000)
    expect(dials.length).toBe(before)
    connected = false
    redialer.lost(high)
    await vi.advanceTimersByTimeAsync(0)
    expect(dials.length).toBe(before + 1)
    redialer.stop()
    await vi.advanceTimersByTimeAsync(60_000)
    expect(dials.length).toBe(before + 1)
  })

  it('hardly pauses after a dial that waited in vain', async () => {
    const dial = vi.fn(async () => {
      await new Promise((resolve) => setTimeout(resolve, 1250))
      return failed(false)
    })
    const redialer = new Redialer({ self: low, isConnected: () => false, isDirect: () => false, dial })
    redialer.want(new Map([[high, ['a']]]))
    await vi.advanceTimersByTimeAsync(12_800)
    redialer.stop()
    expect(dial).toHaveBeenCalledTimes(10)
  })

  it('gives a slow peer more time, up to a limit, and a refusing one no more than at first', async () => {
    const outcomes = [failed(true), failed(true), failed(true), failed(true), failed(false), linked]
    const patiences: number[] = []
    const redialer = new Redialer({
      self: low,
      isConnected: () => outcomes.length === 0,
      isDirect: () => outcomes.length === 0,
      dial: async (_peer, _addresses, patience) => {
        patiences.push(patience)
        return outcomes.shift() ?? linked
      },
    })
    redialer.want(new Map([[high, ['a']]]))
    await vi.advanceTimersByTimeAsync(60_000)
    expect(patiences).toEqual([1, 2, 4, 4, 4, 1])
    redialer.stop()
  })
})

describe('discovery', () => {
  it('dials a peer when it is first found, then from time to time, and forgets a silent one', () => {
    const dials: string[] = []
    const discovery = new Discovery((peer) => dials.push(peer))
    discovery.heard(high, ['a'], 0)
    discovery.heard(high, ['a'], 1_000)
    expect(dials.length).toBe(1)
    discovery.tick(DISCOVERY_RETRY_MS)
    discovery.tick(DISCOVERY_RETRY_MS + 1_000)
    expect(dials.length).toBe(2)
    discovery.tick(DISCOVERY_FORGET_MS + 2_000)
    discovery.tick(DISCOVERY_FORGET_MS * 2)
    expect(dials.length).toBe(2)
    discovery.heard(low, ['b'], 0)
    discovery.drop(low)
    discovery.tick(DISCOVERY_RETRY_MS)
    expect(dials.length).toBe(3)
  })
})

it('warnings are not repeated within a minute, per code and peer', () => {
  const said: string[] = []
  const warnings = new WarningThrottle((code, text) => said.push(`${code} ${text}`))
  warnings.warn('DENIED', 'x', '1', 0)
  warnings.warn('DENIED', 'x', '2', 1)
  warnings.warn('DENIED', 'y', '3', 2)
  warnings.warn('STALLED', 'x', '4', 3)
  warnings.warn('DENIED', 'x', '5', WARNING_REPEAT_MS)
  expect(said).toEqual(['DENIED 1', 'DENIED 3', 'STALLED 4', 'DENIED 5'])
})
