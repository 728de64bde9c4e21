// Directed scenarios of a change of owner: what the old owner may still do, and what the new one has to wait for.

import { describe, expect, test } from 'vitest'
import type { LogKey, PeerId } from '../mesh/ids.ts'
import { defaultMeshSettings } from '../mesh/settings.ts'
import { sweep } from '../test/sweep.ts'
import { nameOf } from '../testnet/in-process/mesh.ts'
import type { ActorMesh, ActorMeshOptions, SentFrame } from './actor-mesh.ts'
import { code, LEDGER_KINDS, meshOf, noticeOf, watch } from './actor-stage.ts'
import { Ledger, type Seen, WideLedger } from './ledger.ts'

/** Asks the head for a move, and waits only for its commit. */
async function beginMove(at: ActorMesh, name: string, to: PeerId): Promise<void> {
  const { key: shard, epoch } = at.entry(name)!
  const { driver } = at.mesh.peers.get(at.head)!
  await at.mesh.await(driver.command({ kind: 'move', shard, epoch, to }))
}

/** The head does not hear that this peer has handed over an actor, until the messages pass again. */
function holdHandOvers(at: ActorMesh, peer: PeerId): { readonly came: boolean } {
  const report = { came: false }
  at.mesh.network.fate = (from, _to, message) => {
    if (from !== peer || message.kind !== 'cmd' || message.issued.command.kind !== 'handedOver') return 0
    report.came = true
    return 'lost'
  }
  return report
}

test('[nothing-after-hand-over]: between its hand-over and the commit of that, an actor answers nothing', async () => {
  const at = await meshOf(5)
  const [zero, one, two, three] = at.ids as [PeerId, PeerId, PeerId, PeerId]
  await at.place('a', one, 'a1')
  const report = holdHandOvers(at, one)
  await beginMove(at, 'a', two)
  await at.mesh.until('its record is acknowledged', () => report.came)
  const late = at.send(three, 'a', 'add', ['late'])
  const seen = watch(late)
  await at.mesh.clock.run(2000)
  expect(seen.settled).toBe(false)
  at.mesh.network.fate = undefined
  expect(((await at.mesh.await(late, 90_000)) as Seen).size).toBe(2)
  await at.mesh.until('it moved', () => at.entry('a', zero)!.owner === at.boot(two))
  expect(await at.tokens(zero, 'a')).toEqual(['a1', 'late'])
})

test.each(LEDGER_KINDS)(
  '[nothing-after-hand-over]: a call that waited for a state is not executed if the state has moved, %s',
  async (_, types) => {
    const at = await meshOf(7, { types })
    const [zero, one] = at.ids as [PeerId, PeerId]
    await at.place('a', one, 'a1')
    await at.place('b', zero, 'b1')
    const [between, end] = at.others(zero, one, ...at.replicas('a')) as [PeerId, PeerId]
    let held = true
    at.onRestore = (asker) => !held || asker !== between
    await at.move('a', between)
    const waiting = at.send(zero, 'a', 'slowly', ['a2', 'Ledger', 'b', 3])
    await at.mesh.clock.run(500)
    const report = holdHandOvers(at, between)
    await beginMove(at, 'a', end)
    await at.mesh.until('its owner knows', () => at.entry('a', between)?.status.kind === 'moving')
    held = false
    await at.mesh.until('its record is acknowledged', () => report.came)
    const seen = watch(waiting)
    await at.mesh.clock.run(2000)
    expect(seen.settled).toBe(false)
    at.mesh.network.fate = undefined
    expect(((await at.mesh.await(waiting, 90_000)) as Seen).size).toBe(2)
    await at.mesh.until('it moved on', () => at.entry('a', zero)!.owner === at.boot(end))
    expect(await at.tokens(zero, 'a')).toEqual(['a1', 'a2'])
  },
)

test('[no-segment-skipped]: a new owner that cannot read the state waits for it', async () => {
  const at = await meshOf(7)
  const [zero, one] = at.ids as [PeerId, PeerId]
  await at.place('a', one, 'a1')
  const [next] = at.others(zero, one, ...at.replicas('a')) as [PeerId]
  let held = true
  at.onRestore = (asker) => !held || asker !== next
  await at.move('a', next)
  const reading = at.send(zero, 'a', 'all')
  const seen = watch(reading)
  await at.mesh.clock.run(8000)
  expect(seen.settled).toBe(false)
  held = false
  expect(await at.mesh.await(reading, 90_000)).toMatchObject({ tokens: ['a1'] })
})

test('a read that waits for a rolled journal is confirmed by the next one', async () => {
  const at = await meshOf(6)
  const [zero, one] = at.ids as [PeerId, PeerId]
  await at.place('a', one, 'a1')
  for (const replica of at.replicas('a')) if (replica !== one) at.mesh.kill(replica)
  const reader = at.others(zero, one)[0]!
  expect(await at.tokens(reader, 'a')).toEqual(['a1'])
})

test('[confirm-in-fresh-round] joinRunningRound: a round that began before a read proves nothing about it', async () => {
  const at = await meshOf(5)
  const [zero, one] = at.ids as [PeerId, PeerId]
  await at.place('a', one, 'a1')
  const boot = at.boot(one)
  at.mesh.network.trace = (from, _to, { kind }) => {
    if (from !== one || kind !== 'confirm') return
    at.mesh.network.trace = undefined
    at.mesh.freeze(one)
  }
  watch(at.send(one, 'a', 'all'))
  await at.recovered(boot)
  await at.call(zero, 'a', 'add', 'a2')
  // This comes first when the peer continues, before the confirmations of its round.
  const read = at.send(one, 'a', 'all')
  await at.mesh.clock.run(1)
  at.mesh.thaw(one)
  const answer = await code(at.mesh.await(read, 90_000))
  if (answer !== 'CALL_EXPIRED') expect(JSON.parse(answer)).toMatchObject({ tokens: ['a1', 'a2'] })
})

test('[confirm-widens] a read asks one other replica, and soon another if that one is silent', async () => {
  const at = await meshOf(3)
  const { clock, network } = at.mesh
  const host = at.ids.find((id) => id !== at.head)!
  await at.place('a', host, 'a1')
  await at.tokens(host, 'a')
  let asked: PeerId[] = []
  let silent: PeerId | undefined
  network.fate = (from, to, { kind }) => {
    if (from !== host || kind !== 'confirm') return 0
    asked.push(to)
    return to === silent ? 'lost' : 0
  }
  const reads = 20
  for (let n = 0; n < reads; n++) await at.tokens(host, 'a')
  expect(asked.length).toBeLessThan(2 * reads)
  for (silent of at.ids.filter((id) => id !== host)) {
    const since = clock.now
    expect(await at.tokens(host, 'a')).toEqual(['a1'])
    expect(clock.now - since).toBeLessThan(defaultMeshSettings.resendMs / 2)
    asked = []
    await at.tokens(host, 'a')
    expect(asked[0]).not.toBe(silent)
  }
})

test('newestJournalWins: the state comes from the newest epoch, even if its journal is old', async () => {
  const at = await meshOf(5)
  const [zero, one, two] = at.ids as [PeerId, PeerId, PeerId]
  await at.place('old', two, 'o1') // its journal is older than the other one
  await at.place('a', one, 'a1')
  // The head never learns that the older journal is unnecessary.
  at.mesh.network.fate = (from, _to, message) =>
    from === two && message.kind === 'cmd' && message.issued.command.kind === 'trim' ? 'lost' : 0
  await at.move('a', two)
  await at.call(zero, 'a', 'add', 'a2')
  const boot = at.boot(two)
  at.mesh.kill(two)
  await at.recovered(boot)
  expect(at.entry('a', zero)!.segments.length).toBeGreaterThan(1)
  expect(await at.tokens(zero, 'a')).toEqual(['a1', 'a2'])
})

test('[latest-attempt-counts]: an error of the old owner does not end a call that the new one has', async () => {
  const at = await meshOf(5)
  const [zero, one, two, three] = at.ids as [PeerId, PeerId, PeerId, PeerId]
  await at.place('a', one, 'a1')
  let held = true
  let late: SentFrame | undefined
  let again = false
  at.onFrame = (sent) => {
    if (sent.frame.kind === 'call' && sent.from === three && sent.to === two) again = true
    if (sent.frame.kind !== 'answer' || sent.to !== three || sent.frame.answer.kind !== 'error') return true
    late ??= sent
    return !held
  }
  const call = at.send(three, 'a', 'addThenThrow', ['never'])
  const seen = watch(call)
  await at.mesh.until('it threw', () => late !== undefined)
  await at.move('a', two)
  await at.mesh.until('it is sent to the new owner', () => again)
  at.repeat(late!, three)
  await at.mesh.clock.run(500)
  expect(seen.settled).toBe(false)
  held = false
  expect(await code(at.mesh.await(call, 90_000))).toBe('ACTOR_ERROR')
  expect(await at.tokens(zero, 'a')).toEqual(['a1'])
})

test('[latest-attempt-counts]: the old owner has changed nothing, but the new one does', async () => {
  const at = await meshOf(5)
  const [zero, one, two, three] = at.ids as [PeerId, PeerId, PeerId, PeerId]
  await at.place('a', one, 'a1')
  const held: SentFrame[] = []
  at.onFrame = (sent) => {
    const isHeld = sent.to === three && sent.frame.kind === 'answer' && sent.frame.answer.kind === 'result'
    if (isHeld) held.push(sent)
    return !isHeld
  }
  const call = at.send(three, 'a', 'addAfter', ['a3', 'a2'])
  await at.mesh.until('the old owner has said no', () => held.length > 0)
  await at.call(zero, 'a', 'add', 'a2')
  await at.move('a', two)
  await at.mesh.until('the new owner has said yes', () => held.some(({ from }) => from === two))
  at.onFrame = () => true
  at.repeat(held[0]!, three)
  const answer = await at.mesh.await(call, 90_000)
  expect(await at.tokens(zero, 'a')).toEqual(['a1', 'a2', 'a3'])
  expect(answer).toBe(true)
})

test('a caller whose old registry shows an actor as stopped reaches the next one', async () => {
  const at = await meshOf(5)
  const [zero, , , three] = at.ids as [PeerId, PeerId, PeerId, PeerId]
  await at.call(zero, 'a', 'add', 'a1')
  const runtime = at.runtimes.get(zero)!
  await at.mesh.await(runtime.delete('Ledger', 'a', { keepName: true }))
  await at.mesh.until('all know', () => noticeOf(at, 'a', three)?.status === 'stopped')
  at.mesh.network.fate = (_from, to, { kind }) => (to === three && kind === 'records' ? 'lost' : 0)
  await at.mesh.await(runtime.create('Ledger', 'a'))
  await at.call(zero, 'a', 'add', 'new')
  const reading = at.send(three, 'a', 'all')
  await at.mesh.clock.run(300)
  at.mesh.network.fate = undefined
  expect(await at.mesh.await(reading, 90_000)).toMatchObject({ tokens: ['new'] })
})

test('[read-only-committed]: who follows another actor from the same journal brings what was written there since', async () => {
  const at = await meshOf(7)
  const [zero, one] = at.ids as [PeerId, PeerId]
  await at.place('a', one, 'a1')
  await at.place('b', one, 'b1')
  const [next] = at.others(zero, one, ...at.replicas('a')) as [PeerId] // it has to request the journal
  await at.move('a', next)
  expect(await at.tokens(zero, 'a')).toEqual(['a1'])
  await at.call(zero, 'b', 'add', 'b2')
  await at.move('b', next)
  expect(await at.tokens(zero, 'b')).toEqual(['b1', 'b2'])
})

test('a block that can’t be read keeps those waiting who may need it, and nobody else', async () => {
  const hosts = new Set(['01'])
  const describe = (id: PeerId) => ({ canHost: hosts.has(id.slice(-2)) })
  const at = await meshOf(7, { describe, settings: { rebalanceMoves: 0 } })
  const [zero, one] = at.ids as [PeerId, PeerId]
  await at.call(zero, 'before', 'add', 'x')
  const [next] = at.others(zero, one, ...at.replicas('before')) as [PeerId] // it has to request the journal
  hosts.add(next.slice(-2))
  at.mesh.kill(next)
  await at.mesh.start(next)
  await at.mesh.until('it is admitted', () => at.mesh.peers.get(next)!.driver.admitted)
  const { driver } = at.mesh.peers.get(one)!
  const journal = await at.mesh.await(driver.journal(at.entry('before')!.options.class))
  await at.mesh.await(journal.append(new Uint8Array([99]))) // a block of a later release
  for (const name of ['b', 'c']) await at.call(zero, name, 'add', name)
  at.mesh.kill(one)
  const waiting = at.send(zero, 'before', 'all', [], 20_000)
  expect(await Promise.all(['b', 'c'].map((name) => at.tokens(zero, name)))).toEqual([['b'], ['c']])
  await expect(at.mesh.await(waiting)).rejects.toThrow('format 99')
})

test('[wake-on-relevant-change]: a call that waits goes to the new owner of its actor as soon as its peer knows it', async () => {
  const at = await meshOf(5)
  const [zero, one] = at.ids as [PeerId, PeerId]
  await at.place('a', one, 'a1')
  const boot = at.boot(one)
  at.mesh.network.fate = (_from, _to, { kind }) => (kind === 'seal' ? 'lost' : 0)
  at.mesh.kill(one)
  const call = at.send(zero, 'a', 'add', ['a2'])
  await at.mesh.clock.run(5000)
  at.mesh.network.fate = undefined
  let sentAt = 0
  at.onFrame = ({ frame, from, to }) => {
    if (frame.kind === 'call' && from === zero && to !== one) sentAt ||= at.mesh.clock.now
    return true
  }
  await at.mesh.until('its peer knows', () => at.entry('a', zero)!.owner !== boot)
  const knownAt = at.mesh.clock.now
  expect(await at.mesh.await(call)).toMatchObject({ size: 2 })
  expect(sentAt - knownAt).toBeLessThan(10)
})

test('[copy-without-object]: an actor whose start fails keeps no journal of its lost host', async () => {
  let fails = false
  class Failing extends Ledger {
    static readonly actorName = 'Ledger'
    protected override onActivate(): void {
      if (fails) throw new Error('its database is down')
    }
  }
  const at = await meshOf(5, { types: [Failing, WideLedger] })
  const [, one] = at.ids as [PeerId, PeerId]
  await at.place('a', one, 'a1')
  const lost = at.boot(one)
  fails = true
  at.mesh.kill(one)
  await at.recovered(lost)
  await at.mesh.until('it is copied', () => at.entry('a')!.segments.length === 0, 10_000)
  expect(at.entry('a')!.status.kind).toBe('running')
})

sweep([1, 2, 3])(
  'seed %d: a new owner that had no actors writes to live replicas only, so its loss is survived at once',
  async (seed) => {
    const busy = nameOf(4)
    let allHaveTheClass = false
    const at = await meshOf(7, {
      seed,
      settings: { rebalanceMoves: 0 },
      describe: (id) => (allHaveTheClass || id === busy ? {} : { types: [] }),
    })
    const names = Array.from({ length: 40 }, (_, n) => `no ${n}`)
    const { driver } = at.mesh.peers.get(busy)!
    // The shards are placed while only `busy` can own them.
    for (const name of names)
      await at.mesh.await(driver.command({ kind: 'shard', actor: at.key(name), owner: null }))
    allHaveTheClass = true
    for (const id of at.others(busy)) {
      const boot = at.boot(id)
      at.mesh.kill(id)
      await at.mesh.start(id)
      await at.recovered(boot)
    }
    await at.mesh.clock.run(10_000)
    for (const name of names) await at.call(busy, name, 'add', 'first')
    expect(new Set(names.map((name) => at.owner(name)))).toEqual(new Set([busy]))
    await at.mesh.clock.run(1000)
    const lost = at.boot(busy)
    at.mesh.kill(busy)
    await at.recovered(lost)
    await at.mesh.clock.run(2000)
    at.mesh.kill(at.owner(names[0]!))
    for (const name of names) expect(await at.tokens(at.others()[0]!, name)).toEqual(['first'])
  },
)

/** Drops all messages about the logs that `isSilent` names. The links stay good, so nobody knows why. */
function silenceLogs(at: ActorMesh, isSilent: (log: LogKey) => boolean): void {
  at.mesh.network.fate = (from, to, message) =>
    from !== to && message.kind === 'append' && isSilent(message.log) ? 'lost' : 0
}

/** Rolls the present journal of the actor's host, as the head would. */
async function roll(at: ActorMesh, name: string): Promise<void> {
  const present = (): LogKey => at.journals(name).at(-1)!.key
  const journal = present()
  const head = at.mesh.peers.get(at.head)!.driver
  at.mesh.peers.get(at.owner(name))!.driver.message(head.self, head.boot, { kind: 'roll', journal })
  await at.mesh.until('it is rolled', () => present() !== journal)
}

const isUnsaved = (at: ActorMesh, name: string): boolean =>
  at.runtimes.get(at.owner(name))!.host.savedOf(at.key(name))!.unsaved > 0

describe('[rewrite-after-roll]: a record lies in a journal that no replica answers, and that journal is rolled', () => {
  /** A few round trips. The old journal is closed only after 2 s. */
  const AT_ONCE_MS = 200

  async function withSilentJournal(options?: ActorMeshOptions) {
    const at = await meshOf(5, options)
    const [zero, one] = at.ids as [PeerId, PeerId]
    await at.place('a', one, 'a1')
    const { key } = at.journals('a').at(-1)!
    silenceLogs(at, (log) => log === key)
    return { at, zero, one }
  }

  async function expectAfterRoll(at: ActorMesh, isDone: () => boolean): Promise<void> {
    await at.mesh.clock.run(AT_ONCE_MS)
    expect(isDone()).toBe(false)
    await roll(at, 'a')
    await at.mesh.until('it is done', isDone, AT_ONCE_MS)
  }

  test('a call is answered at once, and survives its host', async () => {
    const { at, zero, one } = await withSilentJournal()
    const seen = watch(at.send(zero, 'a', 'add', ['a2']))
    await expectAfterRoll(at, () => seen.settled)
    at.mesh.network.fate = undefined
    at.mesh.kill(one)
    expect(await at.tokens(zero, 'a')).toEqual(['a1', 'a2'])
  })

  test('a new actor gets its first record at once', async () => {
    const { at, zero } = await withSilentJournal({ describe: (id) => ({ canHost: id === nameOf(1) }) })
    const seen = watch(at.send(zero, 'new', 'size'))
    await expectAfterRoll(at, () => seen.settled)
  })

  test('a move ends at once', async () => {
    const [, [, dedicated]] = LEDGER_KINDS // whose actors write a hand-over record
    const { at, zero } = await withSilentJournal({ types: dedicated })
    await beginMove(at, 'a', zero)
    await expectAfterRoll(at, () => at.owner('a') === zero)
    expect(await at.tokens(zero, 'a')).toEqual(['a1'])
  })

  test('a shard that moves meanwhile takes its sleepers in that journal along', async () => {
    const { at, zero } = await withSilentJournal({ idleMs: 100, settings: { shards: 1 } })
    const { network, clock } = at.mesh
    const { fate } = network
    network.fate = undefined
    await clock.run(1000)
    network.fate = (from, to, message) =>
      message.kind === 'cmd' && message.issued.command.kind === 'close' ? 'lost' : fate!(from, to, message)
    const call = at.send(zero, 'b', 'add', ['b1'])
    await beginMove(at, 'a', zero)
    await roll(at, 'a')
    await clock.run(AT_ONCE_MS)
    network.fate = undefined
    await at.mesh.until('it has moved', () => at.owner('a') === zero)
    await at.mesh.await(call)
    expect(await at.tokens(zero, 'a')).toEqual(['a1'])
  })

  test('the copy that an earlier roll has begun ends at once', async () => {
    const { at } = await withSilentJournal()
    const { ordinal } = at.journals('a').at(-1)!
    silenceLogs(at, (log) => at.registry().journals.get(log)?.ordinal === ordinal + 1)
    await roll(at, 'a')
    await at.mesh.until('it is being copied', () => isUnsaved(at, 'a'))
    await expectAfterRoll(at, () => !isUnsaved(at, 'a'))
  })
})

test('calls that change nothing are answered while their actor is copied into another journal', async () => {
  const at = await meshOf(5)
  const [zero, one] = at.ids as [PeerId, PeerId]
  await at.place('a', one, 'a1')
  const { ordinal } = at.journals('a').at(-1)!
  at.mesh.network.fate = (_from, _to, message) =>
    message.kind === 'ack' && (at.registry().journals.get(message.log)?.ordinal ?? 0) > ordinal ? 'lost' : 0
  await roll(at, 'a')
  await at.mesh.until('it is being copied', () => isUnsaved(at, 'a'))
  expect(await at.tokens(zero, 'a')).toEqual(['a1'])
  const [threw, changed] = [at.send(zero, 'a', 'addThenThrow', ['never']), at.send(zero, 'a', 'add', ['a2'])]
  const calls = [threw, changed, at.send(zero, 'a', 'all')].map(watch)
  await at.mesh.clock.run(200)
  expect(calls.map(({ settled }) => settled)).toEqual([true, false, false])
})
