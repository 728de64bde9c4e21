// Directed scenarios of passivated actors and hooks, under the same faults as running actors.

import { expect, test } from 'vitest'
import type { PeerId } from '../mesh/ids.ts'
import type { DeactivateReason } from '../node/api/actor.ts'
import type { ActorMesh, SentFrame } from './actor-mesh.ts'
import { code, LEDGER_KINDS, meshOf, noticeOf, watch } from './actor-stage.ts'
import { Ledger, WideLedger } from './ledger.ts'

const IDLE_MS = 2000

const asleep = (at: ActorMesh, name: string): Promise<unknown> =>
  at.mesh.until(`${name} is passive`, () => {
    const runtime = at.runtimes.get(at.owner(name))!
    return runtime.host.passive > 0 && runtime.host.count === 0
  })

test('the host of passivated actors dies: every actor returns with its whole state', async () => {
  const at = await meshOf(5, { idleMs: IDLE_MS })
  const [zero, one, two] = at.ids as [PeerId, PeerId, PeerId]
  for (const name of ['a', 'b', 'c']) {
    await at.place(name, one, `${name}1`)
    await at.call(zero, name, 'add', `${name}2`)
  }
  await asleep(at, 'a')
  const boot = at.boot(one)
  at.mesh.kill(one)
  await at.recovered(boot)
  for (const name of ['a', 'b', 'c']) expect(await at.tokens(two, name)).toEqual([`${name}1`, `${name}2`])
})

test('a passivated actor moves away and back, and is passivated at each owner', async () => {
  const at = await meshOf(5, { idleMs: IDLE_MS })
  const [, one, two, three] = at.ids as [PeerId, PeerId, PeerId, PeerId]
  await at.place('a', one, 'a1')
  for (const [round, owner] of [two, one, two].entries()) {
    await asleep(at, 'a')
    await at.move('a', owner)
    await at.call(three, 'a', 'add', `r${round}`)
  }
  await asleep(at, 'a')
  expect(await at.tokens(three, 'a')).toEqual(['a1', 'r0', 'r1', 'r2'])
})

test('journals of passivated actors are rolled and retired without loading the actors', async () => {
  const at = await meshOf(5, { idleMs: IDLE_MS, settings: { journalMaxBlocks: 8 } })
  const [zero, one, two] = at.ids as [PeerId, PeerId, PeerId]
  for (const name of ['idle', 'idler']) await at.place(name, one, `${name}1`)
  await at.place('busy', one, 'b0')
  await asleep(at, 'idle')
  const runtime = at.runtimes.get(one)!
  for (let n = 1; n <= 60; n++) {
    await at.call(zero, 'busy', 'add', `b${n}`)
    expect(runtime.host.count).toBeLessThanOrEqual(3)
  }
  await at.mesh.clock.run(8000)
  expect(runtime.host.passive).toBe(3)
  expect(at.journals('idle').length).toBeLessThanOrEqual(2)
  const boot = at.boot(one)
  at.mesh.kill(one)
  await at.recovered(boot)
  for (const name of ['idle', 'idler']) expect(await at.tokens(two, name)).toEqual([`${name}1`])
  expect((await at.tokens(two, 'busy')).length).toBe(61)
})

test('a passivated actor is stopped, and its name begins again', async () => {
  const at = await meshOf(5, { idleMs: IDLE_MS })
  const [zero, one, two] = at.ids as [PeerId, PeerId, PeerId]
  await at.place('a', one, 'old')
  await asleep(at, 'a')
  await at.mesh.await(at.runtimes.get(zero)!.delete('Ledger', 'a', { keepName: true }))
  expect(await code(at.mesh.await(at.send(two, 'a', 'all')))).toBe('ACTOR_DIED')
  await at.mesh.await(at.runtimes.get(zero)!.create('Ledger', 'a'))
  expect(await at.tokens(two, 'a')).toEqual([])
})

test('[sleeper-keeps-answers] a late copy of a call that threw gets the old answer after a passivation, and is never executed', async () => {
  const at = await meshOf(5, { idleMs: IDLE_MS })
  const [zero, one, , three] = at.ids as [PeerId, PeerId, PeerId, PeerId]
  await at.place('a', one, 'a1')
  await asleep(at, 'a') // so that only the next call is a reason for another snapshot
  let late: SentFrame | undefined
  at.onFrame = (sent) => {
    if (sent.from === three && sent.frame.kind === 'call') late ??= sent
    return true
  }
  expect(await code(at.mesh.await(at.send(three, 'a', 'addThenThrow', ['never'])))).toBe('ACTOR_ERROR')
  await asleep(at, 'a')
  const again = { ...late!, frame: { ...late!.frame, method: 'add' } as SentFrame['frame'] }
  at.repeat(again, one)
  await at.mesh.clock.run(500)
  expect(await at.tokens(zero, 'a')).toEqual(['a1'])
  // After three more calls, the low-water mark shows that the caller has the answer. Only the low-water mark remains of
  // the call.
  await at.call(three, 'a', 'all')
  await at.call(three, 'a', 'all')
  await asleep(at, 'a')
  at.repeat(again, one)
  await at.mesh.clock.run(500)
  expect(await at.tokens(zero, 'a')).toEqual(['a1'])
})

test('[sleeper-keeps-answers] a passivated actor is copied into the next journal with its answers to calls that threw', async () => {
  class Slate extends Ledger {
    static readonly actorName = 'Ledger'
    replace(token: string): void {
      this.state.tokens = [token]
    }
  }
  const at = await meshOf(5, {
    types: [Slate, WideLedger],
    idleMs: IDLE_MS,
    settings: { journalMaxBytes: 200_000 },
  })
  const [zero, one, , three] = at.ids as [PeerId, PeerId, PeerId, PeerId]
  await at.place('a', one, 'a1')
  await at.place('busy', one, 'b0')
  let late: SentFrame | undefined
  at.onFrame = (sent) => {
    if (sent.from === three && sent.frame.kind === 'call') late ??= sent
    return true
  }
  expect(await code(at.mesh.await(at.send(three, 'a', 'addThenThrow', ['never'])))).toBe('ACTOR_ERROR')
  await asleep(at, 'a')
  const wholeIn = at.journals('a').map(({ key }) => key)
  // Beside so much garbage, the sleeper is not worth a cold segment. Added tokens would stay live.
  for (let n = 1; n <= 12; n++) await at.call(zero, 'busy', 'replace', `b${n}`.repeat(20_000))
  await at.mesh.clock.run(8000)
  await asleep(at, 'a')
  expect(at.journals('a').filter(({ key }) => wholeIn.includes(key))).toEqual([])
  at.repeat({ ...late!, frame: { ...late!.frame, method: 'add' } as SentFrame['frame'] }, one)
  await at.mesh.clock.run(500)
  expect(await at.tokens(zero, 'a')).toEqual(['a1'])
})

test('[sleep-only-saved] an actor with an unacknowledged record is not passivated, and answers nothing that may be lost', async () => {
  const at = await meshOf(5, { idleMs: IDLE_MS })
  const [zero, one, two] = at.ids as [PeerId, PeerId, PeerId]
  await at.place('a', one, 'a1')
  // Its host is cut off, and recovered without its last writes.
  at.split([one], at.others(one))
  const lost = watch(at.send(one, 'a', 'add', ['lost']))
  await at.mesh.clock.run(IDLE_MS * 3)
  expect(at.runtimes.get(one)!.host.passive).toBe(0)
  expect(lost.settled).toBe(false)
  expect(await at.tokens(two, 'a')).toEqual(['a1'])
  at.mesh.network.heal()
  await at.mesh.until('the old host has a new boot', () => at.mesh.peers.get(one)!.driver.admitted)
  await at.mesh.clock.run(5000)
  expect((await at.tokens(zero, 'a')).slice(0, 1)).toEqual(['a1'])
})

const hooked: { reasons: string[]; starts: number; failing: number; slow: boolean } = {
  reasons: [],
  starts: 0,
  failing: 0,
  slow: false,
}
/** Adds a line at the beginning and the end of every object. */
class Hooked extends Ledger {
  static readonly actorName = 'Ledger'
  protected override async onActivate(restored: boolean): Promise<void> {
    hooked.starts++
    this.state.tokens.push(restored ? 'back' : 'born')
    if (hooked.slow) await this.context.actor('Ledger', 'other').all!()
    if (hooked.failing > 0) {
      hooked.failing--
      throw new Error(`not now: ${'and why '.repeat(10_000)}`)
    }
  }
  protected override onDeactivate(reason: DeactivateReason): void {
    hooked.reasons.push(reason)
    this.state.tokens.push(reason)
  }
}
let announcing = false
/** Sends when it starts. */
class Announcing extends Ledger {
  static readonly actorName = 'Ledger'
  protected override async onActivate(): Promise<void> {
    if (announcing && this.context.name === 'a')
      await this.context.actor('Ledger', 'other').send.add!('a is up')
  }
}
const announcingMesh = (): Promise<ActorMesh> =>
  meshOf(5, { idleMs: IDLE_MS, types: [Announcing, WideLedger] })

const hookedMesh = (): Promise<ActorMesh> => {
  Object.assign(hooked, { reasons: [], starts: 0, failing: 0, slow: false })
  return meshOf(5, { idleMs: IDLE_MS, types: [Hooked, WideLedger] })
}

test('hooks: their changes stay in the state wherever the actor goes; a crash runs none', async () => {
  const at = await hookedMesh()
  const [zero, one, two] = at.ids as [PeerId, PeerId, PeerId]
  await at.place('a', one, 'a1')
  if (at.entry('a')!.epoch === 1) await asleep(at, 'a')
  await at.move('a', two)
  await at.call(zero, 'a', 'add', 'a2')
  const before = await at.tokens(zero, 'a')
  expect(before[0]).toBe('born')
  expect(before.slice(-2)).toEqual(['back', 'a2'])
  const boot = at.boot(two)
  at.mesh.kill(two)
  await at.recovered(boot)
  expect(await at.tokens(zero, 'a')).toEqual([...before, 'back'])
})

test('[output-gate]: a host that is cut off during onActivate reveals nothing of it; the next owner starts again', async () => {
  const at = await hookedMesh()
  const [zero, one, two] = at.ids as [PeerId, PeerId, PeerId]
  await at.place('other', two, 'o1')
  await at.place('a', one, 'a1')
  await asleep(at, 'a')
  hooked.slow = true
  const asked: PeerId[] = []
  at.onFrame = ({ from, frame }) => {
    if (frame.kind === 'call' && frame.actor === at.key('other')) asked.push(from)
    return true
  }
  at.split([one], at.others(one))
  const read = watch(at.send(one, 'a', 'all'))
  await at.mesh.clock.run(1000)
  expect(read.settled).toBe(false)
  hooked.slow = false
  const tokens = await at.tokens(zero, 'a')
  expect(tokens.filter((token) => token === 'a1')).toEqual(['a1'])
  expect(asked).toEqual([])
  at.mesh.network.heal()
})

test('[send-after-commit]: sends of onActivate leave once, when their record is acknowledged', async () => {
  const at = await announcingMesh()
  const [zero, one, two] = at.ids as [PeerId, PeerId, PeerId]
  await at.place('other', two, 'o1')
  await at.place('a', one, 'a1')
  await asleep(at, 'a')
  announcing = true
  const unsaved: number[] = []
  at.onFrame = ({ from, frame }) => {
    const isSent = from === one && frame.kind === 'call' && frame.actor === at.key('other')
    if (isSent) unsaved.push(at.runtimes.get(one)!.host.savedOf(at.key('a'))!.unsaved)
    return true
  }
  await at.call(zero, 'a', 'all')
  await at.mesh.clock.run(1000)
  announcing = false
  expect(unsaved).toEqual([0])
  expect(await at.tokens(zero, 'other')).toEqual(['o1', 'a is up'])
})

test('[nothing-after-hand-over] an actor that is moved while onActivate runs reveals nothing more of that life', async () => {
  let goOn: (() => void) | undefined
  class Newborn extends Ledger {
    override async onActivate(): Promise<void> {
      const { key, epoch } = this.context
      if (key !== 'Ledger/a' || epoch > 1) return
      await new Promise<void>((resolve) => {
        goOn = resolve
      })
      await this.context.actor('Ledger', 'other').add!(`born in ${this.state.life}`)
    }
  }
  Object.defineProperty(Newborn, 'name', { value: 'Ledger' })
  const at = await meshOf(5, { types: [Newborn, WideLedger] })
  const [zero, , two] = at.ids as [PeerId, PeerId, PeerId]
  await at.place('other', two, 'o1')
  const added = at.send(zero, 'a', 'add', ['a1'])
  await at.mesh.until('its first owner starts it', () => goOn !== undefined)
  const first = at.owner('a')
  await at.move('a', at.others(first, two)[0]!)
  await at.mesh.await(added)
  goOn!()
  await at.mesh.clock.run(3000)
  // No valid record contains the state from its first owner.
  expect(await at.tokens(zero, 'other')).toEqual(['o1'])
  expect((await at.call<{ life: number }>(zero, 'a', 'all')).life).toBe(2)
})

test('kill: the life ends in the middle of a call; the state returns, and calls take effect once', async () => {
  const at = await meshOf(5)
  const [zero, one, two] = at.ids as [PeerId, PeerId, PeerId]
  await at.place('a', one, 'a1')
  await at.place('b', two, 'b1')
  await at.call(zero, 'a', 'add', 'a2')
  const { epoch } = at.entry('a')!
  // The method waits for an answer that never comes, so only the end of this life frees the actor.
  at.onFrame = ({ frame }) => !(frame.kind === 'call' && frame.id.path !== '')
  const slow = at.send(zero, 'a', 'slowly', ['s1', 'Ledger', 'b', 1])
  const behind = at.send(two, 'a', 'add', ['a3'])
  await at.mesh.clock.run(500)
  await at.mesh.await(at.runtimes.get(zero)!.restart('Ledger', 'a', { force: true }))
  expect(at.entry('a', zero)).toMatchObject({ epoch })
  at.onFrame = () => true
  await at.mesh.await(Promise.all([slow, behind]))
  const tokens = await at.tokens(zero, 'a')
  expect(tokens.slice(0, 2)).toEqual(['a1', 'a2'])
  expect([...tokens].sort()).toEqual(['a1', 'a2', 'a3', 's1'])
})

test('kill: a running method can make no more calls', async () => {
  class Looping extends Ledger {
    async loop(): Promise<void> {
      for (let n = 0; ; n++) await this.context.actor('Ledger', 'b').add!(`n${n}`)
    }
  }
  Object.defineProperty(Looping, 'name', { value: 'Ledger' })
  const at = await meshOf(5, { types: [Looping, WideLedger] })
  const [zero, one, two, three] = at.ids as [PeerId, PeerId, PeerId, PeerId]
  await at.place('a', one, 'a1')
  await at.place('b', two, 'b1')
  const looping = code(at.send(zero, 'a', 'loop'))
  await at.mesh.clock.run(500)
  await at.mesh.await(at.runtimes.get(zero)!.delete('Ledger', 'a', { force: true, keepName: true }))
  const { length } = await at.tokens(three, 'b')
  expect(length).toBeGreaterThan(10)
  await at.mesh.clock.run(3000)
  expect((await at.tokens(three, 'b')).length).toBe(length)
  expect(await at.mesh.await(looping)).toBe('ACTOR_DIED')
})

const talkative = { is: false, answers: 0 }
/** When it ends, it tries to read another actor, and ignores errors. */
class Talkative extends Ledger {
  static readonly actorName = 'Ledger'
  protected override async onDeactivate(): Promise<void> {
    for (let n = 0; talkative.is && n < 5000 && this.context.key === 'Ledger/a'; n++) {
      const answer = await this.context.actor('Ledger', 'b').all!().catch(() => undefined)
      if (answer !== undefined) talkative.answers++
    }
  }
}
test.each(['passivated', 'stopping', 'moving'] as const)(
  'kill: onDeactivate calls nobody any more and is not waited for, %s',
  async (reason) => {
    const idleMs = reason === 'passivated' ? IDLE_MS : 0
    const at = await meshOf(5, { idleMs, types: [Talkative, WideLedger] })
    const [zero, one, two] = at.ids as [PeerId, PeerId, PeerId]
    await at.place('a', one, 'a1')
    await at.place('b', two, 'b1')
    Object.assign(talkative, { is: true, answers: 0 })
    if (reason === 'stopping')
      at.runtimes
        .get(zero)!
        .delete('Ledger', 'a', { keepName: true })
        .catch(() => {})
    if (reason === 'moving') {
      const { key: shard, epoch } = at.entry('a')!
      await at.mesh.await(at.mesh.peers.get(at.head)!.driver.command({ kind: 'move', shard, epoch, to: two }))
    }
    for (let waited = 0; waited < 50 && talkative.answers === 0; waited++) await at.mesh.clock.run(100)
    expect(talkative.answers).toBeGreaterThan(0)
    const before = at.mesh.clock.now
    await at.mesh.await(at.runtimes.get(zero)!.delete('Ledger', 'a', { force: true, keepName: true }))
    expect(at.mesh.clock.now - before).toBeLessThan(1000)
    const then = talkative.answers
    await at.mesh.clock.run(3000)
    expect(talkative.answers).toBe(then)
    talkative.is = false
    expect(noticeOf(at, 'a')?.status).toBe('stopped')
    await at.mesh.await(at.runtimes.get(zero)!.create('Ledger', 'a'))
    expect(await at.tokens(zero, 'a')).toEqual([])
  },
)

test('[output-gate]: a hook that took too long can make no more calls', async () => {
  const at = await meshOf(5, { idleMs: IDLE_MS, types: [Talkative, WideLedger] })
  const [, one, two, three] = at.ids as [PeerId, PeerId, PeerId, PeerId]
  await at.place('a', one, 'a1')
  await at.place('b', two, 'b1')
  Object.assign(talkative, { is: true, answers: 0 })
  await at.mesh.clock.run(IDLE_MS * 2 + 5000)
  const { answers } = talkative
  expect(answers).toBeGreaterThan(10)
  await at.mesh.clock.run(3000)
  expect(talkative.answers).toBe(answers)
  talkative.is = false
  expect(await at.tokens(three, 'a')).toEqual(['a1'])
})

test('kill of a passivated actor, and of one whose host is lost meanwhile', async () => {
  const at = await meshOf(5, { idleMs: IDLE_MS })
  const [zero, one, two] = at.ids as [PeerId, PeerId, PeerId]
  await at.place('a', one, 'a1')
  await asleep(at, 'a')
  await at.mesh.await(at.runtimes.get(zero)!.restart('Ledger', 'a', { force: true }))
  expect(await at.tokens(two, 'a')).toEqual(['a1'])
  const victim = at.owner('a')
  const from = at.others(victim)[0]!
  at.split([victim], at.others(victim))
  const killing = at.runtimes.get(from)!.restart('Ledger', 'a', { force: true, timeoutMs: 60_000 })
  await at.mesh.await(killing, 60_000)
  expect(await at.tokens(from, 'a')).toEqual(['a1'])
  at.mesh.network.heal()
})

test('kill without restart: later calls fail with ACTOR_DIED; create makes a new actor', async () => {
  const at = await meshOf(5)
  const [zero, one, two] = at.ids as [PeerId, PeerId, PeerId]
  await at.place('a', one, 'a1')
  await at.mesh.await(at.runtimes.get(zero)!.delete('Ledger', 'a', { force: true, keepName: true }))
  expect(noticeOf(at, 'a', zero)?.status).toBe('stopped')
  for (const from of [zero, one, two])
    expect(await code(at.mesh.await(at.send(from, 'a', 'all')))).toBe('ACTOR_DIED')
  await at.mesh.await(at.runtimes.get(zero)!.create('Ledger', 'a'))
  expect(await at.tokens(two, 'a')).toEqual([])
})

test('a late call to a deleted actor has no effect, and the name begins again', async () => {
  const at = await meshOf(5, { idleMs: IDLE_MS })
  const [zero, one, two, three] = at.ids as [PeerId, PeerId, PeerId, PeerId]
  await at.place('a', one, 'old')
  let late: SentFrame | undefined
  at.onFrame = (sent) => {
    if (sent.from === three && sent.frame.kind === 'call') late ??= sent
    return true
  }
  expect(await code(at.mesh.await(at.send(three, 'a', 'addThenThrow', ['never'])))).toBe('ACTOR_ERROR')
  const life = () => at.mesh.await(at.runtimes.get(zero)!.directory.entryOf(at.key('a')))
  const before = await life()
  await at.mesh.await(at.runtimes.get(zero)!.delete('Ledger', 'a'))
  expect(await at.exists('a', zero)).toBe(false)
  const again = { ...late!, frame: { ...late!.frame, method: 'add' } as SentFrame['frame'] }
  for (const id of at.ids) at.repeat(again, id)
  await at.mesh.clock.run(4000)
  expect(await at.exists('a')).toBe(false)
  // A call creates a missing actor, as if it had never existed.
  await at.place('a', one, 'new')
  for (const id of at.ids) at.repeat(again, id)
  await at.mesh.clock.run(4000)
  expect(await at.tokens(two, 'a')).toEqual(['new'])
  const after = await life()
  expect(after.incarnation).toBeGreaterThan(before.incarnation)
  const boot = at.boot(one)
  at.mesh.kill(one)
  await at.recovered(boot)
  expect(await at.tokens(two, 'a')).toEqual(['new'])
})

test('a peer that was cut off does not repeat the creation of an actor that others have stopped since', async () => {
  const at = await meshOf(5)
  const [zero, one] = at.ids as [PeerId, PeerId]
  const boot = at.boot(one)
  await at.tokens(one, 'a')
  await at.move('a', zero)
  at.onFrame = ({ to }) => to !== one
  const created = code(at.runtimes.get(one)!.create('Ledger', 'a'))
  await at.mesh.clock.run(500)
  at.split([one], at.others(one))
  at.onFrame = () => true
  await at.recovered(boot)
  await at.mesh.await(at.runtimes.get(zero)!.delete('Ledger', 'a', { keepName: true }))
  at.mesh.network.heal()
  await at.mesh.clock.run(10_000)
  expect(await code(at.tokens(zero, 'a'))).toBe('ACTOR_DIED')
  expect(await at.mesh.await(created)).toBe('CALL_EXPIRED')
})

test.each([2, 3, 4])(
  '[command-applies-once]: what a peer asked for before it was given up is asked for again under its next boot, seed %i',
  async (seed) => {
    const at = await meshOf(5, { seed })
    const [zero, one] = at.ids as [PeerId, PeerId]
    await at.place('b', zero, 'b1')
    const boot = at.boot(one)
    let isCut = false
    let isAnswered = false
    at.mesh.network.fate = (from, to, message) => {
      // The peer first hears that its command has no effect, then the reason, and finally both at once.
      if (to === one && message.kind === 'done') isAnswered ||= isCut
      if (isCut && !isAnswered && to === one && message.kind === 'records') return 'lost'
      if (isCut || from !== one || message.kind !== 'cmd' || message.issued.command.kind !== 'move') return 0
      isCut = true
      at.split([one], at.others(one))
      return 'lost'
    }
    const { key: shard, epoch } = at.entry('b')!
    const moved = at.mesh.peers.get(one)!.driver.command({ kind: 'move', shard, epoch }, 60_000)
    await at.mesh.until('it is cut off', () => isCut)
    await at.recovered(boot)
    at.mesh.network.heal()
    await at.mesh.await(moved, 90_000)
    await at.mesh.until('it has moved', () => at.entry('b')!.epoch > epoch)
  },
)

test.each(LEDGER_KINDS)(
  '[seal-or-hand-over]: delete while the host is cut off: the name is not free before the host is recovered, %s',
  async (_, types) => {
    const at = await meshOf(5, { types })
    const [zero, one, two] = at.ids as [PeerId, PeerId, PeerId]
    await at.place('a', one, 'old')
    const boot = at.boot(one)
    at.split([one], at.others(one))
    const write = watch(at.send(one, 'a', 'add', ['lost']))
    await at.mesh.await(at.runtimes.get(zero)!.delete('Ledger', 'a', { timeoutMs: 60_000 }), 60_000)
    expect(at.registry(zero).boots.get(boot)?.status).toBe('dead')
    expect(write.settled).toBe(false)
    await at.call(two, 'a', 'add', 'new')
    at.mesh.network.heal()
    await at.mesh.until('the old host has a new boot', () => {
      const { driver } = at.mesh.peers.get(one)!
      return driver.boot !== boot && driver.admitted
    })
    expect(await at.tokens(one, 'a')).toEqual(['new'])
  },
)

test.each([3, 5, 6])(
  'a caller that has not heard of a deletion reaches the new actor, and never the deleted one, seed %i',
  async (seed) => {
    const at = await meshOf(5, { seed })
    const [zero, one, two, three] = at.ids as [PeerId, PeerId, PeerId, PeerId]
    await at.place('a', one, 'old')
    await at.mesh.until('three knows where it is', () => at.entry('a', three)?.owner === at.boot(one))
    at.mesh.network.fate = (_from, to, { kind }) => (to === three && kind === 'records' ? 'lost' : 0)
    await at.mesh.await(at.runtimes.get(zero)!.delete('Ledger', 'a'))
    const early = code(at.send(three, 'a', 'add', ['early']))
    await at.mesh.clock.run(500)
    // Created again at the same owner, so only the numbers of its life distinguish the two.
    await at.place('a', one, 'new')
    const late = code(at.send(three, 'a', 'add', ['late']))
    const read = code(at.send(three, 'a', 'all'))
    await at.mesh.clock.run(2000)
    at.mesh.network.fate = undefined
    expect(await at.mesh.await(Promise.all([early, late, read]))).not.toContain('ACTOR_DIED')
    expect((await at.tokens(two, 'a')).toSorted()).toEqual(['early', 'late', 'new'])
  },
)

/** Ledger `a` was deleted, and the registry of `behind` has not changed since. */
async function deletedUnheard(): Promise<{ at: ActorMesh; host: PeerId; behind: PeerId }> {
  const at = await meshOf(5)
  const [zero, host, , behind] = at.ids as [PeerId, PeerId, PeerId, PeerId]
  await at.place('a', host, 'old')
  await at.place('b', host, 'other')
  await at.mesh.until('it is known', () => at.entry('b', behind)?.owner === at.boot(host))
  at.mesh.network.fate = (_from, to, { kind }) => (to === behind && kind === 'records' ? 'lost' : 0)
  await at.mesh.await(at.runtimes.get(zero)!.delete('Ledger', 'a'))
  return { at, host, behind }
}

test('a call after a deletion creates the actor, also if later calls overtake it', async () => {
  const { at, behind } = await deletedUnheard()
  at.onFrame = ({ frame }) => !(frame.kind === 'call' && frame.actor === at.key('a'))
  const call = at.send(behind, 'a', 'add', ['new'])
  await at.call(behind, 'b', 'add', 'later')
  at.mesh.network.fate = undefined
  at.onFrame = () => true
  await at.mesh.await(call)
  expect(await at.tokens(behind, 'a')).toEqual(['new'])
})

test('a call after a deletion creates the actor if the former host is gone', async () => {
  const { at, host, behind } = await deletedUnheard()
  at.mesh.kill(host)
  await at.mesh.clock.run(200)
  const call = at.send(behind, 'a', 'add', ['new'])
  await at.mesh.clock.run(200)
  at.mesh.network.fate = undefined
  await at.mesh.await(call)
  expect(await at.tokens(behind, 'a')).toEqual(['new'])
})

test('a call that the deleted actor has run is not run by a new one, although its answer was lost', async () => {
  const at = await meshOf(5)
  const [zero, one, , three] = at.ids as [PeerId, PeerId, PeerId, PeerId]
  await at.place('a', one, 'old')
  await at.mesh.until('it is known', () => at.entry('a', three)?.owner === at.boot(one))
  at.onFrame = ({ to }) => to !== three
  const call = code(at.send(three, 'a', 'add', ['once']))
  await at.mesh.clock.run(500)
  await at.mesh.await(at.runtimes.get(zero)!.delete('Ledger', 'a'))
  at.onFrame = () => true
  expect(await at.mesh.await(call)).toMatch('"size":2')
  expect(await at.exists('a')).toBe(false)
})

test('a forced deletion fails the running call, and the waiting one reaches the next actor', async () => {
  const at = await meshOf(5)
  const [zero, one, two] = at.ids as [PeerId, PeerId, PeerId]
  await at.place('a', one, 'old')
  await at.place('b', two, 'b1')
  at.onFrame = ({ frame }) => !(frame.kind === 'call' && frame.id.path !== '')
  const slow = at.send(zero, 'a', 'slowly', ['s1', 'Ledger', 'b', 1])
  await at.mesh.clock.run(500)
  const behind = at.send(two, 'a', 'add', ['late'])
  await at.mesh.clock.run(500)
  await at.mesh.await(at.runtimes.get(two)!.delete('Ledger', 'a', { force: true }))
  expect(await code(at.mesh.await(slow))).toBe('ACTOR_DIED')
  await at.mesh.await(behind)
  expect(await at.tokens(zero, 'a')).toEqual(['late'])
})

test('a start that throws at every owner is retried, shows its cause meanwhile, and works once it is repaired', async () => {
  const at = await hookedMesh()
  const [zero, one, two] = at.ids as [PeerId, PeerId, PeerId]
  await at.place('a', one, 'a1')
  hooked.failing = 8
  const boot = at.boot(one)
  at.mesh.kill(one)
  await at.recovered(boot)
  const read = at.call<{ tokens: string[] }>(zero, 'a', 'all')
  await at.mesh.until('it has failed a few times', () => hooked.failing < 4)
  expect(noticeOf(at, 'a')).toMatchObject({ status: 'failing', text: expect.stringContaining('not now') })
  // The registry is on every disk, so it contains only the beginning of a cause.
  expect(noticeOf(at, 'a')!.text.length).toBeLessThan(1100)
  expect((await read).tokens.filter((token) => token === 'back').length).toBeGreaterThan(0)
  expect(await at.tokens(two, 'a')).toContain('a1')
  await at.mesh.until('its cause is gone', () => noticeOf(at, 'a') === undefined)
})

test('a failed start halts an actor also at its next owner, although the registry never hears of it', async () => {
  class Brittle extends Hooked {
    static override readonly options = { ...Ledger.options, maxRestarts: 0 }
  }
  const at = await meshOf(5, { idleMs: IDLE_MS, types: [Brittle, WideLedger] })
  Object.assign(hooked, { reasons: [], starts: 0, failing: 0, slow: false })
  const one = at.others(at.head)[0]!
  await at.place('a', one, 'a1')
  await asleep(at, 'a')
  at.mesh.network.fate = (_from, _to, message) =>
    message.kind === 'cmd' && message.issued.command.kind === 'notice' ? 'lost' : 0
  hooked.failing = 1
  await expect(at.call(one, 'a', 'add', 'a2')).rejects.toThrow('not now')
  at.mesh.kill(one)
  await expect(at.call(at.head, 'a', 'add', 'a3')).rejects.toThrow('not now')
  await at.mesh.await(at.runtimes.get(at.head)!.restart('Ledger', 'a'))
  expect((await at.tokens(at.head, 'a')).filter((token) => token.startsWith('a'))).toEqual(['a1'])
})

test('crash loop: an actor that ends its hosts is slowed down, and halted after maxRestarts', async () => {
  const down: number[] = []
  let meltdown = (_peer: string): void => {}
  class Doomed extends Ledger {
    static readonly actorName = 'Ledger'
    static override readonly options = { ...Ledger.options, maxRestarts: 6 }
    override size(_time = 0): never {
      meltdown(this.context.peer)
      throw new Error('its process is gone')
    }
  }
  const at = await meshOf(5, { types: [Doomed, WideLedger] })
  await at.place('a', at.ids[1]!, 'a1')
  meltdown = (peer) => {
    down.push(at.mesh.clock.now)
    at.mesh.kill(at.ids.find((id) => id === peer)!)
  }
  const isOver = () =>
    at.live.some(({ id, driver }) => driver.registry && noticeOf(at, 'a', id)?.status === 'halted')
  for (let time = 0; time < 200 && !isOver(); time++) {
    at.send(at.live[time % at.live.length]!.id, 'a', 'size', [time], 900) // a different call each time, so none of them is blamed twice
    await at.mesh.clock.run(1000)
    for (const id of at.ids) if (!at.mesh.peers.has(id)) await at.mesh.start(id)
  }
  expect(down.length).toBe(7)
  // The first three follow each other directly. Then come pauses of 0.5 s, and of 1 s, in addition to the recovery.
  const pauses = down.slice(1).map((at, index) => at - down[index]!)
  // A recovery takes half a second if the first peer that it asks is gone, too.
  expect(Math.max(...pauses.slice(0, 2))).toBeLessThan(650)
  expect(pauses[3]).toBeGreaterThan(500)
  expect(Math.min(...pauses.slice(4))).toBeGreaterThan(1000)
  await expect(at.tokens(at.live[0]!.id, 'a')).rejects.toThrow('6 restart(s) are used up')
})

test('a passivated actor is loaded for its alarm, and no actor is passivated before its sends have arrived', async () => {
  const at = await meshOf(5, { idleMs: IDLE_MS })
  const [zero, one, two] = at.ids as [PeerId, PeerId, PeerId]
  await at.place('a', one, 'a1')
  await at.place('b', two, 'b1')
  await at.call(zero, 'a', 'arm', 'l1', 20_000)
  await asleep(at, 'a')
  expect(at.runtimes.get(one)!.host.taskQueue.alarms).toBe(1)
  await at.mesh.clock.run(20_000)
  await asleep(at, 'a')
  expect(await at.tokens(zero, 'a')).toEqual(['a1', 'l1', 'l1.rung'])
  // Its sends are held back for a while.
  let blocked = true
  at.onFrame = ({ frame }) => !(blocked && frame.kind === 'call' && frame.id.caller.startsWith('actor:'))
  await at.call(zero, 'a', 'post', 's1', 'Ledger', 'b')
  await at.mesh.clock.run(IDLE_MS * 3)
  expect(at.runtimes.get(one)!.host.count).toBe(1)
  blocked = false
  await asleep(at, 'a')
  expect(await at.tokens(zero, 'b')).toEqual(['b1', 's1.sent'])
})

test('the alarm of a passivated actor runs once, even if the host dies or the actor moves before', async () => {
  const at = await meshOf(5, { idleMs: IDLE_MS })
  const [zero, one, two, three] = at.ids as [PeerId, PeerId, PeerId, PeerId]
  for (const name of ['a', 'b']) {
    await at.place(name, one, `${name}1`)
    await at.call(zero, name, 'arm', 'l', 25_000)
  }
  await asleep(at, 'a')
  await at.move('b', two)
  const boot = at.boot(one)
  at.mesh.kill(one)
  await at.recovered(boot)
  await at.mesh.clock.run(35_000)
  for (const name of ['a', 'b']) expect(await at.tokens(three, name)).toEqual([`${name}1`, 'l', 'l.rung'])
})

test('the journal of a passivated actor is rolled, and its alarm still runs', async () => {
  const at = await meshOf(5, { idleMs: IDLE_MS, settings: { journalMaxBlocks: 8 } })
  const [zero, one] = at.ids as [PeerId, PeerId]
  await at.place('a', one, 'a1')
  await at.call(zero, 'a', 'arm', 'l', 40_000)
  await at.place('busy', one, 'b0')
  await at.mesh.until('a is passive', () => at.runtimes.get(one)!.host.passive > 0)
  for (let n = 1; n <= 40; n++) await at.call(zero, 'busy', 'add', `b${n}`)
  await at.mesh.clock.run(45_000)
  expect(await at.tokens(zero, 'a')).toEqual(['a1', 'l', 'l.rung'])
})

test('[repeat-outlives-actor] a send to a free name does not reach a later actor of that name', async () => {
  const at = await meshOf(5)
  const [zero, one] = at.ids as [PeerId, PeerId]
  await at.place('a', one, 'a1')
  const other = (name: string) => at.runtimes.get(zero)!.delete('Ledger', name)
  // A name that was used before, so its numbers begin higher.
  await at.call(zero, 'b', 'add', 'old')
  await at.mesh.await(other('b'))
  let lost = 0
  const lose = { answers: true }
  at.onFrame = ({ frame, to }) => {
    const isAnswer = lose.answers && frame.kind === 'answer' && to === one && frame.answer.kind === 'result'
    if (isAnswer) lost++
    return !isAnswer
  }
  await at.call(zero, 'a', 'post', 's', 'Ledger', 'b')
  await at.mesh.until(
    'it has arrived, and nobody knows',
    () => lost > 0 || at.entry('b')?.owner === at.boot(one),
  )
  expect(await at.tokens(zero, 'b')).toEqual(['s.sent'])
  const boot = at.boot(one)
  at.mesh.kill(one)
  await at.mesh.await(other('b'), 60_000)
  await at.recovered(boot)
  lose.answers = false
  await at.call(zero, 'b', 'add', 'new')
  await at.mesh.clock.run(20_000)
  expect(await at.tokens(zero, 'b')).toEqual(['new'])
})

test('a forced deletion frees the name, although the peer that has asked for it crashes', async () => {
  const at = await meshOf(5)
  const [zero, one, two] = at.ids as [PeerId, PeerId, PeerId]
  await at.place('a', one, 'old')
  watch(at.runtimes.get(two)!.delete('Ledger', 'a', { force: true }))
  await at.mesh.until('it is ending', () => at.runtimes.get(one)!.host.savedOf(at.key('a'))?.unsaved !== 0)
  at.mesh.kill(two)
  await at.call(zero, 'a', 'add', 'new')
  expect(await at.tokens(zero, 'a')).toEqual(['new'])
})
