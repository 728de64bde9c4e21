// Directed scenarios of sends and alarms whose host dies, freezes, moves or is replaced at the worst moment.

import { expect, test } from 'vitest'
import type { PeerId } from '../mesh/ids.ts'
import type { CallFrame } from '../node/kernel/messages/frames.ts'
import type { ActorMesh, SentFrame } from './actor-mesh.ts'
import { code, meshOf } from './actor-stage.ts'
import { Ledger as PlainLedger, WideLedger } from './ledger.ts'

const isDelivery = ({ frame }: SentFrame): boolean =>
  frame.kind === 'call' && frame.id.caller.startsWith('actor:') && frame.id.path === ''

/** Places `a` on one and `b` on two. */
async function pair(peers = 5) {
  const at = await meshOf(peers)
  const [zero, one, two, three] = at.ids as [PeerId, PeerId, PeerId, PeerId]
  await at.place('a', one, 'a1')
  await at.place('b', two, 'b1')
  return { at, zero, one, two, three }
}
const post = (at: ActorMesh, from: PeerId, token: string) => at.call(from, 'a', 'post', token, 'Ledger', 'b')
const quiet = (at: ActorMesh) =>
  at.mesh.until('nothing is left to send', () =>
    at.live.every(({ id }) => (at.runtimes.get(id)?.host.taskQueue.sends ?? 0) === 0),
  )
/** Ends the peer when it sends such a frame, which is lost with it. */
function endAt(at: ActorMesh, peer: PeerId, isIt: (sent: SentFrame) => boolean): { readonly dead: boolean } {
  const seen = { dead: false }
  at.onFrame = (sent) => {
    if (seen.dead || !isIt(sent)) return true
    seen.dead = true
    at.mesh.kill(peer)
    return false
  }
  return seen
}

test('[send-after-commit]: the host dies between the record and the delivery: the next host delivers once, in order', async () => {
  const { at, zero, one } = await pair()
  const seen = endAt(at, one, isDelivery)
  const tokens = ['s1', 's2', 's3']
  const posts = tokens.map((token) => at.send(zero, 'a', 'post', [token, 'Ledger', 'b']))
  await at.mesh.await(Promise.all(posts), 90_000)
  await at.mesh.until('it died', () => seen.dead)
  await at.mesh.clock.run(10_000)
  await quiet(at)
  expect(await at.tokens(zero, 'b')).toEqual(['b1', 's1.sent', 's2.sent', 's3.sent'])
  expect(await at.tokens(zero, 'a')).toEqual(['a1', ...tokens])
  expect(at.failed).toEqual([])
})

test('[sender-is-incarnation]: the host dies between the delivery and the removal: the target recognises the repetition, even at its next owner', async () => {
  const { at, zero, one, two, three } = await pair()
  const seen = endAt(
    at,
    one,
    ({ frame, from, to }) =>
      frame.kind === 'answer' && frame.answer.kind === 'result' && from === two && to === one,
  )
  const boot = at.boot(one)
  await post(at, zero, 's')
  await at.mesh.until('it died', () => seen.dead)
  at.onFrame = (sent) => !isDelivery(sent) // for now, nobody hears the next owner of `a`
  await at.recovered(boot)
  await at.move('b', three)
  await at.call(zero, 'b', 'add', 'b2')
  at.onFrame = () => true
  await at.mesh.clock.run(15_000)
  await quiet(at)
  expect(await at.tokens(zero, 'b')).toEqual(['b1', 's.sent', 'b2'])
  expect(at.failed).toEqual([])
})

test('[send-open-until-removed]: a repeated delivery gets its first answer, because no low-water mark has passed it before its removal', async () => {
  const { at, zero, one, two } = await pair()
  let answers = 0
  const seen = endAt(
    at,
    one,
    ({ frame, from, to }) =>
      frame.kind === 'answer' &&
      frame.answer.kind === 'result' &&
      from === two &&
      to === one &&
      ++answers === 3,
  )
  const posts = ['s1', 's2', 's3'].map((token) => at.send(zero, 'a', 'post', [token, 'Ledger', 'b']))
  await at.mesh.await(Promise.all(posts), 90_000)
  await at.mesh.until('it died', () => seen.dead)
  await at.mesh.clock.run(10_000)
  await quiet(at)
  expect(await at.tokens(zero, 'b')).toEqual(['b1', 's1.sent', 's2.sent', 's3.sent'])
  expect(at.failed).toEqual([])
})

test('[send-open-until-removed]: an alarm that begins during a call does not raise the low-water mark above the sends of that call', async () => {
  class Ledger extends PlainLedger {
    async postAndWait(token: string): Promise<void> {
      await this.context.actor('Ledger', 'b').send.relay!(token, 'Ledger', 'c')
      await this.context.actor('Ledger', 'slow').size!()
    }
  }
  const at = await meshOf(5, { types: { Ledger, WideLedger } })
  const [zero, one, two, three, four] = at.ids as [PeerId, PeerId, PeerId, PeerId, PeerId]
  await at.place('a', one, 'a1')
  await at.place('b', two, 'b1')
  await at.place('c', three, 'c1')
  await at.place('slow', four, 'slow1')
  const unheard = new Set([two, four])
  at.onFrame = ({ frame, from, to }) => !(from === one && frame.kind === 'call' && unheard.has(to))
  await at.call(zero, 'a', 'armRelay', 'alarm', 500, 'Ledger', 'c')
  const posted = at.send(zero, 'a', 'postAndWait', ['sent'])
  await at.mesh.clock.run(3000)
  unheard.delete(four)
  await at.mesh.await(posted)
  await at.mesh.clock.run(3000)
  expect(await at.tokens(zero, 'c')).toEqual(['c1', 'alarm.other'])
  unheard.clear()
  await at.mesh.clock.run(15_000)
  expect(at.failed).toEqual([])
  expect(await at.tokens(zero, 'c')).toEqual(['c1', 'alarm.other', 'sent.other'])
  expect(await at.tokens(zero, 'b')).toEqual(['b1', 'sent.a', 'sent.b'])
})

test('[send-after-commit], [output-gate]: a host does not deliver sends whose record is not acknowledged', async () => {
  const { at, zero, one, two } = await pair(7)
  const replicas = at.replicas('a').filter((id) => id !== one)
  if (replicas.includes(two)) await at.move('b', at.others(zero, one, ...replicas)[0]!)
  at.split([one], replicas) // its journal cannot grow, but all other peers still hear it
  at.send(one, 'a', 'post', ['lost', 'Ledger', 'b'])
  await at.mesh.clock.run(900)
  expect(await at.tokens(zero, 'b')).toEqual(['b1'])
  const boot = at.boot(one)
  at.split([one], at.others(one))
  await at.recovered(boot)
  expect(await at.tokens(zero, 'a')).toEqual(['a1'])
  await at.mesh.clock.run(5000)
  expect(await at.tokens(zero, 'b')).toEqual(['b1'])
})

test('a late copy of an answered send is refused, at every owner', async () => {
  const { at, zero, one, two, three } = await pair()
  const frames: SentFrame[] = []
  at.onFrame = (sent) => {
    if (isDelivery(sent)) frames.push(sent)
    return true
  }
  await post(at, zero, 's1')
  await quiet(at)
  await post(at, zero, 's2')
  await quiet(at)
  await at.mesh.clock.run(1000)
  const all = ['b1', 's1.sent', 's2.sent']
  for (const owner of [two, three, two]) {
    if (at.owner('b') !== owner) await at.move('b', owner)
    for (const frame of frames.slice()) at.repeat(frame, owner)
    await at.mesh.clock.run(3000)
    expect(await at.tokens(zero, 'b')).toEqual(all)
  }
  at.mesh.kill(one)
  await at.mesh.clock.run(10_000)
  for (const frame of frames.slice()) at.repeat(frame, two)
  await at.mesh.clock.run(3000)
  expect(await at.tokens(zero, 'b')).toEqual(all)
})

test('[ended-caller-is-final]: after a stop and a new creation, old sends, alarms and late frames have no effect', async () => {
  const { at, zero, two } = await pair()
  let late: SentFrame | undefined
  at.onFrame = (sent) => {
    if (!isDelivery(sent) || (sent.frame.kind === 'call' && sent.frame.actor !== 'Ledger/b')) return true
    late ??= sent
    return false
  }
  await post(at, zero, 'old')
  await at.call(zero, 'a', 'arm', 'armed', 3000)
  await at.mesh.until('it was sent', () => late !== undefined)
  at.onFrame = () => true
  await at.mesh.await(at.runtimes.get(zero)!.delete('Ledger', 'a', { keepName: true, timeoutMs: 60_000 }))
  await at.mesh.await(at.runtimes.get(zero)!.create('Ledger', 'a'))
  await at.mesh.clock.run(1000)
  // Under another number, so that no stored answer stops it.
  const frame = late!.frame as CallFrame
  Object.assign(frame, { id: { ...frame.id, n: frame.id.n + 1 } })
  at.repeat(late!, two)
  await at.call(zero, 'a', 'add', 'new')
  await at.mesh.clock.run(15_000)
  expect(await at.tokens(zero, 'a')).toEqual(['new'])
  expect(await at.tokens(zero, 'b')).toEqual(['b1', 'old.sent'])
})

test('[repeat-outlives-actor] a recreated target does not run a send that the former one has run', async () => {
  const { at, zero, one, two } = await pair()
  const seen = endAt(
    at,
    one,
    ({ frame, from, to }) =>
      frame.kind === 'answer' && frame.answer.kind === 'result' && from === two && to === one,
  )
  await post(at, zero, 's')
  await at.mesh.until('it died', () => seen.dead)
  at.mesh.network.fate = (_from, _to, { kind }) => (kind === 'seal' ? 'lost' : 0) // nobody delivers it at the moment
  await at.mesh.await(at.runtimes.get(zero)!.delete('Ledger', 'b', { keepName: true, timeoutMs: 60_000 }))
  await at.mesh.await(at.runtimes.get(zero)!.create('Ledger', 'b'))
  await at.call(zero, 'b', 'add', 'new')
  at.mesh.network.fate = undefined
  await at.mesh.clock.run(15_000)
  expect(await at.tokens(zero, 'b')).toEqual(['new'])
  expect(at.failed).toEqual([])
})

test('[repeat-outlives-actor] a repeated send to a deleted actor does not create another one', async () => {
  let starts = 0
  class Counted extends PlainLedger {
    static readonly actorName = 'Ledger'
    protected override onActivate(): void {
      if (this.context.name === 'c') starts++
    }
  }
  const at = await meshOf(5, { types: [Counted] })
  const [zero, one] = at.ids as [PeerId, PeerId]
  await at.place('a', one, 'a1')
  const seen = endAt(
    at,
    one,
    ({ frame, from, to }) =>
      frame.kind === 'answer' &&
      frame.answer.kind === 'result' &&
      to === one &&
      at.entry('c')?.owner != null &&
      from === at.owner('c'),
  )
  const boot = at.boot(one)
  await at.call(zero, 'a', 'post', 's', 'Ledger', 'c')
  await at.mesh.until('it died', () => seen.dead)
  at.mesh.network.fate = (_from, _to, { kind }) => (kind === 'seal' ? 'lost' : 0) // nobody delivers it at the moment
  await at.mesh.await(at.runtimes.get(zero)!.delete('Ledger', 'c'))
  expect(at.registry().boots.get(boot)?.status).toBe('live')
  at.mesh.network.fate = undefined
  await at.recovered(boot)
  await at.mesh.clock.run(15_000)
  expect(await at.exists('c')).toBe(false)
  expect(starts).toBe(1) // not even a provisional one, whose onActivate could call others
  expect(at.failed).toEqual([])
  await at.call(zero, 'a', 'post', 's2', 'Ledger', 'c')
  await quiet(at)
  expect(await at.tokens(zero, 'c')).toEqual(['s2.sent'])
})

test('a move takes undelivered sends along', async () => {
  const { at, zero, one, three } = await pair()
  at.onFrame = (sent) => !isDelivery(sent) || sent.from !== one
  await post(at, zero, 's')
  await at.call(zero, 'a', 'arm', 'armed', 4000)
  await at.move('a', three)
  await at.mesh.clock.run(10_000)
  await quiet(at)
  expect(await at.tokens(zero, 'b')).toEqual(['b1', 's.sent'])
  expect(await at.tokens(zero, 'a')).toEqual(['a1', 's', 'armed', 'armed.rung'])
})

test('[alarm-commits-once]: the host dies during the method of an alarm: its calls and its change take effect once', async () => {
  const { at, zero, one, two } = await pair()
  const seen = endAt(
    at,
    one,
    ({ frame, from, to }) =>
      frame.kind === 'answer' && frame.answer.kind === 'result' && from === two && to === one,
  )
  await at.call(zero, 'a', 'armRelay', 'r', 500, 'Ledger', 'b')
  await at.mesh.until('it died', () => seen.dead)
  await at.call(zero, 'b', 'add', 'b2')
  await at.mesh.clock.run(15_000)
  expect(await at.tokens(zero, 'b')).toEqual(['b1', 'r.other', 'b2'])
  expect(await at.tokens(zero, 'a')).toEqual(['a1', 'r', 'r.a', 'r.b'])
})

test('an alarm runs at the next owner if its host is dead, and only once although the frozen host wakes up', async () => {
  const { at, zero, one } = await pair()
  await at.call(zero, 'a', 'arm', 'armed', 8000)
  await at.call(zero, 'a', 'every', 'tick', 3000)
  const boot = at.boot(one)
  at.mesh.freeze(one)
  await at.recovered(boot)
  await at.mesh.clock.run(15_000)
  at.mesh.thaw(one)
  await at.mesh.clock.run(10_000)
  await at.call(zero, 'a', 'cancel', 'tick')
  const tokens = await at.tokens(zero, 'a')
  expect(tokens.filter((token) => token === 'armed.rung')).toEqual(['armed.rung'])
  const ticks = tokens.filter((token) => token === 'tick').length
  expect(ticks).toBeGreaterThan(3)
  expect(ticks).toBeLessThan(12)
  await at.mesh.clock.run(6000)
  expect((await at.tokens(zero, 'a')).length).toBe(tokens.length)
})

test('whole-mesh-restart: waiting sends are delivered, and alarms of the meantime run once', async () => {
  const at = await meshOf(5)
  const [zero, one, two] = at.ids as [PeerId, PeerId, PeerId]
  await at.place('wide-a', one, 'a1')
  await at.place('wide-b', two, 'b1')
  at.onFrame = (sent) => !isDelivery(sent)
  await at.call(zero, 'wide-a', 'post', 's', 'WideLedger', 'wide-b')
  await at.call(zero, 'wide-a', 'arm', 'armed', 1000)
  for (const id of at.ids) at.mesh.kill(id, true)
  at.onFrame = () => true
  await at.mesh.clock.run(20_000)
  for (const id of at.ids) await at.mesh.start(id)
  await at.mesh.until('everybody is admitted', () => at.live.every(({ driver }) => driver.admitted), 120_000)
  await at.mesh.clock.run(20_000)
  await quiet(at)
  expect(await at.tokens(zero, 'wide-b')).toEqual(['b1', 's.sent'])
  expect(await at.tokens(zero, 'wide-a')).toEqual(['a1', 's', 'armed', 'armed.rung'])
})

test('wrong clocks on all peers make alarms early or late, and have no other effect', async () => {
  const { at, zero, one } = await pair()
  await at.call(zero, 'a', 'arm', 'armed', 60_000)
  for (const { clock } of at.live) clock.jump(100_000)
  await at.mesh.clock.run(40_000)
  expect(await at.tokens(zero, 'a')).toEqual(['a1', 'armed', 'armed.rung'])
  at.mesh.kill(one)
  for (const { clock } of at.live) clock.jump(-100_000)
  await at.mesh.clock.run(60_000)
  expect(await at.tokens(zero, 'a')).toEqual(['a1', 'armed', 'armed.rung'])
  expect(await code(at.mesh.await(at.send(zero, 'a', 'arm', ['late', -5])))).toContain('size')
  await at.mesh.clock.run(2000)
  expect(await at.tokens(zero, 'a')).toContain('late.rung')
})

const HOUR = 3_600_000
/** Sets all clocks, so that none is outvoted. */
function jump(at: ActorMesh, ms: number): void {
  for (const { clock } of at.live) clock.jump(ms)
}
const beats = async (at: ActorMesh, from: PeerId): Promise<number> =>
  (await at.tokens(from, 'a')).filter((token) => token === 'beat').length

test.each([HOUR, -HOUR])(
  '[alarms-follow-mesh-time]: a wall clock that is wrong for five seconds changes no alarm, by %i ms',
  async (ms) => {
    const { at, zero } = await pair()
    await at.call(zero, 'a', 'every', 'beat', 1000)
    await at.call(zero, 'a', 'arm', 'before', 60_000)
    const before = await beats(at, zero)
    jump(at, ms)
    await at.call(zero, 'a', 'arm', 'meanwhile', 10_000)
    await at.mesh.clock.run(5000)
    jump(at, -ms)
    await at.mesh.clock.run(7000)
    expect((await beats(at, zero)) - before).toBeGreaterThanOrEqual(11)
    expect((await beats(at, zero)) - before).toBeLessThanOrEqual(13)
    const rung = async () => (await at.tokens(zero, 'a')).filter((token) => token.endsWith('.rung'))
    expect(await rung()).toEqual(['meanwhile.rung'])
    await at.mesh.clock.run(50_000)
    expect(await rung()).toEqual(['meanwhile.rung', 'before.rung'])
  },
)

test.each([HOUR, -HOUR])(
  '[alarms-follow-mesh-time]: an interval goes on while the clock stays %i ms off for minutes, and when it is right again',
  { tags: 'night' },
  async (ms) => {
    const { at, zero } = await pair()
    await at.call(zero, 'a', 'every', 'beat', 5000)
    for (const offset of [ms, -ms]) {
      jump(at, offset)
      await at.mesh.clock.run(30_000)
      const before = await beats(at, zero)
      await at.mesh.clock.run(60_000)
      expect((await beats(at, zero)) - before).toBeGreaterThanOrEqual(11)
      expect((await beats(at, zero)) - before).toBeLessThanOrEqual(13)
    }
  },
)

test('[alarms-follow-mesh-time]: an interval continues on a peer whose clock is an hour behind', async () => {
  const { at, zero, two } = await pair()
  await at.call(zero, 'a', 'every', 'beat', 5000)
  jump(at, -HOUR)
  await at.mesh.clock.run(20_000)
  await at.move('a', two)
  const before = await beats(at, zero)
  await at.mesh.clock.run(30_000)
  expect((await beats(at, zero)) - before).toBeGreaterThanOrEqual(5)
})

test('[alarms-follow-mesh-time]: an alarm that began at a lost owner runs at once at the next one, even if its clock is behind', async () => {
  const { at, zero, one, two } = await pair()
  // The alarm calls `b`, whose answers get lost.
  at.onFrame = ({ frame, from }) => frame.kind !== 'answer' || from !== two
  await at.call(zero, 'a', 'armRelay', 'r', 1000, 'Ledger', 'b')
  jump(at, -HOUR)
  await at.mesh.clock.run(20_000)
  at.mesh.kill(one)
  at.onFrame = () => true
  await at.mesh.clock.run(20_000)
  expect(await at.tokens(zero, 'a')).toEqual(['a1', 'r', 'r.a', 'r.b'])
  expect(await at.tokens(zero, 'b')).toEqual(['b1', 'r.other'])
})
