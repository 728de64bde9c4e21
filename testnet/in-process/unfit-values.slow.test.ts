// The unique values of actors whose rows cannot be made.

import { expect, onTestFinished, test } from 'vitest'
import { Actor, type ActorClass, type MeshError, unique } from '../../node/index.ts'
import { sweep } from '../../test/sweep.ts'
import { createTestMesh } from './index.ts'

type State = { email: string; name: string }

class First extends Actor<State> {
  static readonly indexes: object = { email: unique((s: State) => s.email) }
  override state = { email: '', name: '' }
  open(email: string, name = 'Ann Other') {
    this.state = { email, name }
  }
}

const LOWER = { email: unique((s: State) => s.email.toLowerCase(), { version: 1 }) }
const picky = ({ email, name }: State): State => ({ email, name: name.split(' ')[1]!.trim() })
const release = (statics: object): ActorClass => Object.assign(class extends First {}, statics) as ActorClass

async function stage(peers: number, first = release({})) {
  const mesh = await createTestMesh({ peers, actors: { Account: first }, log: () => {} })
  onTestFinished(() => mesh.close())
  const open = (name: string, ...args: string[]) =>
    mesh.node.call('Account', name, 'open', args).then(
      () => 'ok',
      ({ code, message }: MeshError) => `${code} ${message}`,
    )
  const deploy = async (statics: object): Promise<void> => {
    await mesh.deploy({ actors: { Account: release(statics) } })
    await mesh.advance('5 seconds')
  }
  for (let n = 0; n < 20; n++) await open(`${n}`, `${n}@x`)
  await open('ada', 'Ada@x', 'Ada')
  return { mesh, open, deploy }
}

sweep([3, 1])(
  '[unknown-key-may-be-any]: a changed index keeps the value of an unfit state, on %d peers',
  async (peers) => {
    const { mesh, open, deploy } = await stage(peers)
    await mesh.advance('5 seconds')
    await deploy({ version: 1, migrate: picky, indexes: LOWER })
    expect(await open('eve', 'Ada@x')).toMatch(/^INDEX_NOT_READY .*repair or delete.*"ada"/)
    expect(await open('7', '7@x', 'Renamed')).toBe('ok')
    await deploy({ version: 1, migrate: (state: State) => state, indexes: LOWER })
    expect([await open('eve', 'ADA@x'), await open('eve', 'eve@x')]).toEqual([
      expect.stringMatching(/^TAKEN/),
      'ok',
    ])
  },
)

test('unfit states can be repaired one by one, and one without a value holds up nobody', async () => {
  const { mesh, open, deploy } = await stage(1)
  await open('bob', 'Bob@x', 'Bob')
  await open('guest', '', 'Guest')
  await mesh.advance('5 seconds')
  await deploy({ version: 1, migrate: picky, indexes: LOWER })
  for (const name of ['ada', 'bob']) {
    expect(await open('eve', 'eve@x')).toMatch(/^INDEX_NOT_READY/)
    const state = { email: `${name}@x`, name }
    await mesh.node.admin.actors.import('Account', { name, state, version: 1 }, { replace: true })
  }
  expect([await open('eve', 'Bob@x'), await open('eve', 'eve@x')]).toEqual([
    expect.stringMatching(/^TAKEN/),
    'ok',
  ])
})

test('the first index of a type waits for an unfit state, of which it has no rows', async () => {
  const { mesh, open, deploy } = await stage(1, release({ indexes: {} }))
  await deploy({ version: 1, migrate: picky })
  expect(await open('eve', 'Ada@x')).toMatch(/^INDEX_NOT_READY/)
  await mesh.node.deleteActor('Account', 'ada')
  expect(await open('eve', 'Ada@x')).toBe('ok')
})

test('so does an index that has missed the last change of an unfit state', async () => {
  const { mesh, open } = await stage(1)
  await mesh.advance('5 seconds')
  for (const email of ['first@x', 'last@x']) await open('ada', email, 'Ada')
  await mesh.crash(...mesh.peers)
  await mesh.restart(mesh.peers[0]!, { actors: { Account: release({ version: 1, migrate: picky }) } })
  expect(await open('eve', 'last@x')).toMatch(/^INDEX_NOT_READY/)
})

test('so does a changed function that throws for a state with a value', async () => {
  const { mesh, open, deploy } = await stage(1)
  await mesh.advance('5 seconds')
  await deploy({ indexes: { email: unique((s: State) => picky(s).email.toLowerCase(), { version: 1 }) } })
  expect(await open('eve', 'Ada@x')).toMatch(/^INDEX_NOT_READY/)
  expect(await open('ada', 'Ada@x', 'Ada Lovelace')).toBe('ok')
  expect(await open('eve', 'ADA@x')).toMatch(/^TAKEN/)
})
