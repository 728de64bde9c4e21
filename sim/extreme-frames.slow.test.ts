// Frames and requests that a member with the role `call` may send, with extreme values in every field, against running
// hosts. Whatever they take, they go on serving others, and the next host can load what they have stored.

import { expect, test, vi } from 'vitest'
import { readPlain } from '../checkpoint/cbor-reader.ts'
import { writePlain } from '../checkpoint/cbor-writer.ts'
import { encode } from '../checkpoint/records/codec.ts'
import { type ActorKey, nameOfActor, type PeerId, peerOfBoot, typeOfActor } from '../mesh/ids.ts'
import { outboxFor } from '../node/kernel/call/target.ts'
import { DEAD_LETTERS } from '../node/kernel/task-queue/failed-work.ts'
import { meshOf } from './actor-stage.ts'
import { extremesOf } from './extremes.ts'
import { Ledger, WideLedger } from './ledger.ts'

class Stubborn extends Ledger {
  static readonly actorName = 'Ledger'
  static override readonly options = {
    ...Ledger.options,
    sendsInOrder: false, // Otherwise the first send that throws would keep the others from being tried.
    retry: { attempts: Number.POSITIVE_INFINITY, delayMs: 60_000 },
  }
}

const BYTES = [
  new Uint8Array(),
  Uint8Array.of(0xff),
  encode(null),
  encode({ length: 2 ** 32 - 1 }),
  encode([2n ** 999n]),
]

async function stage() {
  const at = await meshOf(4, {
    types: [Stubborn, WideLedger],
    describe: (id) => ({ canHost: !id.endsWith('03') }),
  })
  const [honest, host, , rude] = at.ids as [PeerId, PeerId, PeerId, PeerId]
  await at.place('a', host, 'first')
  await at.mesh.await(
    at.runtimes
      .get(honest)!
      .deadLetters.drop([0])
      .catch(() => {}),
  )
  const shardOf = (actor: ActorKey) => at.registry().shards.of(actor)!
  let n = 0

  /** `frameOf` gets a new number each time, so that no frame is a repeat. */
  async function attack<Sample>(
    service: string,
    actor: ActorKey,
    sampleOf: (n: number) => Sample,
    frameOf = (sample: Sample): unknown => sample,
  ) {
    const { driver } = at.mesh.peers.get(peerOfBoot(shardOf(actor).owner!))!
    const roleOf = driver.roleOf.bind(driver)
    const role = vi
      .spyOn(driver, 'roleOf')
      .mockImplementation((peer) => (peer === rude ? 'call' : roleOf(peer)))
    for (let which = 0; ; which++) {
      const usual = sampleOf(++n)
      const sample = [usual, ...extremesOf(usual, BYTES)][which]
      if (sample === undefined) break
      driver.service(rude, at.boot(rude), { service, body: readPlain(writePlain(frameOf(sample as Sample))) })
      await at.mesh.clock.run(5)
    }
    role.mockRestore()
  }

  const call = (actor: ActorKey, method: string, args: unknown) => ({
    kind: 'call',
    token: `${n}`,
    id: { caller: at.boot(rude), n, path: '' },
    chain: [],
    actor,
    epoch: shardOf(actor).epoch,
    method,
    args: encode(args),
    leftMs: 1000,
    seed: { id: '', at: 1 },
  })

  /** Returns the tokens of the ledger, and the dead letters. */
  async function survive() {
    await at.mesh.clock.run(3000)
    await at.call(honest, 'a', 'add', 'last')
    for (const actor of [at.key('a'), DEAD_LETTERS, DEAD_LETTERS]) {
      const boot = shardOf(actor).owner!
      at.mesh.kill(peerOfBoot(boot))
      await at.mesh.start(peerOfBoot(boot))
      await at.mesh.clock.run(3000)
    }
    const tokens = await at.tokens(honest, 'a')
    expect(tokens).toEqual(expect.arrayContaining(['first', 'last']))
    return { tokens, letters: await at.mesh.await(at.runtimes.get(honest)!.deadLetters.list()) }
  }
  return { at, a: at.key('a'), attack, call, survive }
}

/** It comes last in a frame: after a high mark, no other call of that member runs. */
const lowWaterMarks = { own: 0, all: 0 }
const optional = { failures: 0, asOf: 0, lost: 0, init: encode([]), trace: { traceparent: 't' } }
const keyOf = (n: number) => ({ name: `${n}`, isSession: true, n: 1, floor: 0, digest: 'd' })

test.each<[string, (n: number) => object]>([
  ['add', () => ({ after: 1 })],
  ['relay', () => ({ ofStep: true })],
  ['relay', (n) => ({ key: keyOf(n) })],
])('each field of a call of %s (%#)', async (method, more) => {
  const { a, attack, call, survive } = await stage()
  await attack('call', a, (n) => ({
    ...call(a, method, ['x', 'Ledger', 'b']),
    ...optional,
    ...(n > 1 && more(n)),
    lowWaterMarks,
  }))
  expect((await survive()).tokens.length).toBeGreaterThan(30)
})

test('each field of a send that is posted', async () => {
  const { at, a, attack, call, survive } = await stage()
  const [runtime] = at.runtimes.values()
  const target = runtime!.target(typeOfActor(a), nameOfActor(a))
  await at.mesh.await(runtime!.client.send(target, 'size', []))
  const outbox = outboxFor(target).key
  const send = {
    target: a,
    method: 'addThenThrow',
    args: encode(['x']),
    init: BYTES[0],
    trace: optional.trace,
  }
  await attack(
    'call',
    outbox,
    () => [send],
    (args) => ({ ...call(outbox, 'post', args), lowWaterMarks }),
  )
  const { letters } = await survive()
  expect(letters.length).toBeGreaterThan(0)
  expect(letters.filter(({ attempts, cause }) => attempts > 5 || cause.length > 2000).length).toBe(0)
})

test('each field of a watch, a cancellation and a request', async () => {
  const { at, a, attack, call, survive } = await stage()
  const { epoch } = at.entry('a')!
  const asking = { ask: 1, again: true }
  const watch = {
    kind: 'watch',
    actor: a,
    epoch,
    args: encode([]),
    init: encode([]),
    digest: 'd',
    isSuspect: true,
  }
  for (const method of ['all', '#changes'])
    await attack('watch', a, (n) => ({ ...watch, ...asking, token: `${n}`, method }))
  await attack('watch', a, (n) => ({ kind: 'got', token: '1', n: 1, ...asking, ask: n }))
  await attack('call', a, () => ({ kind: 'cancel', token: 't', id: call(a, 'add', []).id, actor: a }))
  const { key: journal, ordinal } = at.journals('a')[0]!
  const extent = { journal, ordinal, length: 1 }
  const requests = {
    member: { actor: a, epoch },
    traces: { ...extent, actors: [a] },
    range: { ...extent, prefix: 'Ledger/', after: '', limit: 10 },
  }
  for (const [kind, body] of Object.entries(requests)) await attack('ask', a, () => ({ id: 'i', kind, body }))
  await survive()
})
