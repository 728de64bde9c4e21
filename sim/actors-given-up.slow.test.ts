// The calls of a peer that was fenced, before and after it learns of that.

import { expect, test } from 'vitest'
import type { PeerId } from '../mesh/ids.ts'
import type { Answer } from '../node/kernel/messages/frames.ts'
import type { ActorMesh, SentFrame } from './actor-mesh.ts'
import { meshOf, watch } from './actor-stage.ts'

/** Without pings, the links would be opened again and again. */
const SIGNS_OF_LIFE = new Set(['ping', 'pong'])

/**
 * Cuts the peer off until it is fenced, and reconnects it. Calls and answers pass, but no news of the fencing until the
 * returned function is called.
 */
async function giveUpUnheard(at: ActorMesh, peer: PeerId): Promise<() => void> {
  const boot = at.boot(peer)
  at.split([peer], at.others(peer))
  const isGivenUp = (id: PeerId): boolean => at.registry(id).boots.get(boot)?.status === 'dead'
  await at.mesh.until('all others have given it up', () => at.others(peer).every(isGivenUp))
  let told = false
  const isLost = (to: PeerId, kind: string): boolean => to === peer && !told && !SIGNS_OF_LIFE.has(kind)
  at.mesh.network.fate = (_from, to, { kind }) => (isLost(to, kind) ? 'lost' : 0)
  at.mesh.network.heal()
  await at.mesh.clock.run(3000)
  expect(at.boot(peer)).toBe(boot)
  return () => {
    told = true
  }
}

/** Records the answers to calls from that peer when they are sent. */
function answersTo(at: ActorMesh, caller: PeerId): Answer[] {
  const answers: Answer[] = []
  at.onFrame = ({ frame, to }) => {
    if (frame.kind === 'answer' && to === caller) answers.push(frame.answer)
    return true
  }
  return answers
}

test('[new-id-only-if-unexecuted]: calls of a peer that does not know that it was fenced take effect once, under its next boot', async () => {
  const at = await meshOf(5)
  const [zero, one, , three] = at.ids as [PeerId, PeerId, PeerId, PeerId]
  await at.place('a', one, 'a1')
  const tell = await giveUpUnheard(at, three)
  const answers = answersTo(at, three)
  const calls = ['a2', 'a3'].map((token) => at.send(three, 'a', 'add', [token]))
  const seen = calls.map(watch)
  await at.mesh.clock.run(1000)
  expect(answers.map(({ kind }) => kind)).toEqual(['expired', 'expired'])
  expect(seen).toEqual([{ settled: false }, { settled: false }])
  tell()
  await at.mesh.await(Promise.all(calls))
  expect((await at.tokens(zero, 'a')).toSorted()).toEqual(['a1', 'a2', 'a3'])
})

test('[new-id-only-if-unexecuted]: a call that times out before this peer has its next boot says that it was not executed', async () => {
  const at = await meshOf(5)
  const [zero, one, , three] = at.ids as [PeerId, PeerId, PeerId, PeerId]
  await at.place('a', one, 'a1')
  const tell = await giveUpUnheard(at, three)
  await expect(at.mesh.await(at.send(three, 'a', 'add', ['a2'], 1000), 30_000)).rejects.toMatchObject({
    code: 'ACTOR_UNAVAILABLE',
    executed: 'no',
  })
  tell()
  expect(await at.tokens(zero, 'a')).toEqual(['a1'])
})

test('[new-id-only-if-unexecuted]: a call that was sent twice to a host that got neither takes effect once', async () => {
  const at = await meshOf(5)
  const [zero, one, , three] = at.ids as [PeerId, PeerId, PeerId, PeerId]
  await at.place('a', one, 'a1')
  let sent = 0
  at.onFrame = ({ from, frame }) => from !== three || frame.kind !== 'call' || sent++ > 0
  const call = at.send(three, 'a', 'add', ['a2'])
  await at.mesh.until('it was sent', () => sent === 1)
  const tell = await giveUpUnheard(at, three)
  expect(sent).toBeGreaterThan(1)
  tell()
  expect(await at.mesh.await(call)).toMatchObject({ size: 2 })
  expect(await at.tokens(zero, 'a')).toEqual(['a1', 'a2'])
})

test('[new-id-only-if-unexecuted]: a call that was sent to two hosts is not repeated, even if neither may have got it', async () => {
  const at = await meshOf(5)
  const [zero, one, two, three] = at.ids as [PeerId, PeerId, PeerId, PeerId]
  await at.place('a', one, 'a1')
  let sent = 0
  at.onFrame = ({ from, frame }) => from !== three || frame.kind !== 'call' || sent++ > 1
  const call = at.send(three, 'a', 'add', ['a2'])
  await at.mesh.until('it was sent', () => sent === 1)
  await at.move('a', two)
  await at.mesh.until('it was sent again', () => sent === 2)
  await giveUpUnheard(at, three)
  await expect(at.mesh.await(call)).rejects.toMatchObject({ code: 'CALL_EXPIRED', executed: 'unknown' })
  expect(await at.tokens(zero, 'a')).toEqual(['a1'])
})

test('[new-id-only-if-unexecuted]: a host never says that a call was not executed if it had the call before', async () => {
  const at = await meshOf(5)
  const [zero, one, , three] = at.ids as [PeerId, PeerId, PeerId, PeerId]
  await at.place('a', one, 'a1')
  let first: SentFrame | undefined
  at.onFrame = (sent) => {
    if (sent.from === three && sent.frame.kind === 'call') first ??= sent
    return true
  }
  await at.call(three, 'a', 'add', 'a2')
  const boot = at.boot(three)
  at.split([three], at.others(three))
  await at.mesh.until('the host knows', () => at.registry(one).boots.get(boot)?.status === 'dead')
  const answers = answersTo(at, three)
  at.repeat(first!, one)
  const { frame } = first!
  if (frame.kind === 'call')
    at.repeat(
      { ...first!, frame: { ...frame, token: 'another', id: { ...frame.id, n: frame.id.n + 1 } } },
      one,
    )
  await at.mesh.clock.run(100)
  expect(answers).toMatchObject([
    { kind: 'expired', executed: 'unknown' },
    { kind: 'expired', executed: 'no' },
  ])
  expect(await at.tokens(zero, 'a')).toEqual(['a1', 'a2'])
})

test('a key-value read is repeated after its peer was fenced, even if a host may have got it', async () => {
  const at = await meshOf(5)
  const [zero, , , three] = at.ids as [PeerId, PeerId, PeerId, PeerId]
  const { kv } = at.runtimes.get(zero)!
  await at.mesh.await(kv.put('k', 7))
  let lost = 0
  at.onFrame = ({ to, frame }) => frame.kind !== 'answer' || to !== three || lost++ > 0
  const read = at.runtimes.get(three)!.kv.get('k')
  await at.mesh.until('its answer is lost', () => lost === 1)
  const tell = await giveUpUnheard(at, three)
  tell()
  expect(await at.mesh.await(read)).toMatchObject({ value: 7 })
})
