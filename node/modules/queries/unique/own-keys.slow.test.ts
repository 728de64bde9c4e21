// Releases that change the function of a unique index, and leave its version as it is.

import { randomBytes } from 'node:crypto'
import { expect, test } from 'vitest'
import { MemoryTable } from '../../../../checkpoint/store/sorted-table.ts'
import { Bottleneck } from '../../../../testnet/in-process/slow-stream.ts'
import { type NodeInit, runtimeMesh } from '../../../../testnet/in-process/test-support/runtime-mesh.ts'
import { Actor } from '../../../api/actor.ts'
import type { MeshError } from '../../../api/errors.ts'
import { type Index, index, unique } from '../../../api/indexes.ts'

interface State {
  nick: string
}

const releaseWith = (nick: Index) =>
  class User extends Actor<State> {
    static readonly indexes = { nick }
    override state = { nick: '' }
    register(nick: string) {
      this.state.nick = nick
    }
  }
type Release = ReturnType<typeof releaseWith>

const withHelper = (keyOf: (nick: string) => string) => releaseWith(unique((s: State) => keyOf(s.nick)))

const Exact = releaseWith(unique((s: State) => s.nick))
const Reformatted = releaseWith(unique(({ nick }: State) => nick))
const Lowered = releaseWith(unique((s: State) => s.nick.toLowerCase()))
const CHANGES = [
  ['its text', Exact, Lowered],
  ['a helper', withHelper((nick) => nick), withHelper((nick) => nick.toLowerCase())],
] as const

/** The actors b1 and b2 run on the peer b, and c1 and c2 on c. */
const NAMES = ['b1', 'b2', 'c1', 'c2']

async function stage(First: Release, options: NodeInit = {}) {
  const mesh = runtimeMesh()
  const tables = new Map(Array.from('abc', (peer) => [peer, new MemoryTable()]))
  for (const [peer, rows] of tables) await mesh.add(peer, [First], { ...options, rows })
  const call = (name: string, nick: string) =>
    mesh
      .node('a')
      .runtime.ref<Release>('User' as never, name)
      .register(nick)
  /** Resolves with 'ok' or the code of the error, for each of the actors, which all register at once. */
  const register = (names: readonly string[], nick: (name: string) => string): Promise<string[]> =>
    mesh.await(
      Promise.all(
        names.map((name) =>
          call(name, nick(name)).then(
            () => 'ok',
            (error: MeshError) => error.code,
          ),
        ),
      ),
    )
  const set = async (name: string, nick: string) => (await register([name], () => nick))[0]
  const place = async (): Promise<void> => {
    for (const name of NAMES) {
      await set(name, '')
      if (mesh.hostOf(`User/${name}`) !== name[0]) void mesh.move(`User/${name}`, name[0])
      await mesh.untilTrue(() => mesh.hostOf(`User/${name}`) === name[0])
    }
  }
  /** Restarts the peer with that release. The actors of `NAMES` lose their nicks. */
  const upgrade = async (peer: string, Next: Release): Promise<void> => {
    mesh.crash(peer)
    await mesh.add(peer, [Next], { ...options, rows: tables.get(peer)! })
    await place()
  }
  const restartAll = async (Next: Release): Promise<void> => {
    for (const peer of 'abc') mesh.crash(peer)
    mesh.release([Next])
    await mesh.restart('a', 'b', 'c')
  }
  await place()
  return { mesh, call, register, set, upgrade, restartAll }
}

test.each(CHANGES)(
  '[doubted-rows-prove-nothing]: after a change of %s, each host judges all states by its own function',
  async (_, Old, New) => {
    const { mesh, set, upgrade, restartAll } = await stage(Old)
    await upgrade('b', New)
    expect([await set('c1', 'Ada'), await set('b1', 'Bob')]).toEqual(['ok', 'ok'])
    await mesh.clock.run(3000) // The rows are verified, each by the function of its owner.
    expect([await set('b2', 'ADA'), await set('c2', 'Bob')]).toEqual(['TAKEN', 'TAKEN'])
    expect([await set('b2', 'Cy'), await set('c2', 'Dan')]).toEqual(['ok', 'ok'])
    expect(await set('b1', 'DAN')).toBe('TAKEN')
    expect([await set('c2', 'Eve'), await set('b2', 'DAN')]).toEqual(['ok', 'ok'])
    await restartAll(Old)
    expect([await set('c2', 'Bob'), await set('b2', 'ADA')]).toEqual(['TAKEN', 'ok'])
  },
)

test.each([
  ['another meaning', Lowered],
  ['the same meaning', Reformatted],
])(
  '[other-function-is-rival]: one of many rivals wins, while a text with %s is rolled out',
  async (_, New) => {
    const { register, upgrade } = await stage(Exact)
    await upgrade('b', New)
    for (const nick of ['Ada', 'Bob', 'Cy', 'Dan'])
      expect((await register(NAMES, () => nick)).sort()).toEqual(['TAKEN', 'TAKEN', 'TAKEN', 'ok'])
    expect(await register(NAMES, (name) => `Own ${name}`)).toEqual(['ok', 'ok', 'ok', 'ok'])
  },
)

test('a changed helper is noticed at the first states, however long two releases run side by side', {
  tags: 'night',
}, async () => {
  const [, Old, New] = CHANGES[1]
  const { mesh, set, upgrade } = await stage(Old)
  await upgrade('b', New)
  expect([await set('b1', 'bob'), await set('c1', 'Ada')]).toEqual(['ok', 'ok'])
  await mesh.clock.run(16 * 60_000) // All actors sleep.
  expect([await set('b2', 'ADA'), await set('b2', 'Cy')]).toEqual(['TAKEN', 'ok'])
})

test.each([
  ['more', Exact, Lowered, 'TAKEN'],
  ['less', Lowered, Exact, 'ok'],
])(
  '[each-function-has-a-say]: while a function becomes %s strict, the stricter one counts at all hosts',
  async (_, Old, New, afterwards) => {
    const { set, upgrade, restartAll } = await stage(Old)
    await upgrade('b', New)
    expect(await set('c1', 'Ada')).toBe('ok')
    for (const name of ['b1', 'c2'])
      expect([await set(name, 'Ada'), await set(name, 'ADA')]).toEqual(['TAKEN', 'TAKEN'])
    expect([await set('b2', 'Bob'), await set('b2', 'BOB')]).toEqual(['ok', 'ok'])
    await restartAll(New)
    expect(await set('c2', 'ADA')).toBe(afterwards)
  },
)

test('an index that becomes unique and gets other keys at once refuses a value of its old rows', async () => {
  const { mesh, set } = await stage(releaseWith(index((s: State) => ({ key: s.nick }))))
  await set('c1', 'Ada')
  await mesh.add('d', [Lowered])
  await mesh.untilTrue(() => mesh.hostOf('User/b1') === 'd')
  expect(await set('b1', 'ADA')).toBe('TAKEN')
})

test('a host without the memory for all keys gives out none, until the rollout has ended', async () => {
  const letters = (nick: string) => Array.from(nick, (letter, at) => ({ key: [letter, at] }))
  const Old = releaseWith(unique((s: State) => letters(s.nick)))
  const New = releaseWith(unique(({ nick }: State) => letters(nick)))
  const { mesh, call, set, upgrade, restartAll } = await stage(Old, { limits: { actorBytes: 600_000 } })
  await set('long', 'x'.repeat(1100))
  await upgrade('b', New)
  await expect(mesh.await(call('b1', 'y'))).rejects.toThrow(/too little memory.*one build on all hosts/)
  await restartAll(New)
  expect(await set('b1', 'y')).toBe('ok')
})

test('[precaution-is-cheap]: after a restart, a claim does not wait for all of a few large states', {
  tags: 'night',
}, async () => {
  const Large = class User extends Exact {
    override state = { nick: '', photo: new Uint8Array(0) }
    override register(nick: string) {
      this.state.nick = nick
      if (nick.startsWith('m')) this.state.photo = new Uint8Array(randomBytes(500_000))
    }
  }
  const { mesh, set, upgrade } = await stage(Large)
  for (let n = 0; n < 80; n++) await set(`m${n}`, `m${n}`)
  await upgrade('b', Large)
  await mesh.clock.run(10_000)
  for (const to of mesh.nodes.keys()) {
    const downlink = new Bottleneck(3_000_000)
    for (const from of mesh.nodes.keys()) if (from !== to) mesh.network.slow(from, to, downlink)
  }
  expect([await set('b1', 'Ada'), await set('b2', 'Ada')]).toEqual(['ok', 'TAKEN'])
})

test('[functions-before-rows]: after all peers have restarted at once, a large type refuses the value of a row that is still old', {
  tags: 'night',
}, async () => {
  const { mesh, register, set, restartAll } = await stage(Exact)
  await register(
    Array.from({ length: 1100 }, (_, n) => `m${n}`),
    (name) => name,
  )
  await set('zoe', 'Zoe')
  await mesh.clock.run(3000)
  await restartAll(Lowered)
  expect([await set('b1', 'ZOE'), await set('b1', 'Free')]).toEqual(['TAKEN', 'ok'])
})
