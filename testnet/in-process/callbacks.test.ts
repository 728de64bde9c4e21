// Actors that share a connection, whose callbacks all arrive in the asynchronous context of its first user.

import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { Actor } from '../../node/api/actor.ts'
import { createTestMesh } from './create.ts'

let port: number
let socket: Socket | undefined
/** Lets the methods end that wait for it. */
let held: PromiseWithResolvers<void>
let holding = 0

/** Resolves with what the callback returns. */
function query<T>(callback: () => T): Promise<T> {
  socket ??= connect(port, '127.0.0.1')
  return new Promise((resolve, reject) => {
    const answered = (): void => {
      try {
        resolve(callback())
      } catch (error) {
        reject(error)
      }
    }
    socket!.once('data', answered).write('?')
  })
}

class User extends Actor<{ count: number }> {
  static readonly options = {
    methods: { look: { read: true }, lookLong: { read: true }, count: { read: true } },
  }
  override state = { count: 0 }
  #late: Promise<unknown> | undefined

  add(): number {
    return ++this.state.count
  }
  count(): number {
    return this.state.count
  }
  load(): Promise<number> {
    return query(() => {
      this.state.count += 10
      return this.add()
    })
  }
  look(): Promise<number> {
    return query(() => this.state.count)
  }
  async lookLong(): Promise<void> {
    holding++
    await held.promise
  }
  async changeAndFail(): Promise<void> {
    await query(() => this.add())
    holding++
    await held.promise
    throw new Error('given up')
  }
  async everything(fails: boolean): Promise<boolean> {
    const { callId, signal } = this.context
    const isSame = await query(() => {
      this.schedule.after(1000, this.add)
      void this.context.actor(User, 'target').send.add()
      return this.context.callId === callId && this.context.signal === signal
    })
    if (fails) throw new Error('given up')
    return isSame
  }
  async callItself(): Promise<void> {
    await query(() => {
      this.#late = this.context.actor(User, this.context.name).add()
    })
  }
  leaveAndFail(what: 'promise' | 'timer'): void {
    const late = Promise.withResolvers()
    const add = (): void => late.resolve((async () => this.add())().catch(String))
    if (what === 'promise') void held.promise.then(add)
    else void held.promise.then(() => setTimeout(add))
    this.#late = late.promise
    throw new Error('given up')
  }
  async late(): Promise<unknown> {
    held.resolve()
    await sleep(1)
    return this.#late
  }
}

async function stage() {
  const server = createServer((each) => each.pipe(each)).listen(0, '127.0.0.1')
  await once(server, 'listening')
  port = (server.address() as AddressInfo).port
  socket = undefined
  held = Promise.withResolvers()
  holding = 0
  const mesh = await createTestMesh({ peers: 1, actors: { User } })
  onTestFinished(async () => {
    held.resolve()
    await mesh.close()
    socket?.end()
    server.close()
  })
  return { mesh, ada: mesh.actor(User, 'ada'), bob: mesh.actor(User, 'bob') }
}
const isHolding = () => expect.poll(() => holding).toBe(1)

test.each(['the app', 'an actor'])(
  'callbacks of a connection that %s has opened reach their own state',
  async (who) => {
    const { ada, bob } = await stage()
    if (who === 'the app') await query(() => {})
    expect([await ada.load(), await bob.load(), await bob.load(), await ada.load()]).toEqual([11, 11, 22, 22])
    expect([await ada.look(), await bob.count()]).toEqual([22, 22])
  },
)

test('alarms and sends of a callback belong to its own call, also while the opener’s call runs', async () => {
  const { mesh, ada, bob } = await stage()
  const opener = expect(ada.changeAndFail()).rejects.toThrow('given up')
  await isHolding()
  expect(await bob.everything(false)).toBe(true)
  await expect(bob.everything(true)).rejects.toThrow('given up')
  held.resolve()
  await opener
  await mesh.advance(2000)
  expect([await ada.count(), await bob.count(), await mesh.actor(User, 'target').count()]).toEqual([0, 1, 1])
})

test('a callback can call its own actor, and that call waits its turn', async () => {
  const { ada, bob } = await stage()
  await ada.load()
  await bob.callItself()
  await expect.poll(() => bob.count()).toBe(1)
})

test.each(['promise', 'timer'] as const)(
  '[ended-call-has-no-state]: a %s of a method that has thrown changes nothing in a later call',
  async (what) => {
    const { mesh, ada } = await stage()
    await mesh.node.createActor(User, 'ada') // A first call that throws would end the object.
    await expect(ada.leaveAndFail(what)).rejects.toThrow('given up')
    expect(String(await ada.late())).toMatch(
      /the state of User\/ada was used outside of its calls.*this\.schedule\.every/,
    )
    expect(await ada.count()).toBe(0)
  },
)

test('a read that runs meanwhile does not keep a callback from the state', async () => {
  const { ada, bob } = await stage()
  await ada.load()
  const reading = bob.lookLong()
  await isHolding()
  expect([await bob.look(), await bob.load()]).toEqual([0, 11])
  held.resolve()
  await reading
})

test('[reads-are-isolated]: the callback of a read does not see what a running method has changed', async () => {
  const { ada, bob } = await stage()
  await ada.load()
  const writing = expect(bob.changeAndFail()).rejects.toThrow('given up')
  await isHolding()
  await expect(bob.look()).rejects.toThrow('several of its calls run')
  held.resolve()
  await writing
})
