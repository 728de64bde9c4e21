// What an app sees of actors that are deleted, missing or halted.

import { expect, onTestFinished, test } from 'vitest'
import { actorKey } from '../../mesh/ids.ts'
import { shardNumberOf } from '../../mesh/registry/shard-table.ts'
import { Actor, type ActorOptions } from '../../node/index.ts'
import { historyOfRef } from '../../node/kernel/test-support/refs.ts'
import { createTestMesh } from './index.ts'

class User extends Actor<{ ends: string[] }> {
  static readonly options: ActorOptions = {
    methods: { open: { creates: true } },
    maxRestarts: 0,
    retry: { attempts: 1 },
  }
  override state = { ends: [] as string[] }
  protected override onDeactivate(reason: string): void {
    this.state.ends.push(reason)
  }
  open(isRefused = false): void {
    if (isRefused) throw new Error('refused')
  }
  ends(_secret?: string): string[] {
    return this.state.ends
  }
  async tell(name: string): Promise<void> {
    await this.context.actor(User, name).send.ends('private')
  }
  async ask(name: string): Promise<void> {
    await this.context.actor(User, name).ends()
  }
}

async function stage(...names: string[]) {
  const mesh = await createTestMesh({ actors: { User }, log: () => {} })
  onTestFinished(() => mesh.close())
  const user = (name: string) => mesh.actor(User, name)
  for (const name of names) await user(name).open()
  return { mesh, node: mesh.node, user }
}

test('a send to a deleted actor leaves a letter without its arguments, and every other NOT_FOUND a whole one', async () => {
  const { mesh, node, user } = await stage('deleted', 'sender')
  const failed: string[] = []
  node.on('send:failed', ({ name }) => failed.push(name))
  mesh.on('send:failed', ({ name }) => failed.push(name))
  await node.deleteActor(User, 'deleted')
  await expect(user('refused').open(true)).rejects.toThrow('refused')
  for (const name of ['deleted', 'never', 'refused']) {
    await user(name).send.ends('private')
    await user('sender').tell(name)
  }
  await user('sender').send.ask('deleted')
  await mesh.advance('5 seconds')
  const kept = ['deleted', 'deleted', 'never', 'never', 'refused', 'refused', 'sender']
  expect(failed.sort()).toEqual(kept)
  const letters = await node.admin.deadLetters.list()
  expect(letters.map(({ name }) => name).sort()).toEqual(kept)
  const erased = letters.filter(({ code }) => code === 'ERASED')
  expect(erased.map(({ name, method }) => `${name}.${method}`)).toEqual(['deleted.ends', 'deleted.ends'])
  expect(JSON.stringify(erased)).not.toContain('private')
  expect(JSON.stringify(letters)).toContain('private')

  const ids = erased.map(({ id }) => id)
  await user('deleted').open()
  const { refused } = await node.admin.deadLetters.retry(ids, { force: true })
  expect(refused).toMatchObject(ids.map((id) => ({ id, why: expect.stringContaining('only be dropped') })))
  await node.deleteActor(User, 'deleted')
  expect((await node.admin.deadLetters.list()).filter(({ name }) => name === 'deleted')).toEqual([])
})

test.each(['deleted', 'unused'])(
  'all that needs the actor of a name that is %s gets NOT_FOUND',
  async (name) => {
    const { node, user } = await stage('deleted')
    await node.deleteActor(User, 'deleted')
    for (const use of [
      () => node.deleteActor(User, name),
      () => node.admin.actors.restart(User, name),
      () => node.admin.actors.state('User', name),
      () => node.admin.actors.explain('User', name),
      () => historyOfRef(user(name)),
      () => node.admin.actors.restore(User, { name, record: 1 }),
      () => user(name).with({ mustExist: true }).open(),
    ])
      await expect(use()).rejects.toMatchObject({ code: 'NOT_FOUND' })
  },
)

test('a restart has its own reason, and only an actor that existed leaves, once', async () => {
  const { mesh, node, user } = await stage('a')
  const left: string[] = []
  mesh.on('actor:left', ({ name }) => left.push(name))
  await node.admin.actors.restart(User, 'a')
  expect(await user('a').ends()).toEqual(['restarting'])
  await expect(user('b').open(true)).rejects.toThrow('refused')
  await node.deleteActor(User, 'a', { keepName: true })
  await node.deleteActor(User, 'a')
  expect(left).toEqual(['a'])
})

test('an emptied type without a class is reported, and the advice lets an erasure end', async () => {
  const { mesh, node } = await stage('a')
  await node.deleteActor(User, 'a')
  for (const peer of mesh.peers) await mesh.restart(peer, { actors: {} })
  await mesh.advance('1 minute')
  expect(node.admin.status().warnings).toEqual([expect.stringContaining('mesh actors delete --all User')])
  await node.admin.actors.deleteAll('User')
  expect(node.admin.status()).toMatchObject({ countsComplete: true, warnings: [] })
  expect(await node.admin.actors.erase()).toMatchObject({ done: true })
})

test('a list shows all halted actors of a shard, though the registry names only a few', async () => {
  const names: string[] = []
  for (let n = 0; names.length < 20; n++)
    if (shardNumberOf(actorKey('User', `${n}`), 128) === 0) names.push(`${n}`)
  const { mesh, node, user } = await stage(...names)
  const [first = '', second = ''] = names
  const running = async () =>
    (await node.admin.actors.list({ type: User })).actors.flatMap(({ name, status }) =>
      status === 'waiting' ? [] : name,
    )
  for (const name of names) await node.admin.actors.restart(User, name, { force: true })
  expect(await running()).toEqual([])
  expect((await node.admin.actors.explain('User', second)).status.cause).toContain('halted')
  await mesh.restart(mesh.hostOf(user(first)))
  await mesh.advance('5 minutes')
  await node.admin.actors.restart(User, first)
  expect(await running()).toEqual([first])
})
