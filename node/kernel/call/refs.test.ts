import { inspect } from 'node:util'
import { describe, expect, test } from 'vitest'
import { decode, decodeUser, encodeUser } from '../../../checkpoint/records/codec.ts'
import { type KernelMesh, kernelMesh } from '../../../testnet/in-process/test-support/kernel-mesh.ts'
import type { ActorRef, AnyRef } from '../../api/actor.ts'
import { Actor } from '../../api/actor.ts'
import type { ActorError } from '../../api/errors.ts'
import { Counter } from '../test-support/types.ts'
import { makeRef } from './ref.ts'
import { makeTarget } from './target.ts'

interface Contacts {
  first: ActorRef<Counter> | null
  byName: Map<string, ActorRef<Counter>>
  others: { readonly refs: ActorRef<Book>[]; note: string }
  calls: number
}

class Book extends Actor<Contacts> {
  override state: Contacts = { first: null, byName: new Map(), others: { refs: [], note: '' }, calls: 0 }
  keep(name: string, counter: ActorRef<Counter>): ActorRef<Counter> {
    this.state.first ??= counter
    this.state.byName.set(name, counter)
    return counter
  }
  keepOwn(name: string): ActorRef<Counter> {
    return this.keep(name, this.context.actor(Counter, name, 100))
  }
  befriend(book: ActorRef<Book>): void {
    this.state.others.refs.push(book)
  }
  note(text: string): void {
    this.state.others.note = text
  }
  async incrementAll(): Promise<number[]> {
    const results: number[] = []
    for (const counter of this.state.byName.values()) results.push(await counter.increment())
    this.state.calls++
    return results
  }
  async askFriends(): Promise<number[][]> {
    return await Promise.all(this.state.others.refs.map((friend) => friend.incrementAll()))
  }
  find(name: string): { readonly found: ActorRef<Counter> | undefined } {
    return { found: this.state.byName.get(name) }
  }
  blame(counter: ActorRef<Counter>): never {
    throw Object.assign(new Error('it was this one'), { counter })
  }
}

const types = [Book, Counter]

async function start(names = ['a', 'b', 'c']): Promise<KernelMesh> {
  const mesh = kernelMesh(5)
  for (const name of names) await mesh.add(name, types)
  return mesh
}

const never = (): never => {
  throw new Error('nobody is asked')
}
const nobody = {
  connect: (): never => expect.unreachable(),
  call: () => Promise.resolve(),
  send: () => Promise.resolve(),
  status: () => undefined,
  history: never,
  watch: never,
}

describe('references are values', () => {
  test('as arguments, as results and in states, they arrive as usable references', async () => {
    const mesh = await start()
    const { runtime } = mesh.node('a')
    const book = runtime.ref(Book, 'b')
    const back = await mesh.await(book.keep('one', runtime.ref(Counter, 'one', 10)))
    expect(`${back}`).toBe('[actor Counter/one]')
    expect(await mesh.await(back.increment())).toBe(11) // created by this call, with the arguments in the reference
    const own = await mesh.await(book.keepOwn('two'))
    expect(await mesh.await(own.with({ timeoutMs: 1000 }).get())).toBe(100)
    expect(await mesh.await(book.incrementAll())).toEqual([12, 101])
    const { found } = await mesh.await(mesh.node('b').runtime.ref(Book, 'b').find('two'))
    expect(await mesh.await(found!.get())).toBe(101)
  })

  test('they survive the loss of their host, in snapshots and in changes', async () => {
    const mesh = await start(['a', 'b', 'c', 'd'])
    const first = mesh.node('a').runtime
    await mesh.await(first.ref(Book, 'b').keepOwn('one'))
    for (let crash = 0; crash < 2; crash++) {
      const lost = mesh.hostOf('Book/b')
      mesh.crash(lost)
      const { runtime } = [...mesh.nodes.values()][0]!
      const book = runtime.ref(Book, 'b')
      expect(await mesh.await(book.incrementAll())).toEqual([101 + crash])
      await mesh.await(book.note(`after crash ${crash}`))
      await mesh.add(lost, types)
    }
  })

  test('an actor keeps a reference to itself, and calls through references keep their chain', async () => {
    const mesh = await start()
    const { runtime } = mesh.node('a')
    const [one, two] = [runtime.ref(Book, 'one'), runtime.ref(Book, 'two')]
    await mesh.await(two.keepOwn('x'))
    await mesh.await(one.befriend(two))
    expect(await mesh.await(one.askFriends())).toEqual([[101]])
    await mesh.await(one.befriend(one))
    const error: unknown = await mesh.await(one.askFriends().catch((caught: unknown) => caught))
    expect(error).toMatchObject({ name: 'MeshError', code: 'REENTRANT_CALL' })
  })

  test('a peer that does not have the class passes a reference on, and calls through it', async () => {
    const mesh = await start()
    const { runtime } = await mesh.add('d', [])
    const counter = runtime.ref('Counter', 'far', 7)
    const back = (await mesh.await(runtime.ref('Book', 'b')['keep']!('far', counter))) as AnyRef
    expect(await mesh.await(back['increment']!(1))).toBe(8)
  })

  test('errors can contain references', async () => {
    const mesh = await start()
    const { runtime } = mesh.node('a')
    const counter = runtime.ref(Counter, 'c')
    const error = await mesh.await(
      runtime
        .ref(Book, 'b')
        .blame(counter)
        .catch((caught: unknown) => caught as ActorError),
    )
    const { counter: blamed } = (error as ActorError).data as { counter: ActorRef<Counter> }
    expect(await mesh.await(blamed.increment(3))).toBe(3)
  })

  test('encoded references only name the actor, and are refused where none may be', () => {
    const referent = { type: 'Counter', name: 'x', init: new Uint8Array() }
    const ref = makeRef(referent, nobody).with({ timeoutMs: undefined as never, mustExist: false })
    const bytes = encodeUser({ deep: [ref], key: new Map([[ref, new Set([ref])]]) }, 'value')
    const seen: unknown[] = []
    decodeUser(bytes, (value) => seen.push(value))
    expect(seen).toEqual([referent, referent, referent])
    expect(() => decode(bytes)).toThrow('a reference to Counter/x where none belongs')
    expect(() => decodeUser(bytes, undefined)).toThrow('a reference to Counter/x where none belongs')
    expect(inspect({ ref })).toBe('{ ref: [actor Counter/x] }')
  })

  test('its stored form is a tag with the type and the name', () => {
    const bytes = Buffer.from('d9a8718267436f756e7465726178', 'hex')
    const referent = { type: 'Counter', name: 'x', init: new Uint8Array() }
    expect(Buffer.from(encodeUser(makeRef(referent, nobody), 'value')).toString('hex')).toBe(
      bytes.toString('hex'),
    )
    expect(decodeUser(bytes, (value) => value)).toEqual(referent)
  })
})

test.each([
  ['', '""'],
  ['\ud83d', '"\\ud83d"'],
])('an impossible name is refused in a short sentence: %#', (name, given) => {
  expect(() => makeTarget('Counter', name, undefined, [])).toThrow(
    `an actor's name must be a string of 1 to 512 whole characters, not ${given}`,
  )
})

test('a name that is too long is refused without being repeated', () => {
  expect(() => makeTarget('Counter', 'x'.repeat(100_000), undefined, [])).toThrow(
    "an actor's name has 100000 characters, over the limit of 512",
  )
})
