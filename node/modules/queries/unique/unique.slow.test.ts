// Unique values, with faults in the middle of a claim. testnet/in-process/unique.slow.test.ts has what apps see.

import { expect, onTestFinished, test, vi } from 'vitest'
import { MemoryTable } from '../../../../checkpoint/store/sorted-table.ts'
import { sweep } from '../../../../test/sweep.ts'
import { type RuntimeMesh, runtimeMesh } from '../../../../testnet/in-process/test-support/runtime-mesh.ts'
import { Actor } from '../../../api/actor.ts'
import type { MeshError } from '../../../api/errors.ts'
import { unique } from '../../../api/indexes.ts'
import { sleep } from '../../../ports/timing.ts'
import { ChangeFeed } from '../feed/change-feed.ts'
import { CLAIM } from '../query-requests.ts'
import { replicasFor } from '../rows/index-hosts.ts'

class User extends Actor {
  static indexes = { email: unique((s: { email: string }) => s.email) }
  override state = { email: '' }
  set(email: string) {
    this.state.email = email
  }
  get() {
    return this.state.email
  }
}

/** ada runs on b, and bob on c. */
async function stage(seed = 1) {
  const mesh = runtimeMesh(seed)
  for (const name of 'abc') await mesh.add(name, [User], { rows: new MemoryTable() })
  const user = (name: string) => mesh.node('a').runtime.ref(User, name)
  for (const [name, host] of Object.entries({ ada: 'b', bob: 'c' })) {
    await mesh.await(user(name).set(''))
    if (mesh.hostOf(`User/${name}`) !== host) void mesh.move(`User/${name}`, host)
    await mesh.untilTrue(() => mesh.hostOf(`User/${name}`) === host)
    await mesh.await(user(name).set(name))
  }
  const set = (name: string, email: string): Promise<string> =>
    user(name)
      .set(email)
      .then(
        () => 'ok',
        (error: MeshError) => error.code,
      )
  return { mesh, user, set }
}

test('[intents-before-rows]: one of two rivals wins, however long after the first the second begins', async () => {
  const { mesh, set } = await stage()
  for (let ms = 0; ms < 60; ms++) {
    const [first, second] = ms % 2 === 0 ? ['ada', 'bob'] : ['bob', 'ada']
    // The arbiter has heard of such a value, so both rivals need a round.
    if (ms % 3 === 0) for (const email of [`e${ms}`, '']) await mesh.await(set(first, email))
    const race = [set(first, `e${ms}`), sleep(mesh.node('a').clock, ms / 2).then(() => set(second, `e${ms}`))]
    expect((await mesh.await(Promise.all(race))).sort(), `${ms}`).toEqual(['TAKEN', 'ok'])
  }
})

sweep(['nothing', 'crash', 'restart', 'fence', 'isolate', 'roll', 'move'] as const, 2)(
  '[intent-outlasts-write]: a rival waits for a record that is under way, and then comes: %s',
  async (fault) => {
    const { mesh, user, set } = await stage()
    mesh.lose(['append'], 'b')
    const first = set('ada', 'x')
    await mesh.clock.run(100)
    const second = set('bob', 'x')
    await mesh.clock.run(100)
    if (fault === 'move') void mesh.move('User/ada')
    else if (fault !== 'nothing') void mesh[fault === 'restart' ? 'crash' : fault]('b')
    await mesh.clock.run(50)
    mesh.lose([])
    if (fault === 'restart') await mesh.restart('b')
    const codes = await mesh.await(Promise.all([first, second]))
    expect(codes.toSorted()).toEqual(['TAKEN', 'ok'])
    const emails = await mesh.await(Promise.all([user('ada').get(), user('bob').get()]))
    expect(emails).toEqual(codes[0] === 'ok' ? ['x', 'bob'] : ['ada', 'x'])
  },
)

/** The kinds of the requests that peers send each other from now on, apart from those of the feed. */
function requestsIn(mesh: RuntimeMesh): readonly string[] {
  const kinds: string[] = []
  mesh.network.traceService = (_from, _to, { service, body }) => {
    const { kind } = body as { kind: string }
    if (service === 'ask' && kind !== 'tail' && kind !== 'vouch') kinds.push(kind)
  }
  return kinds
}

test('a free value takes one request to one replica, and no other owner', async () => {
  const { mesh, set } = await stage()
  await mesh.clock.run(2000)
  for (const name of ['ada', 'bob']) await mesh.await(set(name, `${name} has settled`))
  const requests = requestsIn(mesh)
  expect(await mesh.await(Promise.all([set('ada', 'x'), set('bob', 'y')]))).toEqual(['ok', 'ok'])
  expect(new Set(requests)).toEqual(new Set(['claim']))
  expect(requests.length).toBeLessThanOrEqual(2)
})

test('[arbiter-sees-all-claims]: a value is taken, although no replica has its row yet', async () => {
  const { mesh, set } = await stage()
  for (let n = 0; n < 5; n++) {
    expect(await mesh.await(set('ada', `e${n}`))).toBe('ok')
    expect(await mesh.await(set('bob', `e${n}`))).toBe('TAKEN')
  }
})

test('[arbiter-sees-all-claims]: owners that ask different replicas never get the same value', async () => {
  const { mesh, set } = await stage()
  const [first] = replicasFor(mesh.registry, 'User', 'email', undefined)
  const { peer } = mesh.node('b')
  const ask = peer.ask.bind(peer)
  vi.spyOn(peer, 'ask').mockImplementation((to, request, ...rest) =>
    to === first!.peer && request.kind === CLAIM.kind
      ? Promise.reject(new Error('no'))
      : ask(to, request, ...rest),
  )
  for (let n = 0; n < 20; n++) {
    const [one, other] = n % 2 === 0 ? ['ada', 'bob'] : ['bob', 'ada']
    // The other's replica has made the last round but one, and has heard of no claim since.
    expect(await mesh.await(set(other, `own${n}`))).toBe('ok')
    expect(await mesh.await(set(one, `e${n}`))).toBe('ok')
    expect(await mesh.await(set(other, `e${n}`))).toBe('TAKEN')
    const race = [set(one, `r${n}`), sleep(mesh.node('a').clock, n).then(() => set(other, `r${n}`))]
    expect((await mesh.await(Promise.all(race))).sort(), `${n}`).toEqual(['TAKEN', 'ok'])
  }
})

test('[arbiter-sees-all-claims]: a value is taken that a host without the index has given to an actor', async () => {
  const { mesh, set } = await stage()
  await mesh.add('d', [
    Object.defineProperty(
      class extends User {
        static override indexes = {} as never
      },
      'name',
      { value: 'User' },
    ),
  ])
  void mesh.move('User/ada', 'd')
  await mesh.untilTrue(() => mesh.hostOf('User/ada') === 'd')
  // Only the first claim finds that a shard has moved.
  for (const email of 'xyz') {
    expect(await mesh.await(set('ada', email))).toBe('ok')
    expect(await mesh.await(set('bob', email))).toBe('TAKEN')
  }
})

test('after a restart, queries and claims wait for an index that only has to catch up', async () => {
  const { mesh, set } = await stage()
  await mesh.clock.run(2000)
  for (const name of 'abc') mesh.crash(name)
  const pass = vi.spyOn(ChangeFeed.prototype, 'pass').mockImplementation(() => {
    throw new Error('a host is slow')
  })
  onTestFinished(() => pass.mockRestore())
  await mesh.restart('a', 'b', 'c')
  const both = Promise.all([
    mesh
      .node('a')
      .runtime.index(User, 'email')
      .count({ prefix: ['bob'] }),
    set('ada', 'x'),
  ])
  both.catch(() => {})
  await mesh.clock.run(10_000)
  pass.mockRestore()
  expect(await mesh.await(both)).toEqual([1, 'ok'])
})
