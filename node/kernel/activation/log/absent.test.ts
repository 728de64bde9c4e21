// Calls to actors that do not exist. sim/actors-absent.slow.test.ts has those with lagging registries and with threads.

import { describe, expect, test } from 'vitest'
import { kernelMesh } from '../../../../testnet/in-process/test-support/kernel-mesh.ts'
import { Actor } from '../../../api/actor.ts'
import type { ActorOptions } from '../../../api/actor-options.ts'

const never = (signal: AbortSignal): Promise<void> =>
  new Promise((resolve) => signal.addEventListener('abort', () => resolve()))

class Shelf extends Actor<{ books: string[] }> {
  static readonly options: ActorOptions = {
    methods: {
      list: { read: true },
      later: { read: true },
      cheat: { read: true },
      where: { read: true },
      connection: { read: true },
      first: { read: true },
      visit: { read: true },
    },
  }
  static hooks: string[] = []
  override state = { books: [] as string[] }
  #connection: { open: true } | undefined
  constructor(...books: string[]) {
    super()
    if (books.includes('poison')) throw new RangeError('no such book')
    this.state.books = books
  }
  protected override onActivate(): void {
    Shelf.hooks.push('onActivate')
    this.#connection = { open: true }
  }
  protected override onDeactivate(): void {
    Shelf.hooks.push('onDeactivate')
  }
  add(book: string): number {
    return this.state.books.push(book)
  }
  list(): string[] {
    return this.state.books
  }
  async later(): Promise<string[]> {
    await Promise.resolve()
    return this.state.books
  }
  cheat(): void {
    this.state.books.push('cheat')
  }
  where(): [string, number] {
    return [this.context.peer, this.context.epoch]
  }
  connection(): boolean {
    return this.#connection!.open
  }
  /** Waits while there is none. */
  async first(): Promise<string | undefined> {
    if (this.state.books.length === 0) await never(this.context.signal)
    return this.state.books[0]
  }
  async visit(): Promise<void> {
    await this.context.actor(Shelf, 'visits').list()
    await this.first()
  }
  async tell(name: string): Promise<void> {
    const { send } = this.context.actor('Shelf', name)
    await send.list!()
    await send.add!('sent')
    await this.context.actor('Shelf', `${name} too`).send.list!()
  }
  _tidy(): void {}
}

/** Two peers with the class, and one without. */
async function stage() {
  Shelf.hooks = []
  const mesh = kernelMesh()
  for (const name of ['a', 'b']) await mesh.add(name, [Shelf])
  await mesh.add('bare', [])
  const blocks = async () => {
    const all: number[] = []
    for (const name of mesh.nodes.keys()) all.push(await mesh.blocksOf(name))
    return all.filter(Boolean)
  }
  const on = (name: string) => mesh.node(name).runtime
  const listed = async () => {
    const { actors } = await mesh.await(on('a').directory.list({ prefix: '', after: '', limit: 10 }))
    return actors.map(({ key }) => key)
  }
  return { mesh, blocks, listed, on }
}

describe.each(['a', 'bare'])('from the peer %s', (from) => {
  test('[only-creators-create], [stand-in-only-reads], [stand-in-expires]: reads see the state from the constructor, run no hook, and leave nothing', async () => {
    const { mesh, blocks, on } = await stage()
    const shelf = (...books: string[]) => on(from).ref('Shelf', 'new', ...books)
    const reads = [shelf().list!(), shelf('x').list!(), shelf('y', 'z').later!()]
    expect(await mesh.await(Promise.all(reads))).toEqual([[], ['x'], ['y', 'z']])
    expect(await mesh.await(shelf().with({ durability: 'synced' }).list!())).toEqual([])
    await expect(mesh.await(shelf().cheat!())).rejects.toThrow('is a read')
    await expect(mesh.await(shelf().connection!())).rejects.toThrow('so onActivate has not run')
    await expect(mesh.await(shelf('poison').list!())).rejects.toThrow('no such book')
    await mesh.clock.run(300)
    expect([await blocks(), Shelf.hooks, on('a').host.count, on('b').host.count]).toEqual([[], [], 0, 0])

    expect(await mesh.await(shelf('mine').add!('next'))).toBe(2)
    expect(await mesh.await(shelf('other').list!())).toEqual(['mine', 'next'])
  })

  test('[only-creators-create]: a method that cannot be called like that creates nothing', async () => {
    const { mesh, blocks, on } = await stage()
    for (const method of ['nothing', '_tidy', 'onActivate', 'constructor'])
      await expect(mesh.await(on(from).call('Shelf', 'new', method, []))).rejects.toMatchObject({
        code: 'UNKNOWN_METHOD',
      })
    expect(await blocks()).toEqual([])
  })

  test('reads and the first write of one caller keep their order', async () => {
    const { mesh, on } = await stage()
    for (let n = 0; n < 10; n++) {
      const shelf = on(from).ref('Shelf', `new-${n}`)
      const calls = [shelf.list!(), shelf.add!('x'), shelf.list!()]
      expect(await mesh.await(Promise.all(calls))).toEqual([[], 1, ['x']])
    }
  })

  test('[stand-in-yields-to-actor]: a read that waits for a change starts again at the actor, also after a call of its own', async () => {
    const { mesh, on } = await stage()
    const shelf = on(from).ref('Shelf', 'new')
    const waiting = Promise.all([shelf.first!(), shelf.visit!()])
    await mesh.clock.run(7000)
    await mesh.await(on('b').ref(Shelf, 'new').add('x'))
    expect(await mesh.await(waiting, 2000)).toEqual(['x', undefined])
  })

  test('a deleted actor is read like a new one, and a stopped one is not', async () => {
    const { mesh, listed, on } = await stage()
    const shelf = on(from).ref('Shelf', 'old')
    await mesh.await(shelf.add!('x'))
    await mesh.await(on('b').delete('Shelf', 'old', { keepName: true }))
    await expect(mesh.await(shelf.list!())).rejects.toMatchObject({ code: 'ACTOR_DIED' })
    await mesh.await(on('b').delete('Shelf', 'old'))
    expect([await mesh.await(shelf.list!()), await listed()]).toEqual([[], []])
  })
})

test('a read goes on after the loss of one stand-in, but does not visit every peer', async () => {
  const { mesh, on } = await stage()
  for (const name of ['c', 'd', 'e']) await mesh.add(name, [Shelf])
  const read = on('bare').call('Shelf', 'new', 'first', [])
  const ends = Promise.allSettled([read])
  for (let losses = 0; losses < 2; losses++) {
    await mesh.clock.run(8000)
    expect(on('bare').client.pending).toBe(1)
    mesh.crash([...mesh.nodes].find(([, { runtime }]) => runtime.host.count > 0)![0])
  }
  const lost = { reason: { message: expect.stringContaining('was lost twice') } }
  expect(await mesh.await(ends)).toMatchObject([lost])
})

test('sends of reads create nothing, and hold up no later send', async () => {
  const { mesh, listed, on } = await stage()
  await mesh.await(on('a').ref(Shelf, 'sender').tell('new'))
  await mesh.untilTrue(() => on('a').host.taskQueue.sends + on('b').host.taskQueue.sends === 0)
  expect(await mesh.await(on('a').ref(Shelf, 'new').list())).toEqual(['sent'])
  expect(await listed()).toEqual(['Shelf/new', 'Shelf/sender'])
})

test('a class with its own fields has stand-ins, too', async () => {
  class Own extends Actor {
    static readonly options = { methods: { look: { read: true } } }
    #n = 7
    getState() {
      return { n: this.#n }
    }
    loadState({ n }: { n: number }): void {
      this.#n = n
    }
    look(spoils: boolean): number {
      if (spoils) throw new RangeError(`half done at ${++this.#n}`)
      return this.#n
    }
  }
  const mesh = kernelMesh()
  const { runtime } = await mesh.add('a', [Own])
  const own = runtime.ref(Own, 'new')
  expect(await mesh.await(Promise.allSettled([own.look(true), own.look(false)]))).toMatchObject([
    { status: 'rejected' },
    { value: 7 },
  ])
  expect((await mesh.await(runtime.directory.list({ prefix: '', after: '', limit: 10 }))).actors).toEqual([])
})
