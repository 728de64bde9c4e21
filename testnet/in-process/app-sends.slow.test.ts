// The sends of the app, which built-in outboxes store (node/kernel/task-queue/app-outbox.ts).

import { expect, onTestFinished, test } from 'vitest'
import { Actor, type ActorOptions } from '../../node/index.ts'
import { makeTarget, outboxFor } from '../../node/kernel/call/target.ts'
import { createTestMesh } from './index.ts'
import { isOnDisks } from './mesh.ts'
import type { PeerNode } from './peer-node.ts'

/** While an address is in this set, a mail to it throws. A mail to `slow` waits for as long as that is in it. */
const down = new Set<string>()
const keys: string[] = []

class Mailer extends Actor {
  static readonly options: ActorOptions = { retry: { attempts: 3, delayMs: 1000, factor: 1 } }
  override state = { mailed: [] as string[] }
  async mail(to: string) {
    keys.push(this.context.idempotencyKey)
    if (to === 'slow' && down.has(to)) await new Promise(() => {})
    if (down.has(to)) throw new Error(`no mailbox for ${to}`)
    this.state.mailed.push(to)
  }
  async forward(to: string) {
    await this.context.actor(Mailer, 'archive').mail(to)
  }
  refuse(_text: string) {
    throw new Error('no')
  }
  ignore(_text: string) {}
  mailed() {
    return this.state.mailed
  }
}

async function stage(peers: number) {
  down.clear()
  keys.length = 0
  const mesh = await createTestMesh({ peers, actors: { Mailer }, patienceMs: 10, log: () => {} })
  onTestFinished(() => mesh.close())
  return { mesh, node: mesh.node, mailer: mesh.actor(Mailer, 'main') }
}

const outboxOf = (name: string) => outboxFor(makeTarget('Mailer', name, undefined, [])).key
/** The name of another mailer whose sends share the outbox of `main`. */
const NEIGHBOUR = Array.from({ length: 200 }, (_, n) => `${n}`).find(
  (name) => outboxOf(name) === outboxOf('main'),
)!

test.each([1, 3])('[awaited-send-is-stored]: it outlives all of %i peers, its sender too', async (peers) => {
  const { mesh, mailer } = await stage(peers)
  down.add('slow')
  for (const to of ['slow', 'ada', 'bob']) await mesh.peer(0).actor(Mailer, 'main').send.mail(to)
  await mesh.crash(...mesh.peers)
  down.clear()
  await Promise.all(mesh.peers.map((peer) => mesh.restart(peer)))
  await mesh.advance('1 minute')
  expect(await mailer.mailed()).toEqual(['slow', 'ada', 'bob'])
})

test('[awaited-send-is-stored]: it rejects if the mesh cannot store it', async () => {
  const { mesh, mailer } = await stage(3)
  await mailer.send.mail('ada')
  await mesh.crash(0, 1)
  await expect(mailer.with({ timeoutMs: 2000 }).send.mail('bob')).rejects.toMatchObject({
    actor: 'Mailer/main',
  })
})

test('[one-outbox-per-target]: sends keep their order through a failover, from whichever peer they come', async () => {
  const { mesh, mailer } = await stage(3)
  const later = Array.from({ length: 20 }, (_, n) => `${n}`)
  await mailer.mailed()
  down.add('slow')
  await mailer.send.mail('slow')
  for (const [n, to] of later.entries()) {
    const sender = mesh.peer(n % 3)
    await sender.actor(Mailer, 'main').send.mail(to)
  }
  await Promise.all(later.map((to) => mailer.send.mail(to)))
  down.clear()
  await mesh.crash(mesh.hostOf(mailer))
  await mesh.advance('1 minute')
  expect(await mailer.mailed()).toEqual(['slow', ...later, ...later])
})

test('one that fails for good is a dead letter of the app, and keeps its idempotency key', async () => {
  const { mesh, node, mailer } = await stage(3)
  const senders: unknown[] = []
  mesh.on('send:failed', ({ from }) => senders.push(from))
  down.add('ada')
  await mailer.send.mail('ada')
  await node.actor('Maler', 'main').send['mail']!('bob')
  await mesh.advance('5 minutes')
  const letters = await node.admin.deadLetters.list()
  expect(letters).toMatchObject([
    { type: 'Mailer', args: ['ada'], from: undefined, attempts: 3 },
    { type: 'Maler', from: undefined, code: 'UNKNOWN_TYPE' },
  ])
  expect(new Set(senders)).toEqual(new Set([undefined]))
  down.clear()
  await node.admin.deadLetters.retry([letters[0]!.id])
  await mesh.settle()
  expect(await mailer.mailed()).toEqual(['ada'])
  expect(keys).toEqual(Array(4).fill(keys[0]))
})

test('one for which the dead letters have no room waits in its outbox', { tags: 'night' }, async () => {
  const { mesh, node, mailer } = await stage(1)
  const large = 'x'.repeat(6 * 1024 * 1024)
  const ids = async () => (await node.admin.deadLetters.list()).map(({ id }) => id)
  for (let n = 0; n < 3; n++) {
    await mailer.send.refuse(large)
    await mesh.advance('5 seconds')
  }
  expect(await ids()).toEqual([1, 2])
  await node.admin.deadLetters.drop([1])
  await mesh.advance('2 minutes')
  expect(await ids()).toEqual([2, 3])
})

test('[stuck-target-leaves-room]: the sends to an actor that hangs are refused in the end, and no others', async () => {
  const { mesh, mailer } = await stage(1)
  down.add('slow')
  await mailer.send.mail('slow')
  const large = 'x'.repeat(1024 * 1024)
  for (let n = 0; n < 7; n++) await mailer.send.ignore(large)
  await expect(mailer.send.ignore(large + large + large)).rejects.toMatchObject({
    code: 'TASK_QUEUE_FULL',
    actor: 'Mailer/main',
    executed: 'no',
  })
  const neighbour = mesh.actor(Mailer, NEIGHBOUR)
  await neighbour.send.ignore(large + large + large)
  await neighbour.send.mail('ada')
  await mesh.advance('1 second')
  expect(await neighbour.mailed()).toEqual(['ada'])
})

test('an actor that hangs does not make others keep the results of the calls that sends have caused', {
  tags: 'night',
}, async () => {
  const { mesh, mailer } = await stage(1)
  down.add('slow')
  await mailer.send.mail('slow')
  for (let n = 0; n < 20; n++) {
    await mesh.actor(Mailer, NEIGHBOUR).send.forward('ada')
    await mesh.advance('1 second')
  }
  const { host } = (mesh.peer(0) as PeerNode).runtime
  const [, archive] = [...host.residents.awake].find(([actor]) => actor === 'Mailer/archive')!
  expect(archive.live!.log.calls.size).toBeLessThan(3)
})

test('an erasure removes what the app has sent to a deleted actor, and sends alone cause none', async () => {
  const { mesh, node, mailer } = await stage(3)
  const peers = mesh.peers.map((peer) => (mesh.peer(peer) as PeerNode).peer)
  const isInLogs = async (): Promise<boolean> => {
    const found = isOnDisks(peers, 'ada@example.com')
    await mesh.advance(500)
    return found
  }
  await mailer.send.ignore('ada@example.com')
  expect(await isInLogs()).toBe(true)
  expect(peers[0]!.driver.registry!.erasure.neededAt).toBeUndefined()
  await mailer.send.ignore('ada@example.com')
  await mesh.settle()
  await node.deleteActor(Mailer, 'main')
  expect(await node.admin.actors.erase()).toMatchObject({ done: true })
  expect(await isInLogs()).toBe(false)
})
