// Peers that are behind with their work. Copies of what they have not answered yet must not put them further behind.

import { describe, expect, test } from 'vitest'
import type { PeerId } from '../mesh/ids.ts'
import type { MeshMessage } from '../mesh/messages.ts'
import type { ActorMesh } from './actor-mesh.ts'
import { meshOf, watch } from './actor-stage.ts'

const LARGE = 'x'.repeat(100_000)
/** Long enough for 32 repeats at the usual interval. */
const BEHIND_MS = 8000
const FEW = 6

describe('outgoing-call C7: 1,000 calls wait for one host', () => {
  async function crowd() {
    const at = await meshOf(5)
    const [caller, host, other] = at.others(at.head) as [PeerId, PeerId, PeerId]
    await at.place('busy', host, 'first')
    await at.place('calm', other, 'first')
    const sent = { busy: 0, calm: 0, arrive: false }
    at.onFrame = ({ from, frame }) => {
      if (from !== caller || frame.t !== 'call') return true
      return frame.actor === at.key('calm') ? ++sent.calm > 1 : ++sent.busy > 0 && sent.arrive
    }
    const calls = Promise.all(
      Array.from({ length: 1000 }, (_, n) => at.send(caller, 'busy', 'add', [`${n}`])),
    )
    return { at, caller, host, sent, calls }
  }

  test('late ones are repeated by the hundred each second, and calls to other hosts do not wait for them', async () => {
    const { at, caller, sent, calls } = await crowd()
    await at.mesh.clock.run(200)
    const calm = watch(at.send(caller, 'calm', 'size'))
    await at.mesh.clock.run(3300)
    expect([sent.busy, calm.settled]).toEqual([1100, true])
    sent.arrive = true
    await at.mesh.await(calls, 15_000)
    expect(await at.tokens(caller, 'busy')).toHaveLength(1001)
  })

  test('if their host is lost while they wait for that, they reach the next one within a second or two', async () => {
    const { at, caller, host, sent, calls } = await crowd()
    await at.mesh.clock.run(3500)
    at.mesh.kill(host)
    sent.arrive = true
    await at.mesh.await(calls, 2500)
    expect(await at.tokens(caller, 'busy')).toHaveLength(1001)
  })

  test('if their host is lost, they and new calls keep their order at the next one', async () => {
    const { at, caller, host, calls } = await crowd()
    const arrived: number[] = []
    at.mesh.kill(host)
    at.onFrame = ({ from, to, frame }) => {
      if (from !== caller || to === host || frame.t !== 'call') return true
      if (arrived.push(frame.id.n) === 1) at.mesh.clock.set(1, () => void at.send(caller, 'busy', 'size'))
      return true
    }
    await at.mesh.await(calls, 2500)
    expect(arrived.length).toBeGreaterThan(1000)
    expect([...new Set(arrived)]).toEqual([...new Set(arrived)].toSorted((a, b) => a - b))
  })
})

describe('large-messages L1: a large message without an answer is repeated only a few times', () => {
  /** Loses and counts the messages that fit. */
  function losing(at: ActorMesh, fits: (message: MeshMessage, to: PeerId) => boolean): { copies: number } {
    const lost = { copies: 0 }
    at.mesh.network.fate = (_from, to, message) => (fits(message, to) && ++lost.copies > 0 ? 'lost' : 0)
    return lost
  }

  async function keeperBehind() {
    const at = await meshOf(3)
    const [host, keeper] = at.others(at.head) as [PeerId, PeerId]
    await at.place('a', host, 'first')
    await at.mesh.clock.run(1000)
    const { key } = at.journals('a').at(-1)!
    const isBlocks = (message: MeshMessage): boolean =>
      message.kind === 'app' && message.log === key && message.proofs.length > 0
    const lost = losing(at, (message, to) => to === keeper && isBlocks(message))
    await at.call(host, 'a', 'add', LARGE)
    await at.mesh.clock.run(BEHIND_MS)
    return { at, host, keeper, lost }
  }

  test('blocks for a keeper', async () => {
    expect((await keeperBehind()).lost.copies).toBeLessThanOrEqual(FEW)
  })

  test('large-messages L2: blocks that are lost again after a new link are repeated soon', async () => {
    const { at, host, keeper, lost } = await keeperBehind()
    lost.copies = 0
    at.mesh.network.reset(host, keeper)
    await at.mesh.clock.run(1500)
    expect(lost.copies).toBeGreaterThanOrEqual(2)
  })

  test.each([
    ['follow', 'records'],
    ['fetch', 'fetched'],
  ] as const)('the answer to %s', async (question, answer) => {
    const at = await meshOf(3)
    const { driver } = at.mesh.peers.get(at.head)!
    await at.mesh.await(at.runtimes.get(at.head)!.create('Ledger', 'a', { init: [LARGE] }))
    const asker = at.mesh.peers.get(at.others(at.head)[0]!)!
    const lost = losing(at, (message) => message.kind === answer && 'from' in message && message.from === 0)
    const log = driver.pointer!.key
    for (let ms = 0; ms < BEHIND_MS; ms += 250) {
      driver.message(asker.id, asker.driver.boot, {
        kind: question,
        log,
        from: 0,
        upTo: 1000,
        id: 1,
      } as never)
      await at.mesh.clock.run(250)
    }
    expect(lost.copies).toBeGreaterThan(1)
    expect(lost.copies).toBeLessThanOrEqual(FEW)
  })

  test('a command about many actors, which is committed in the end', async () => {
    const at = await meshOf(3)
    const { driver } = at.mesh.peers.get(at.others(at.head)[0]!)!
    const actors = Array.from({ length: 500 }, (_, n) => ({ actor: at.key(`${n}`), epoch: 1 }))
    const lost = losing(at, ({ kind }) => kind === 'cmd')
    const done = driver.command({ kind: 'started', boot: driver.boot, steady: true, actors })
    await at.mesh.clock.run(BEHIND_MS)
    expect(lost.copies).toBeLessThanOrEqual(FEW)
    at.mesh.network.fate = undefined
    expect(await at.mesh.await(done, 5000)).toEqual({ ok: true })
  })
})
