import { expect, test } from 'vitest'
import { SilentPeer } from '../../../driver/mesh-handle.ts'
import { CombinedFetch } from './combined-fetch.ts'

const block = (blockNumber: number): Uint8Array => new Uint8Array([blockNumber])

/** A peer that answers when the test says so. */
class Peer {
  readonly asked: (readonly number[])[] = []
  readonly #answers: PromiseWithResolvers<ReadonlyMap<number, Uint8Array>>[] = []

  readonly ask = (blockNumbers: readonly number[]): Promise<ReadonlyMap<number, Uint8Array>> => {
    this.asked.push(blockNumbers)
    const answer = Promise.withResolvers<ReadonlyMap<number, Uint8Array>>()
    this.#answers.push(answer)
    return answer.promise
  }
  async send(...blockNumbers: number[]): Promise<void> {
    this.#answers
      .shift()!
      .resolve(new Map(blockNumbers.map((blockNumber) => [blockNumber, block(blockNumber)])))
    await settled()
  }
  async refuse(why: Error): Promise<void> {
    this.#answers.shift()!.reject(why)
    await settled()
  }
}

const settled = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))

test('a block for many callers is requested once, and blocks requested meanwhile go into one request', async () => {
  const peer = new Peer()
  const fetch = new CombinedFetch(peer.ask, 64, settled)
  const first = [fetch.get([3]), fetch.get([5, 3])]
  await settled()
  const others = [fetch.get([5]), fetch.get([9, 2]), fetch.get([2])]
  expect(peer.asked).toEqual([[3, 5]])
  await peer.send(3, 5)
  expect(await Promise.all(first)).toEqual([[block(3)], [block(5), block(3)]])
  expect(peer.asked).toEqual([
    [3, 5],
    [9, 2],
  ])
  await peer.send(9, 2)
  expect(await Promise.all(others)).toEqual([[block(5)], [block(9), block(2)], [block(2)]])
  expect(fetch.idle).toBe(true)
})

test('blocks that did not fit into one answer are requested again', async () => {
  const peer = new Peer()
  const fetch = new CombinedFetch(peer.ask, 2, settled)
  const all = fetch.get([1, 2, 3])
  await settled()
  await peer.send(1)
  await peer.send(2, 3)
  expect(await all).toEqual([block(1), block(2), block(3)])
  expect(peer.asked).toEqual([
    [1, 2],
    [2, 3],
  ])
})

test('a failed request is rejected with the reason, and other blocks are still requested', async () => {
  const peer = new Peer()
  const fetch = new CombinedFetch(peer.ask, 1, settled)
  const results = Promise.allSettled([fetch.get([1]), fetch.get([2]), fetch.get([3])])
  await settled()
  await peer.refuse(new Error('is busy'))
  await peer.send()
  await peer.send(3)
  expect(
    (await results).map((each) => (each.status === 'fulfilled' ? each.value : String(each.reason))),
  ).toEqual(['Error: is busy', 'Error: sent nothing of what it was asked for', [block(3)]])
})

test('a peer that does not answer keeps those who would ask it next waiting no longer', async () => {
  const peer = new Peer()
  const fetch = new CombinedFetch(peer.ask, 64, settled)
  const first = fetch.get([1])
  await settled()
  const results = Promise.allSettled([first, fetch.get([2])])
  const silence = new SilentPeer(true)
  await peer.refuse(silence)
  expect(peer.asked).toEqual([[1]])
  expect(await results).toEqual([
    { status: 'rejected', reason: silence },
    { status: 'rejected', reason: silence },
  ])
})
