// Directed scenarios of actors, each with the real core, driver and runtime in virtual time.

import { expect, test } from 'vitest'
import { isHashed, type PeerId } from '../mesh/ids.ts'
import { ActorMesh, type SentFrame } from './actor-mesh.ts'
import { code, LEDGER_KINDS, meshOf, noticeOf, watch } from './actor-stage.ts'
import type { Listed, Relayed, Seen } from './ledger.ts'

test('move-to-a-host-with-an-older-journal: the newest epoch wins, not the newest journal', {
  tags: 'night',
}, async () => {
  const at = await meshOf(5)
  const [, one, two, three] = at.ids as [PeerId, PeerId, PeerId, PeerId]
  await at.place('old', two, 'o1') // two has the older journal
  await at.place('a', one, 'a1')
  await at.call(three, 'a', 'add', 'a2')
  await at.move('a', two)
  await at.call(three, 'a', 'add', 'a3')
  const boot = at.boot(two)
  at.mesh.kill(two)
  await at.recovered(boot)
  expect(await at.tokens(three, 'a')).toEqual(['a1', 'a2', 'a3'])
  expect(await at.tokens(three, 'old')).toEqual(['o1'])
})

test('move-away-and-back-without-a-write keeps the state through three owners', {
  tags: 'night',
}, async () => {
  const at = await meshOf(5)
  const [, one, two, three] = at.ids as [PeerId, PeerId, PeerId, PeerId]
  await at.place('a', one, 'a1')
  await at.move('a', two)
  await at.move('a', one)
  await at.move('a', two)
  await at.move('a', one)
  expect(await at.tokens(three, 'a')).toEqual(['a1'])
  const boot = at.boot(one)
  at.mesh.kill(one)
  await at.recovered(boot)
  expect(await at.tokens(three, 'a')).toEqual(['a1'])
})

test('host-dies-before-its-first-snapshot, three times, and nothing is lost', async () => {
  const at = await meshOf(5)
  const [zero] = at.ids as [PeerId]
  await at.call(zero, 'a', 'add', 'a1')
  await at.call(zero, 'a', 'add', 'a2')
  if (at.owner('a') === zero) await at.move('a', at.ids[1]!)
  for (let time = 0; time < 3; time++) {
    const victim = at.owner('a', zero)
    const boot = at.boot(victim)
    at.mesh.kill(victim)
    await at.mesh.until('the next host is chosen', () => {
      const { owner } = at.entry('a', zero)!
      return owner !== null && owner !== boot
    })
    if (at.owner('a', zero) === zero) break
    await at.mesh.start(victim)
  }
  expect(await at.tokens(zero, 'a')).toEqual(['a1', 'a2'])
})

test('idle-actor-two-segments-back: it is copied, old journals are retired, and nothing is lost', async () => {
  const at = await meshOf(5, { settings: { journalMaxBlocks: 8 } })
  const [zero, one, two] = at.ids as [PeerId, PeerId, PeerId]
  await at.place('idle', one, 'i1')
  await at.place('busy', one, 'b0')
  for (let n = 1; n <= 60; n++) await at.call(zero, 'busy', 'add', `b${n}`)
  await at.mesh.clock.run(8000)
  expect(at.journals('idle').length).toBeLessThanOrEqual(2)
  const boot = at.boot(one)
  at.mesh.kill(one)
  await at.recovered(boot)
  expect(await at.tokens(two, 'idle')).toEqual(['i1'])
  expect((await at.tokens(two, 'busy')).length).toBe(61)
  await at.mesh.clock.run(8000)
  const left = [...at.registry().journals.values()].filter(({ boot: of }) => of === boot)
  expect(left).toEqual([])
})

test('stop-then-recreate-while-the-host-is-cut-off: the old host answers nothing of the new actor', async () => {
  const at = await meshOf(5)
  const [zero, one, two] = at.ids as [PeerId, PeerId, PeerId]
  await at.place('a', one, 'old')
  const boot = at.boot(one)
  at.split([one], at.others(one))
  const stopping = at.runtimes.get(zero)!.delete('Ledger', 'a', { keepName: true, timeoutMs: 60_000 })
  const read = at.send(one, 'a', 'all')
  const write = at.send(one, 'a', 'add', ['lost'])
  const seen = [watch(read), watch(write)]
  await at.mesh.await(stopping, 60_000)
  expect(at.registry(zero).boots.get(boot)?.status).toBe('dead')
  expect(await code(at.mesh.await(at.send(two, 'a', 'all')))).toBe('ACTOR_DIED')
  await at.mesh.await(at.runtimes.get(zero)!.create('Ledger', 'a'))
  await at.call(two, 'a', 'add', 'new')
  expect(seen.map(({ settled }) => settled)).toEqual([false, false])
  at.mesh.network.heal()
  // The read asks again, at the new actor's host [read-survives-fencing].
  expect(await at.mesh.await(read)).toMatchObject({ tokens: ['new'] })
  expect(['ACTOR_DIED', 'CALL_EXPIRED']).toContain(await code(at.mesh.await(write)))
  expect(await at.tokens(one, 'a')).toEqual(['new'])
})

test('a stop that meets the recovery of the host ends the actor; its name is free and starts empty', async () => {
  const at = await meshOf(5)
  const [zero, one, two] = at.ids as [PeerId, PeerId, PeerId]
  await at.place('a', one, 'old')
  at.mesh.kill(one)
  const stopping = at.runtimes.get(zero)!.delete('Ledger', 'a', { keepName: true, timeoutMs: 60_000 })
  await at.mesh.await(stopping, 60_000)
  expect(noticeOf(at, 'a')?.status).toBe('stopped')
  await at.mesh.start(one)
  await at.mesh.clock.run(5000)
  expect(noticeOf(at, 'a')?.status).toBe('stopped')
  await at.mesh.await(at.runtimes.get(two)!.create('Ledger', 'a'))
  expect(await at.tokens(two, 'a')).toEqual([])
})

test('if a host dies while a stop waits for a call, the next one stops the actor', async () => {
  const at = await meshOf(5)
  const [zero, one, two] = at.ids as [PeerId, PeerId, PeerId]
  await at.place('a', one, 'a1')
  await at.place('b', two, 'b1')
  // The host cannot hand the actor over while a method runs.
  at.onFrame = ({ frame }) => !(frame.kind === 'call' && frame.id.path !== '')
  at.send(zero, 'a', 'slowly', ['a2', 'Ledger', 'b', 1])
  await at.mesh.clock.run(500)
  const stopping = at.runtimes.get(zero)!.delete('Ledger', 'a', { keepName: true, timeoutMs: 60_000 })
  const seen = watch(stopping)
  await at.mesh.clock.run(1000)
  expect(seen.settled).toBe(false)
  at.onFrame = () => true
  at.mesh.kill(one)
  await at.mesh.await(stopping, 60_000)
  expect(noticeOf(at, 'a')?.status).toBe('stopped')
  expect(await code(at.mesh.await(at.send(two, 'a', 'all')))).toBe('ACTOR_DIED')
})

test('hand-over-acknowledged-then-head-dies: the actor is moved by the next head, with everything', async () => {
  const at = await meshOf(5)
  const [zero, one, two, three] = at.ids as [PeerId, PeerId, PeerId, PeerId]
  await at.place('a', one, 'a1')
  const { epoch } = at.entry('a')!
  let dead = false
  at.mesh.network.trace = (from, _to, message) => {
    if (dead || from !== one || message.kind !== 'cmd' || message.issued.command.kind !== 'handedOver') return
    dead = true
    at.mesh.kill(zero)
  }
  expect(at.head).toBe(zero)
  const { driver } = at.mesh.peers.get(zero)!
  await at.mesh.await(driver.command({ kind: 'move', shard: at.entry('a')!.key, epoch, to: two }))
  await at.mesh.until('the head is dead', () => dead)
  expect(await at.tokens(three, 'a')).toEqual(['a1'])
  await at.mesh.until('it moved', () => at.entry('a', three)!.epoch > epoch && at.owner('a', three) === two)
  await at.call(three, 'a', 'add', 'a2')
  expect(await at.tokens(three, 'a')).toEqual(['a1', 'a2'])
})

test('hand-over-acknowledged-then-its-host-dies: recovery reads the hand-over', async () => {
  const at = await meshOf(5)
  const [zero, one, two, three] = at.ids as [PeerId, PeerId, PeerId, PeerId]
  await at.place('a', one, 'a1')
  const { epoch } = at.entry('a')!
  let dead = false
  at.mesh.network.trace = (from, _to, message) => {
    if (dead || from !== one || message.kind !== 'cmd' || message.issued.command.kind !== 'handedOver') return
    dead = true
    at.mesh.kill(one)
  }
  const { driver } = at.mesh.peers.get(zero)!
  await at.mesh.await(driver.command({ kind: 'move', shard: at.entry('a')!.key, epoch, to: two }))
  await at.mesh.until('the host is dead', () => dead)
  expect(await at.tokens(three, 'a')).toEqual(['a1'])
})

test('a move waits for the call that runs, and the call happens once', async () => {
  const at = await meshOf(5)
  const [zero, one, two, three] = at.ids as [PeerId, PeerId, PeerId, PeerId]
  await at.place('a', one, 'a1')
  await at.place('b', three, 'b1')
  const calls = Array.from({ length: 5 }, (_, n) => at.send(zero, 'a', 'slowly', [`s${n}`, 'Ledger', 'b', 8]))
  await at.mesh.clock.run(30)
  await at.move('a', two)
  const places = (await at.mesh.await(Promise.all(calls))) as Seen[]
  const tokens = await at.tokens(three, 'a')
  expect([...tokens].sort()).toEqual(['a1', 's0', 's1', 's2', 's3', 's4'])
  places.forEach(({ size }, n) => {
    expect(tokens[size - 1]).toBe(`s${n}`)
  })
})

test('leave → its actors move, the peer goes clean, and comes back', async () => {
  const at = await meshOf(5)
  const [zero, one] = at.ids as [PeerId, PeerId]
  // The registry knows that this is not the peer's first boot.
  const first = at.boot(one)
  at.mesh.kill(one)
  await at.mesh.start(one)
  await at.recovered(first)
  for (const name of ['a', 'b', 'c']) await at.place(name, one, `${name}1`)
  const peer = at.mesh.peers.get(one)!
  const adding = at.send(zero, 'a', 'add', ['a2'])
  expect(await at.mesh.await(peer.driver.leave())).toBe(true)
  at.mesh.kill(one)
  await at.mesh.await(adding)
  for (const name of ['a', 'b', 'c']) expect((await at.tokens(zero, name))[0]).toBe(`${name}1`)
  await at.mesh.start(one)
  await at.mesh.until('it is admitted again', () => at.mesh.peers.get(one)!.driver.admitted)
  expect(await at.tokens(one, 'a')).toEqual(['a1', 'a2'])
})

/** A caller whose first answer got lost, so the host has a call that its caller will repeat. */
async function withLostAnswer(at: ActorMesh, from: PeerId, name: string, token: string) {
  const frames: SentFrame[] = []
  let lost = false
  at.onFrame = (sent) => {
    if (sent.frame.kind === 'call' && sent.from === from) frames.push(sent)
    const isAnswer = sent.frame.kind === 'answer' && sent.to === from && sent.frame.answer.kind === 'result'
    if (!isAnswer || lost) return true
    lost = true
    return false
  }
  const call = at.send(from, name, 'add', [token])
  await at.mesh.until('the answer is lost', () => lost)
  return { call, frame: frames.at(-1)!, frames }
}

test('[exactly-once-in-state]: a retry after the answer was lost gets the first result, here and at the next owner', async () => {
  const at = await meshOf(5)
  const [zero, one, two, three] = at.ids as [PeerId, PeerId, PeerId, PeerId]
  await at.place('a', one, 'a1')
  const { call } = await withLostAnswer(at, three, 'a', 'a2')
  await at.call(zero, 'a', 'add', 'a3')
  await at.move('a', two)
  expect(await at.mesh.await(call)).toMatchObject({ size: 2 })
  expect(await at.tokens(zero, 'a')).toEqual(['a1', 'a2', 'a3'])
})

test('[exactly-once-in-state]: a retry after the host died gets the first result', async () => {
  const at = await meshOf(5)
  const [zero, one, , three] = at.ids as [PeerId, PeerId, PeerId, PeerId]
  await at.place('a', one, 'a1')
  const { call } = await withLostAnswer(at, three, 'a', 'a2')
  await at.call(zero, 'a', 'add', 'a3')
  at.mesh.kill(one)
  expect(await at.mesh.await(call)).toMatchObject({ size: 2 })
  expect(await at.tokens(zero, 'a')).toEqual(['a1', 'a2', 'a3'])
})

test('[exactly-once-in-state]: a very late retry gets the first result, because only low-water marks remove results, never time', async () => {
  const at = await meshOf(5)
  const [zero, one, two, three] = at.ids as [PeerId, PeerId, PeerId, PeerId]
  await at.place('a', one, 'a1')
  let lost = 0
  at.onFrame = ({ frame, to }) => {
    const isAnswer = frame.kind === 'answer' && to === three && frame.answer.kind === 'result'
    if (isAnswer) lost++
    return !isAnswer || at.mesh.clock.now > stop
  }
  const stop = at.mesh.clock.now + 200_000
  const call = at.send(three, 'a', 'add', ['a2'], 400_000)
  await at.mesh.clock.run(100_000)
  for (let n = 0; n < 80; n++) await at.call(zero, 'a', 'add', `x${n}`)
  await at.move('a', two)
  await at.mesh.clock.run(120_000)
  expect(lost).toBeGreaterThan(1)
  expect(await at.mesh.await(call)).toMatchObject({ size: 2 })
  expect((await at.tokens(zero, 'a')).filter((token) => token === 'a2')).toEqual(['a2'])
})

test('duplicate-after-prune: a late copy of an answered frame is refused, at every owner', async () => {
  const at = await meshOf(5)
  const [zero, one, two, three] = at.ids as [PeerId, PeerId, PeerId, PeerId]
  await at.place('a', one, 'a1')
  const frames: SentFrame[] = []
  at.onFrame = (sent) => {
    if (sent.frame.kind === 'call' && sent.from === three) frames.push(sent)
    return true
  }
  await at.call(three, 'a', 'add', 'a2')
  await at.call(three, 'a', 'add', 'a3')
  const [first, second] = frames as [SentFrame, SentFrame]
  const repeat = async (to: PeerId) => {
    at.repeat(first, to)
    at.repeat(second, to)
    await at.mesh.clock.run(3000)
    expect(await at.tokens(zero, 'a')).toEqual(['a1', 'a2', 'a3'])
  }
  await repeat(one)
  await at.move('a', two)
  await repeat(two)
  await at.move('a', one)
  await repeat(one)
  const boot = at.boot(three)
  at.mesh.kill(three)
  await at.recovered(boot)
  await repeat(one)
  await at.call(zero, 'a', 'add', 'a4') // writes a snapshot without the dead caller
  await at.move('a', two)
  at.repeat(first, two)
  await at.mesh.clock.run(3000)
  expect(await at.tokens(zero, 'a')).toEqual(['a1', 'a2', 'a3', 'a4'])
})

test.each(LEDGER_KINDS)(
  'a call that waited at the new owner while its caller died is not executed a second time, %s',
  async (_, types) => {
    const at = await meshOf(7, { types })
    const [zero, one] = at.ids as [PeerId, PeerId]
    await at.place('a', one, 'a1')
    const [caller, next] = at.others(zero, one, ...at.replicas('a')) as [PeerId, PeerId]
    watch((await withLostAnswer(at, caller, 'a', 'a2')).call)
    // The next host has to request the journal, and nobody answers for now. So the caller's retry waits there.
    let held = true
    at.onRestore = (asker) => !held || asker !== next
    await at.move('a', next)
    await at.mesh.clock.run(1000)
    const boot = at.boot(caller)
    at.mesh.kill(caller)
    await at.recovered(boot)
    await at.mesh.until('the host knows', () => at.registry(next).boots.get(boot)?.status === 'dead')
    held = false
    await at.mesh.clock.run(8000)
    expect(await at.tokens(zero, 'a')).toEqual(['a1', 'a2'])
  },
)

test('[cache-unwritten-answers]: a call that was answered without a change has no effect when a copy arrives', async () => {
  const at = await meshOf(5)
  const [zero, one, , three] = at.ids as [PeerId, PeerId, PeerId, PeerId]
  await at.place('a', one, 'a1')
  let late: SentFrame | undefined
  at.onFrame = (sent) => {
    if (sent.from === three && sent.frame.kind === 'call') late ??= sent
    return true
  }
  expect(await at.call(three, 'a', 'addAfter', 'a3', 'a2')).toBe(false)
  await at.call(zero, 'a', 'add', 'a2')
  at.repeat(late!, one)
  await at.mesh.clock.run(3000)
  expect(await at.tokens(zero, 'a')).toEqual(['a1', 'a2'])
})

test('a frame that was sent to an older epoch of the actor is not executed in a later one', async () => {
  const at = await meshOf(5)
  const [zero, one, two, three] = at.ids as [PeerId, PeerId, PeerId, PeerId]
  await at.place('a', one, 'a1')
  let late: SentFrame | undefined
  at.onFrame = (sent) => {
    if (sent.from === three && sent.frame.kind === 'call') late ??= sent
    return true
  }
  // The method throws and its caller gets the error. No record contains the call.
  expect(await code(at.mesh.await(at.send(three, 'a', 'addThenThrow', ['never'])))).toBe('ACTOR_ERROR')
  await at.move('a', two)
  await at.move('a', one)
  const frame = { ...late!.frame, method: 'add' } as SentFrame['frame']
  at.repeat({ ...late!, frame }, one)
  await at.mesh.clock.run(3000)
  expect(await at.tokens(zero, 'a')).toEqual(['a1'])
})

test('nested-call-retried-after-a-crash: the called actor runs it once, the caller gets the first result', async () => {
  const at = await meshOf(5)
  const [zero, one, two, three] = at.ids as [PeerId, PeerId, PeerId, PeerId]
  await at.place('a', one, 'a1')
  await at.place('b', two, 'b1')
  let dead = false
  at.onFrame = ({ frame, from, to }) => {
    if (dead || frame.kind !== 'answer' || frame.answer.kind !== 'result' || from !== two || to !== one)
      return true
    dead = true
    at.mesh.kill(one) // b's record is acknowledged, but a does not know it
    return false
  }
  const relayed = at.send(three, 'a', 'relay', ['r', 'Ledger', 'b'])
  await at.mesh.until('the host is dead', () => dead)
  await at.call(zero, 'b', 'add', 'b2')
  const result = (await at.mesh.await(relayed, 90_000)) as Relayed
  expect(result.other.size).toBe(2)
  expect(await at.tokens(zero, 'b')).toEqual(['b1', 'r.other', 'b2'])
  expect(await at.tokens(zero, 'a')).toEqual(['a1', 'r.a', 'r.b'])
})

test('nested call: the called host dies after its record, the retry finds it in the next one', async () => {
  const at = await meshOf(5)
  const [zero, one, two, three] = at.ids as [PeerId, PeerId, PeerId, PeerId]
  await at.place('a', one, 'a1')
  await at.place('b', two, 'b1')
  let dead = false
  at.onFrame = ({ frame, from, to }) => {
    if (dead || frame.kind !== 'answer' || frame.answer.kind !== 'result' || from !== two || to !== one)
      return true
    dead = true
    at.mesh.kill(two)
    return false
  }
  expect(await at.call<Relayed>(three, 'a', 'relay', 'r', 'Ledger', 'b')).toMatchObject({ size: 3 })
  expect(dead).toBe(true)
  expect(await at.tokens(zero, 'b')).toEqual(['b1', 'r.other'])
  expect(await at.tokens(zero, 'a')).toEqual(['a1', 'r.a', 'r.b'])
})

test('a-calls-b-calls-a is refused at once and changes neither', async () => {
  const at = await meshOf(3)
  const [zero] = at.ids as [PeerId]
  await at.call(zero, 'a', 'add', 'a1')
  await at.call(zero, 'b', 'add', 'b1')
  const began = at.mesh.clock.now
  expect(await code(at.mesh.await(at.send(zero, 'a', 'through', ['x', 'Ledger', 'b', 'a'])))).toBe(
    'REENTRANT_CALL',
  )
  expect(at.mesh.clock.now - began).toBeLessThan(1000)
  expect(await at.tokens(zero, 'a')).toEqual(['a1'])
  expect(await at.tokens(zero, 'b')).toEqual(['b1'])
})

test('frozen-host-wakes-and-answers-a-read: a client with an old registry never gets the old state', async () => {
  const at = await meshOf(7)
  const [zero, one, two] = at.ids as [PeerId, PeerId, PeerId]
  await at.place('a', one, 'a1')
  const client = at.others(zero, one, two, ...at.replicas('a'))[0]!
  expect(await at.tokens(client, 'a')).toEqual(['a1'])
  const boot = at.boot(one)
  const rest = at.others(one, client)
  at.mesh.freeze(one)
  at.mesh.freeze(client)
  at.split([one, client], rest)
  await at.recovered(boot)
  await at.call(rest[0]!, 'a', 'add', 'a2')
  at.mesh.thaw(one)
  at.mesh.thaw(client)
  await at.mesh.clock.run(1500)
  const reads = ['all', 'size', 'watch', 'addThenThrow', 'add'].map((method) => {
    const args = method === 'watch' ? ['w', 'Ledger', 'b'] : ['late']
    const promise = at.send(client, 'a', method, method === 'all' || method === 'size' ? [] : args)
    return { promise, seen: watch(promise) }
  })
  await at.mesh.clock.run(15_000)
  expect(reads.map(({ seen }) => seen.settled)).toEqual(reads.map(() => false))
  at.mesh.network.heal()
  const answer = await code(at.mesh.await(reads[0]!.promise, 90_000))
  if (answer !== 'CALL_EXPIRED')
    expect((JSON.parse(answer) as Listed).tokens.slice(0, 2)).toEqual(['a1', 'a2'])
  expect((await at.tokens(client, 'a')).slice(0, 2)).toEqual(['a1', 'a2'])
})

test('[output-gate]: nobody sees an unacknowledged change: no read, no error, no call to another actor', async () => {
  const at = await meshOf(7)
  const [zero, one] = at.ids as [PeerId, PeerId]
  await at.place('a', one, 'a1')
  const replicas = at.replicas('a')
  const outside = at.others(one, ...replicas)
  const far = outside.find((id) => id !== zero)!
  await at.place('b', far, 'b1')
  at.split([one], replicas) // its journal cannot grow, but all other peers still hear it
  const asked: string[] = []
  at.onFrame = ({ from, frame }) => {
    if (from === one && frame.kind === 'call' && frame.actor === at.key('b')) asked.push(frame.method)
    return true
  }
  const lost = at.send(one, 'a', 'add', ['a2'])
  await at.mesh.clock.run(20)
  const calls = [
    at.send(one, 'a', 'all'),
    at.send(far, 'a', 'all'),
    at.send(one, 'a', 'size'),
    at.send(one, 'a', 'addThenThrow', ['never']),
    at.send(one, 'a', 'mirror', ['m', 'Ledger', 'b']),
    at.send(one, 'a', 'watch', ['w', 'Ledger', 'b']),
    lost,
  ].map((promise) => ({ promise, seen: watch(promise) }))
  await at.mesh.clock.run(900)
  expect(calls.map(({ seen }) => seen.settled)).toEqual(calls.map(() => false))
  expect(asked).toEqual([])
  const boot = at.boot(one)
  at.split([one], at.others(one))
  await at.recovered(boot)
  const after = await at.tokens(far, 'a')
  expect(after).toEqual(['a1'])
  expect(await at.tokens(far, 'b')).toEqual(['b1'])
})

test('[output-gate]: a new actor answers nothing before its first record is acknowledged', async () => {
  const at = await meshOf(7)
  const [zero, one] = at.ids as [PeerId, PeerId]
  await at.place('x', one, 'x1') // opens the journal
  const replicas = at.replicas('x')
  const far = at.others(zero, one, ...replicas)[0]!
  const reads: { name: string; seen: { settled: boolean } }[] = []
  const isHere = ({ name }: { name: string }) => at.entry(name, one)?.owner === at.boot(one)
  for (let n = 0; n < 30 && !reads.some(isHere); n++) {
    reads.push({ name: `f${n}`, seen: watch(at.send(far, `f${n}`, 'size')) })
    await at.mesh.clock.run(200, () => reads.some(isHere))
  }
  at.split([one], replicas)
  await at.mesh.clock.run(900)
  const here = reads.filter(isHere)
  expect(here.length).toBeGreaterThan(0)
  expect(here.filter(({ seen }) => seen.settled)).toEqual([])
})

test('power-loss-of-a-replica-then-host-dies: no acknowledged call is lost, in both classes', async () => {
  const at = await meshOf(5)
  const [zero, one] = at.ids as [PeerId, PeerId]
  for (const name of ['a', 'wide-a']) {
    await at.place(name, one, `${name}1`)
    await at.call(zero, name, 'add', `${name}2`)
  }
  const replica = at.replicas('a').find((id) => id !== one && id !== zero)!
  at.mesh.kill(replica, true)
  await at.mesh.start(replica)
  const boot = at.boot(one)
  at.mesh.kill(one)
  await at.mesh.start(one)
  await at.recovered(boot)
  for (const name of ['a', 'wide-a']) expect(await at.tokens(zero, name)).toEqual([`${name}1`, `${name}2`])
})

test('whole-mesh-restart after the power failed everywhere: actors have every acknowledged call', async () => {
  const at = await meshOf(5)
  const [zero, one, two] = at.ids as [PeerId, PeerId, PeerId]
  await at.place('wide-a', one, 's1')
  await at.place('wide-b', two, 't1')
  for (let n = 2; n < 9; n++) await at.call(zero, 'wide-a', 'add', `s${n}`)
  for (const id of at.ids) at.mesh.kill(id, true)
  for (const id of at.ids) await at.mesh.start(id)
  await at.mesh.until('everybody is admitted', () => at.live.every(({ driver }) => driver.admitted), 120_000)
  expect((await at.tokens(zero, 'wide-a')).length).toBe(8)
  expect(await at.tokens(zero, 'wide-b')).toEqual(['t1'])
})

test('a frozen caller is fenced: its running calls take effect at most once', async () => {
  const at = await meshOf(5)
  const [zero, one, , three] = at.ids as [PeerId, PeerId, PeerId, PeerId]
  await at.place('a', one, 'a1')
  await at.place('mine', three, 'm1') // so that its boot has a journal
  const { call } = await withLostAnswer(at, three, 'a', 'a2')
  const boot = at.boot(three)
  at.mesh.freeze(three)
  await at.recovered(boot)
  await at.call(zero, 'a', 'add', 'a3') // removes the results of the dead caller
  at.mesh.thaw(three)
  expect(['CALL_EXPIRED', '{"life":1,"size":2}']).toContain(await code(at.mesh.await(call, 90_000)))
  await at.mesh.clock.run(5000)
  expect(await at.tokens(zero, 'a')).toEqual(['a1', 'a2', 'a3'])
  await at.call(three, 'a', 'add', 'a4')
  expect((await at.tokens(three, 'mine'))[0]).toBe('m1')
})

test('roll-opens-a-journal-during-recovery: acknowledged changes in the new journal are found', {
  tags: 'night',
}, async () => {
  for (let seed = 1; seed <= 6; seed++) {
    const at = await meshOf(5, { seed, settings: { journalMaxBlocks: 6 } })
    const [zero, one] = at.ids as [PeerId, PeerId]
    await at.place('a', one, 't0')
    const acknowledged = new Map<string, number>()
    let next = 1
    const write = (): void => {
      const token = `t${next++}`
      at.send(zero, 'a', 'add', [token]).then(
        (seen) => acknowledged.set(token, (seen as Seen).size),
        () => {},
      )
      if (at.mesh.clock.now < until) at.mesh.clock.set(4, write)
    }
    const until = at.mesh.clock.now + 400
    const boot = at.boot(one)
    write()
    await at.mesh.clock.run(100 + at.mesh.random() * 300)
    at.mesh.kill(one)
    await at.recovered(boot)
    await at.mesh.clock.run(5000)
    const tokens = await at.tokens(zero, 'a')
    for (const [token, size] of acknowledged) expect(tokens[size - 1]).toBe(token)
    expect(new Set(tokens).size).toBe(tokens.length)
  }
})

test('move away, write there, and back to a host that dies before its first snapshot: the write is not lost', async () => {
  const at = await meshOf(5)
  const [zero, one, two] = at.ids as [PeerId, PeerId, PeerId]
  await at.place('a', one, 'a1')
  await at.move('a', two)
  await at.call(zero, 'a', 'add', 'a2')
  const { key: shard, epoch } = at.entry('a')!
  const { driver } = at.mesh.peers.get(zero)!
  await at.mesh.await(driver.command({ kind: 'move', shard, epoch, to: one }))
  await at.mesh.until('it is back', () => at.entry('a', zero)!.owner === at.boot(one))
  at.mesh.kill(one) // its journal only has the state of the first stay
  expect(await at.tokens(zero, 'a')).toEqual(['a1', 'a2'])
})

test('blocks beyond the sealed length are never read, even if they are on the reader’s disk', async () => {
  const at = await meshOf(7)
  const [zero, one] = at.ids as [PeerId, PeerId]
  await at.place('a', one, 'a1')
  const [journal] = at.journals('a')
  at.split([one], at.others(one))
  at.send(one, 'a', 'add', ['lost'])
  const boot = at.boot(one)
  const isOld = (segment: { journal: string }) => segment.journal === journal!.key
  await at.mesh.until('its host is given up', () => at.entry('a', zero)!.owner !== boot)
  const { store } = at.mesh.peers.get(one)!
  const sealed = at.registry(zero).journals.get(journal!.key)!.status
  const held = await at.mesh.await(store.length(journal!.key))
  expect(held).toBeGreaterThan(sealed.kind === 'open' ? held : sealed.length)
  // Each new owner dies at once, until the store with too many blocks is the only one left.
  at.mesh.kill(one)
  at.mesh.network.heal()
  await at.mesh.start(one)
  for (let time = 0; time < 2; time++) {
    await at.mesh.until('it has an owner', () => at.entry('a', zero)!.owner !== null)
    const owner = at.owner('a', zero)
    if (owner === one || owner === zero || !at.entry('a', zero)!.segments.some(isOld)) break
    const dead = at.entry('a', zero)!.owner!
    at.mesh.kill(owner)
    await at.mesh.until('its owner is lost', () => at.entry('a', zero)!.owner !== dead)
  }
  expect(at.entry('a', zero)!.segments.some(isOld)).toBe(true)
  expect(await at.tokens(zero, 'a')).toEqual(['a1'])
})

test('missOneJournal: a recovery that does not name every open journal of the boot is refused', async () => {
  const at = await meshOf(5)
  const [zero, one] = at.ids as [PeerId, PeerId]
  await at.place('a', one, 'a1')
  await at.place('wide-a', one, 's1')
  const boot = at.boot(one)
  const { driver } = at.mesh.peers.get(zero)!
  const open = at.journals('a').filter(({ status }) => status.kind === 'open')
  expect(open.length).toBe(2)
  for (const named of [[], open.slice(0, 1), open.slice(1)]) {
    const journals = Object.fromEntries(named.map(({ key }) => [key, { length: 0, hash: '' }]))
    const command = { kind: 'recover', boot, journals, cause: 'a test', at: 0, owners: {} } as const
    expect(await at.mesh.await(driver.command(command))).toMatchObject({ ok: false, why: 'journals-changed' })
  }
  expect(await at.tokens(zero, 'a')).toEqual(['a1'])
})

test('[output-gate]: a read waits for the sync that its base needs', async () => {
  const at = await meshOf(5)
  const [zero, one] = at.ids as [PeerId, PeerId]
  await at.place('wide-a', one, 's1')
  const never = () => new Promise<void>(() => {})
  for (const id of at.replicas('wide-a')) at.mesh.peers.get(id)!.store.sync = never
  const lost = at.send(one, 'wide-a', 'add', ['s2'])
  await at.mesh.clock.run(50)
  const calls = [
    lost,
    at.send(one, 'wide-a', 'all'),
    at.send(zero, 'wide-a', 'size'),
    at.send(one, 'wide-a', 'addThenThrow', ['never']),
  ].map(watch)
  await at.mesh.clock.run(1000)
  expect(calls.map(({ settled }) => settled)).toEqual(calls.map(() => false))
})

test('[start-is-a-change] the first state of a new actor survives the loss of its host', async () => {
  const at = await meshOf(5)
  const [zero] = at.ids as [PeerId]
  for (const name of ['a', 'b', 'c']) {
    await at.call(zero, name, 'size') // creates it, and changes nothing
    const { life } = await at.call<Listed>(zero, name, 'all')
    const owner = at.owner(name)
    if (owner === zero) continue
    at.mesh.kill(owner)
    expect((await at.call<Listed>(zero, name, 'all')).life).toBe(life)
    await at.mesh.start(owner)
  }
})

test("a dead caller's call is refused after its results were dropped, in the very epoch it was executed in", async () => {
  const at = await meshOf(5)
  const [zero, one, , three] = at.ids as [PeerId, PeerId, PeerId, PeerId]
  await at.place('a', one, 'a1')
  const { call, frame } = await withLostAnswer(at, three, 'a', 'a2')
  watch(call)
  const boot = at.boot(three)
  at.mesh.kill(three)
  await at.recovered(boot)
  for (let n = 0; n < 80; n++) await at.call(zero, 'a', 'add', `${n}`) // until a snapshot without its results is due
  at.repeat(frame, one)
  await at.mesh.clock.run(3000)
  expect((await at.tokens(zero, 'a')).filter((token) => token === 'a2')).toEqual(['a2'])
})

test('[repeat-outlives-actor] a call that one incarnation has run is never executed by the next', async () => {
  const at = await meshOf(5)
  const [zero, one, , three] = at.ids as [PeerId, PeerId, PeerId, PeerId]
  await at.place('a', one, 'a1')
  const { call } = await withLostAnswer(at, three, 'a', 'a2')
  const runtime = at.runtimes.get(zero)!
  at.split([three], at.others(three))
  await at.mesh.await(runtime.delete('Ledger', 'a', { keepName: true }))
  await at.mesh.await(runtime.create('Ledger', 'a'))
  at.mesh.network.heal()
  expect(await code(at.mesh.await(call, 90_000))).toMatch(/"size":2|CALL_EXPIRED/)
  expect(await at.tokens(zero, 'a')).toEqual([])
})

test.each(LEDGER_KINDS)(
  'moveWithoutDrain: a hand-over waits for the method that runs, so nothing is acknowledged behind it, %s',
  async (_, types) => {
    const at = await meshOf(5, { types })
    const [zero, one, two, three] = at.ids as [PeerId, PeerId, PeerId, PeerId]
    await at.place('a', one, 'a1')
    await at.place('b', two, 'b1')
    let nested: SentFrame | undefined
    at.onFrame = (sent) => {
      if (nested || sent.frame.kind !== 'call' || sent.from !== one || sent.to !== two) return true
      nested = sent
      return false
    }
    const call = at.send(three, 'a', 'slowly', ['s', 'Ledger', 'b', 1])
    await at.mesh.until('it runs', () => nested !== undefined)
    const { key: shard, epoch } = at.entry('a')!
    const { driver } = at.mesh.peers.get(zero)!
    let handedOver = false
    at.mesh.network.trace = (_from, _to, message) => {
      if (message.kind === 'cmd' && message.issued.command.kind === 'handedOver')
        handedOver ||= message.issued.command.shards.some((each) => each.shard === shard)
    }
    await at.mesh.await(driver.command({ kind: 'move', shard, epoch, to: three }))
    await at.mesh.until('the host knows', () => at.entry('a', one)?.status.kind === 'moving')
    await at.mesh.clock.run(1000)
    expect(handedOver).toBe(false)
    at.repeat(nested!, two)
    const { size } = (await at.mesh.await(call, 90_000)) as Seen
    expect(size).toBe(2)
    await at.mesh.until(
      'it moved',
      () => at.entry('a', two)!.epoch > epoch && at.entry('a', two)!.owner !== null,
    )
    expect(await at.tokens(two, 'a')).toEqual(['a1', 's'])
  },
)

test('retireEarly: an old journal remains a segment until the copy of its actor is acknowledged', async () => {
  const at = await meshOf(7)
  const [zero, one] = at.ids as [PeerId, PeerId]
  await at.place('a', one, 'a1')
  const next: PeerId[] = []
  for (const id of at.others(zero, one)) {
    await at.place(`at-${id}`, id, 'x') // opens a journal there
    if (!at.replicas(`at-${id}`).includes(zero)) next.push(id)
  }
  const host = next[0]!
  at.split([host], at.replicas(`at-${host}`)) // it reaches the head, but none of its writes is acknowledged
  const { key: shard, epoch } = at.entry('a')!
  const { driver } = at.mesh.peers.get(zero)!
  await at.mesh.await(driver.command({ kind: 'move', shard, epoch, to: host }))
  await at.mesh.until('it is there', () => at.entry('a')!.owner === at.boot(host))
  await at.mesh.clock.run(800)
  expect(at.entry('a')).toMatchObject({ epoch: epoch + 1 })
  expect(at.entry('a')!.segments.length).toBeGreaterThan(0)
  at.mesh.kill(host)
  at.mesh.network.heal()
  expect(await at.tokens(zero, 'a')).toEqual(['a1'])
})

test('an actor stops although its journal loses its majority just then: the hand-over is written into the next one', async () => {
  const at = await ActorMesh.of(5, { seed: 21 })
  const host = at.others(at.head)[0]!
  await at.place('a', host, 'first')
  const [one, two] = at.replicas('a').filter((peer) => peer !== host) as [PeerId, PeerId]
  const write = at.send(host, 'a', 'add', ['second'], 20_000)
  for (const replica of [one, two]) at.mesh.kill(replica)
  const stopping = at.runtimes.get(host)!.delete('Ledger', 'a', { keepName: true, timeoutMs: 60_000 })
  await at.mesh.await(stopping, 60_000)
  await write.catch(() => {})
  expect(at.mesh.peers.has(one) || at.mesh.peers.has(two)).toBe(false)
  expect(noticeOf(at, 'a', host)?.status).toBe('stopped')
  at.end()
})

test('[apply-only-committed]: a peer that is not the owner of an actor sends its callers away', async () => {
  const at = await meshOf(4)
  const [, owner, other, caller] = at.ids as [PeerId, PeerId, PeerId, PeerId]
  await at.place('a', owner, 'a1')
  await at.mesh.clock.run(1000)
  const answers: string[] = []
  at.onFrame = (sent) => {
    if (sent.frame.kind === 'call') at.repeat(sent, other)
    if (sent.frame.kind !== 'answer' || sent.from !== other) return true
    answers.push(sent.frame.answer.kind)
    return false
  }
  await at.call(caller, 'a', 'add', 'a2')
  await at.mesh.clock.run(1000)
  expect(answers).toEqual(['retry'])
})

test('a call that begins as its shard appears in the registry does not overtake the first', async () => {
  const at = await meshOf(3)
  const [caller] = at.others(at.head) as [PeerId]
  let second: Promise<unknown> | undefined
  at.mesh.peers.get(caller)!.driver.onRegistry(() => {
    if (at.entry('a', caller)?.owner) second ??= at.send(caller, 'a', 'add', ['a2'])
  })
  await at.call(caller, 'a', 'add', 'a1')
  await at.mesh.await(second!)
  expect(await at.tokens(caller, 'a')).toEqual(['a1', 'a2'])
})

test.each(LEDGER_KINDS)(
  '[seal-or-hand-over]: an actor stays until its last record is acknowledged, %s',
  async (_, types) => {
    const at = await meshOf(4, { types })
    const [zero, one, two] = at.ids as [PeerId, PeerId, PeerId]
    await at.place('a', one, 'a1')
    at.mesh.network.fate = (from, _to, { kind }) => (from === one && kind === 'append' ? 'lost' : 0)
    const { key: shard, epoch } = at.entry('a')!
    // In a hashed shard, the actor writes no hand-over record.
    const late = isHashed(shard) ? ['a2'] : []
    for (const token of late) void at.send(one, 'a', 'add', [token])
    await at.mesh.await(at.mesh.peers.get(zero)!.driver.command({ kind: 'move', shard, epoch, to: two }))
    await at.mesh.clock.run(500)
    expect(at.owner('a')).toBe(one)
    at.mesh.network.fate = () => 0
    await at.mesh.until('it has moved', () => at.entry('a')!.owner === at.boot(two))
    expect(await at.tokens(zero, 'a')).toEqual(['a1', ...late])
  },
)
