import { expect, test, vi } from 'vitest'
import { logKey } from '../ids.ts'
import { Bench, peer, pointerOf } from '../test-support/role.ts'
import { snapshotBlocks } from './blocks.ts'
import { Follower } from './follower.ts'
import { emptyRegistry, encodeRegistry } from './state.ts'

test('[follow-only-pointer] applyForeignRecords: blocks of the term before are no part of this one', () => {
  const { env } = new Bench('z', ['a'])
  const follower = new Follower(env)
  const before = pointerOf('a', ['a'])
  const records = (log: string) => ({
    kind: 'records' as const,
    log: logKey(log),
    from: 0,
    blocks: snapshotBlocks(emptyRegistry(logKey('log-0')), env.codec),
    commit: 1,
  })
  follower.moveTo({ ...before, term: 4, key: logKey('log-4') })
  follower.records(peer('a'), records('log-3'))
  expect(follower.applied).toBe(0)
  follower.records(peer('a'), records('log-4'))
  expect(follower.applied).toBe(1)
})

test('a block stays in memory without the frame that brought it', () => {
  const { env } = new Bench('z', ['a'])
  const follower = new Follower(env)
  const [snapshot] = snapshotBlocks(emptyRegistry(logKey('log-0')), env.codec)
  const frame = new Uint8Array(64 * 1024)
  frame.set(snapshot!)
  follower.moveTo(pointerOf('a', ['a']))
  follower.apply(frame.subarray(0, snapshot!.length))
  expect(follower.blocks[0]?.buffer.byteLength).toBe(snapshot!.length)
})

test('[one-follow-request] who catches up asks once at a time, however much is pushed to it and comes twice meanwhile', () => {
  const bench = new Bench('z', ['a'])
  const { env } = bench
  const follower = new Follower(env)
  const pointer = pointerOf('a', ['a'])
  const [snapshot] = snapshotBlocks(emptyRegistry(logKey('log-0')), env.codec)
  const commands = (): Uint8Array => env.codec.encode({ kind: 'commands', commands: [] })
  const records = (from: number, blocks: Uint8Array[], commit: number): void =>
    void follower.records(peer('a'), { kind: 'records', log: pointer.key, from, blocks, commit })
  const asked = (): number[] => {
    bench.settle()
    return bench.take('follow').map(({ from }) => from)
  }
  env.now = 10_000
  follower.moveTo(pointer)
  records(8, [commands()], 9)
  expect(asked()).toEqual([0])
  records(9, [commands()], 10)
  expect(asked()).toEqual([])
  records(0, [snapshot!, commands()], 10)
  records(0, [snapshot!, commands()], 10)
  expect(asked()).toEqual([2])
  env.now += env.settings.resendMs
  records(10, [commands()], 11)
  expect(asked()).toEqual([2])
})

test('without a link to the head, it mostly asks its relay, and sometimes the others', () => {
  const { env } = new Bench('z', ['b', 'c', 'd', 'e', 'f'])
  vi.spyOn(env.relays, 'answering').mockImplementation((of) => (of === peer('a') ? peer('d') : undefined))
  const send = vi.spyOn(env, 'send')
  const follower = new Follower(env)
  follower.moveTo(pointerOf('a', ['a']))
  for (const draw of [0, 0.3, 0.6, 0.9]) {
    vi.spyOn(env.random, 'number').mockReturnValue(draw)
    env.now += env.settings.resendMs
    follower.tick()
  }
  expect(send.mock.calls.map(([to]) => to)).toEqual(['d', 'd', 'd', 'f'].map(peer))
})

test('who was cut off learns what was decided meanwhile from the first peer that it meets', () => {
  const bench = new Bench('z', ['a', 'b'])
  const { env } = bench
  const follower = new Follower(env)
  const asked = () => {
    bench.settle()
    return bench.take('follow').length
  }
  follower.moveTo(pointerOf('a', ['a']))
  follower.reconnected(peer('b'))
  expect(asked()).toBe(0)
  env.now += env.settings.headTimeoutMs
  follower.reconnected(peer('b'))
  expect(asked()).toBe(1)
})

test('[round-proves-head] what others tell the head of its own rounds is no news', () => {
  const { env } = new Bench('a', ['a'])
  const follower = new Follower(env)
  const pointer = pointerOf('a', ['a'])
  const heard = (round: number): void =>
    void follower.records(peer('b'), {
      kind: 'records',
      log: pointer.key,
      from: 0,
      blocks: [],
      commit: 0,
      round,
    })
  follower.moveTo(pointer)
  follower.confirmed(7)
  env.now += env.settings.headTimeoutMs
  heard(7)
  expect(follower.hearsHead).toBe(false)
  heard(8)
  expect(follower.hearsHead).toBe(true)
})

test('a peer that was cut off asks the first peer that it meets for the new term, too', () => {
  const bench = new Bench('z', ['a', 'b'])
  const follower = new Follower(bench.env)
  const before = pointerOf('z', ['z'])
  follower.moveTo(before)
  bench.env.now += bench.env.settings.headTimeoutMs
  follower.reconnected(peer('b'))
  follower.moveTo({ ...pointerOf('a', ['a']), term: before.term + 1, key: logKey('next') })
  bench.settle()
  expect(bench.sent.at(-1)).toMatchObject({ to: 'b', message: { kind: 'follow', log: 'next' } })
})

/** A follower of a log whose blocks after the snapshot each list one ended sender. */
function following(applied: number) {
  const { env } = new Bench('z', ['a'])
  const pointer = pointerOf('a', ['a'])
  const endings = [1, 2, 3].map((n) => {
    const command = { kind: 'ended', senders: [`T/${n}`] }
    return env.codec.encode({ kind: 'commands', commands: [{ boot: env.boot, n, lowWaterMark: 1, command }] })
  })
  const blocks = [...snapshotBlocks(emptyRegistry(logKey('log-0')), env.codec), ...endings]
  const follower = new Follower(env)
  follower.moveTo(pointer)
  for (const block of blocks.slice(0, applied)) follower.apply(block)
  const whole = (length: number) => new Follower(env).replay(pointer.key, blocks.slice(0, length))!
  return { env, follower, pointer, blocks, whole }
}

test('a replay applies only the blocks that the follower lacks, and leaves its table as it is', () => {
  const { follower, pointer, blocks, whole } = following(2)
  const table = follower.replay(pointer.key, blocks.with(1, new Uint8Array()))!
  expect(encodeRegistry(table)).toEqual(encodeRegistry(whole(4)))
  expect(follower.state).toEqual({ ...whole(2) })
})

test("a replay does not use the follower's table for another log, a shorter one, or before the log's snapshot", () => {
  const { env, follower, pointer, blocks } = following(3)
  const senders = (log: string, some: readonly Uint8Array[]) => [
    ...follower.replay(logKey(log), some)!.endedSenders.digests,
  ]
  const other = [blocks[0]!, blocks[3]!, blocks[3]!]
  expect(senders('next', other)).toEqual(['T/3'])
  expect(senders(pointer.key, blocks.slice(0, 2))).toEqual(['T/1'])
  follower.moveTo({ ...pointer, term: pointer.term + 1, key: logKey('next') })
  follower.apply(env.codec.encode({ kind: 'snapshot', part: 0, parts: 2, data: other[0] }))
  expect(senders('next', other)).toEqual(['T/3'])
})
