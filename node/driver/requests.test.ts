import { expect, test } from 'vitest'
import { anything, count, text } from '../../checkpoint/shapes.ts'
import { bootId, peerId } from '../../mesh/ids.ts'
import { runtimeMesh } from '../../testnet/in-process/test-support/runtime-mesh.ts'
import type { Clock, ServiceFrame } from '../ports/ports.ts'
import { requestType, type ServiceListener, SilentPeer } from './mesh-handle.ts'
import { PeerRequests } from './requests.ts'

const LENGTH = requestType('length', text(), count)
const UNCHECKED = requestType('length', anything, anything)
const [a, b] = [peerId('a'), peerId('b')]

/** Two connected peers, whose timers run only when the test says so. */
function twoPeers() {
  const timers = new Set<() => void>()
  const clock: Clock = {
    now: () => 0,
    wall: () => 0,
    setTimer: (_ms, run) => {
      timers.add(run)
      return { cancel: () => timers.delete(run) }
    },
  }
  const listeners = new Map<string, ServiceListener>()
  const sent: ServiceFrame[] = []
  const [asker, other] = [a, b].map((self) => {
    const boot = bootId(self, '0'.repeat(32))
    const sendService = (to: string, frame: ServiceFrame): boolean => {
      sent.push(frame)
      listeners.get(`${to} ${frame.service}`)?.(self, boot, frame.body)
      return to === a || to === b
    }
    const onService = (service: string, listener: ServiceListener) =>
      void listeners.set(`${self} ${service}`, listener)
    return new PeerRequests(
      { self, boot, sendService, onService, roleOf: () => 'host', lagMs: () => 0 },
      clock,
    )
  })
  return { asker: asker!, other: other!, timers, listeners, sent }
}

test.each([a, b])('peer %s answers, or says why it does not, and no timer stays', async (peer) => {
  const { asker, other, timers } = twoPeers()
  const asked = peer === a ? asker : other
  await expect(asker.ask(peer, LENGTH, 'abc', 1)).rejects.toThrow('does not know the request')
  asked.answer(LENGTH, (word) => word.length)
  expect(await asker.ask(peer, LENGTH, 'abc', 1)).toBe(3)
  await expect(asker.ask(peer, UNCHECKED, ['a'], 1)).rejects.toThrow('has to be a string')
  asked.answer(LENGTH, () => Promise.reject(new Error('is busy')))
  await expect(asker.ask(peer, LENGTH, 'abc', 1)).rejects.toThrow('is busy')
  asked.answer(UNCHECKED, () => 'three')
  await expect(asker.ask(peer, LENGTH, 'abc', 1)).rejects.toThrow('does not understand')
  expect(timers.size).toBe(0)
})

test('a peer is silent if it is not connected, if its time is up, and if the asker stops', async () => {
  const { asker, other, timers } = twoPeers()
  other.answer(LENGTH, () => new Promise<number>(() => {}))
  await expect(asker.ask(peerId('c'), LENGTH, '', 1)).rejects.toEqual(new SilentPeer(false))
  const late = asker.ask(b, LENGTH, '', 1)
  for (const run of timers) run()
  await expect(late).rejects.toEqual(new SilentPeer(true))
  const open = asker.ask(b, LENGTH, '', 1)
  asker.stop()
  await expect(open).rejects.toThrow(SilentPeer)
  expect(timers.size).toBe(0)
})

test('only the peer that was asked can answer, and malformed frames are dropped', async () => {
  const { asker, other, listeners, sent } = twoPeers()
  other.answer(LENGTH, () => new Promise<number>(() => {}))
  const answer = asker.ask(b, LENGTH, '', 1)
  const { id } = sent[0]!.body as { id: string }
  const boot = bootId(b, '0')
  for (const listener of listeners.values())
    for (const body of [null, 7, { id, why: 7 }]) listener(b, boot, body)
  listeners.get('a tell')!(peerId('c'), boot, { id, answer: 1 })
  listeners.get('a tell')!(b, boot, { id, answer: 2 })
  expect(await answer).toBe(2)
  expect(sent).toHaveLength(1)
})

test('[lost-link-ends-requests] nobody waits for the answer of a peer that has ended, and other requests go on', async () => {
  const mesh = runtimeMesh()
  const { peer: asker } = await mesh.add('a', [])
  const outcomes = new Map<string, unknown>()
  for (const name of ['b', 'c'])
    (await mesh.add(name, [])).peer.answer(LENGTH, () => new Promise<number>(() => {}))
  for (const name of ['b', 'c'])
    asker.ask(peerId(name), LENGTH, '', 3000).catch((error) => outcomes.set(name, error))
  await mesh.clock.run(100)
  mesh.crash('b')
  await mesh.clock.run(100)
  expect([...outcomes]).toEqual([['b', new SilentPeer(false)]])
})
