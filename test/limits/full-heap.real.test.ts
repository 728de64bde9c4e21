// [full-heap-admits-nothing-large], through each interface, in a peer whose app has filled most of the heap.

import { afterAll, beforeAll, expect, test } from 'vitest'
import { type CappedPeer, overHttp, startPeer } from './interfaces.ts'

let peer: CappedPeer
beforeAll(async () => {
  peer = await startPeer()
})
afterAll(() => peer.close())

const post = (method: string, ...args: string[]) =>
  overHttp(peer.url, { type: 'Probe', name: 'a', method, args })
const keep = (mib: number) => peer.mesh('call', 'Probe/a', 'keepInApp', `${mib}`)
const manyObjects = `[${Array(300_000).fill('{}')}]`

test('large requests, results and watches are refused while the heap is full, and small ones pass', async () => {
  expect(await keep(240)).toMatchObject({ code: 0 })
  expect(await post('take', manyObjects)).toMatchObject({ code: 'UNAVAILABLE', status: 503, executed: 'no' })
  expect(await post('rows', '300000')).toMatchObject({ code: 'OVERLOADED', executed: 'unknown' })
  for (const flags of [[], ['--watch']]) {
    const { err } = await peer.mesh('call', '--json', ...flags, 'Probe/a', 'rows', '300000')
    expect(JSON.parse(err).error).toMatchObject({
      code: 'OVERLOADED',
      message: expect.stringMatching(/memory/),
    })
  }
  expect(await post('rows', '1000')).toMatchObject({ status: 200 })

  await keep(0)
  await expect.poll(async () => (await post('rows', '200000')).status).toBe(200)
})
