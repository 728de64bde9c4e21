// Unique values, with faults in the middle of a claim. testnet/in-process/unique.test.ts has what apps see.

import { expect, test } from 'vitest'
import { runtimeMesh } from '../../../testnet/in-process/test-support/runtime-mesh.ts'
import { Actor } from '../../api/actor.ts'
import type { MeshError } from '../../api/errors.ts'
import { unique } from '../../api/indexes.ts'
import { sleep } from '../../ports/timing.ts'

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
  for (const name of 'abc') await mesh.add(name, [User])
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
    const race = [set(first, `e${ms}`), sleep(mesh.node('a').clock, ms / 2).then(() => set(second, `e${ms}`))]
    expect((await mesh.await(Promise.all(race))).sort(), `${ms}`).toEqual(['TAKEN', 'ok'])
  }
})

test.each(['nothing', 'crash', 'restart', 'fence', 'isolate', 'roll', 'move'] as const)(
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
