import { describe, expect, test } from 'vitest'
import { encode } from '../../../checkpoint/records/codec.ts'
import { type KernelMesh, kernelMesh } from '../../../testnet/in-process/test-support/kernel-mesh.ts'
import { Actor } from '../../api/actor.ts'
import type { ActorOptions } from '../../api/actor-options.ts'
import { ActorError, CodedError } from '../../api/errors.ts'
import { ODD } from '../test-support/odd.ts'
import { readFrame } from './frames.ts'
import { fromFrame, toFrame } from './remote-error.ts'

const noRef = (): undefined => undefined

class Odd extends Actor<{ n: number; starts: number }> {
  static readonly options: ActorOptions = { methods: { look: { read: true } } }
  override state = { n: 0, starts: 0 }
  constructor(what?: string) {
    super()
    if (what !== undefined) throw ODD[what]!()
  }
  protected override onActivate(): void {
    const { name } = this.context
    if (name.startsWith('start ') && failing-- > 0) throw ODD[name.slice('start '.length)]!()
  }
  add(): number {
    return ++this.state.n
  }
  async fail(what: string): Promise<void> {
    this.state.n += 100
    await null
    throw ODD[what]!()
  }
  reject(what: string): unknown {
    // biome-ignore lint/suspicious/noThenProperty: it is what a library may return
    return { then: (_resolve: unknown, reject: (error: unknown) => void) => reject(ODD[what]!()) }
  }
  give(what: string): unknown {
    return { deep: [ODD[what]!()] }
  }
  look(what: string): void {
    throw ODD[what]!()
  }
}
let failing = 0

async function peers(): Promise<KernelMesh> {
  const mesh = kernelMesh()
  for (const name of 'abc') await mesh.add(name, [Odd])
  return mesh
}
const failure = (work: Promise<unknown>): Promise<unknown> =>
  work.then(
    () => 'nothing was thrown',
    (error: unknown) => error,
  )

describe.each(Object.keys(ODD))('%s', (what) => {
  // An enormous value takes seconds to make, and the tests with a mesh make several.
  const tags = what.includes('enormous') ? 'night' : []

  test('becomes an error of limited size that every peer can read', () => {
    const error = toFrame(ODD[what]!())
    const answer = { kind: 'answer', token: 'x', answer: { kind: 'error', error } }
    expect(readFrame(answer)).toEqual(answer)
    expect(encode(answer).length).toBeLessThan(4 * 1024 * 1024)
    expect(fromFrame(error, noRef)).toBeInstanceOf(ActorError)
  })

  test('ends the call that threw it, and does not block later calls', { tags }, async () => {
    const mesh = await peers()
    const odd = mesh.node('a').runtime.ref(Odd, 'x')
    await mesh.await(odd.add())
    const began = mesh.clock.now
    const wrong = [odd.fail(what), odd.reject(what), odd.look(what)].map(failure)
    const behind = odd.add()
    for (const error of await mesh.await(Promise.all(wrong))) expect(error).toBeInstanceOf(ActorError)
    expect(await mesh.await(behind)).toBe(2)
    expect(mesh.clock.now - began).toBeLessThan(1000)
  })

  test('is the reason of a failed start, and the next start is attempted', { tags }, async () => {
    const mesh = await peers()
    failing = 2
    const { runtime } = mesh.node('a')
    expect(await mesh.await(runtime.ref(Odd, `start ${what}`).add())).toBe(1)
    expect(failing).toBe(-1)
    const never = await mesh.await(failure(runtime.ref(Odd, 'never', what).add()))
    expect(never).toMatchObject({
      code: 'ACTOR_DIED',
      message: expect.stringContaining('its constructor failed'),
    })
  })
})

test.each(['a getter that throws', 'an error that was revoked', 'a function'])(
  'a result that holds %s is an error of its call, and nobody waits behind it',
  async (what) => {
    const mesh = await peers()
    const odd = mesh.node('a').runtime.ref(Odd, 'x')
    const given = failure(odd.give(what))
    expect(await mesh.await(odd.add())).toBe(1)
    expect(await mesh.await(given)).toBeInstanceOf(CodedError)
  },
)

test('the readable parts of an error arrive: causes, inner errors, and parts of the state', () => {
  const cause = new TypeError('below', { cause: 'a text' })
  const several = new AggregateError([new RangeError('one'), 'two'], 'both', { cause })
  const error = fromFrame(
    toFrame(Object.assign(several, { code: 'BOTH', at: new Date(5), not: () => {} })),
    noRef,
  )
  expect(error).toMatchObject({ name: 'AggregateError', message: 'both', code: 'BOTH' })
  expect(error.cause).toMatchObject({ name: 'TypeError', message: 'below', cause: 'a text' })
  expect((error as ActorError).errors).toMatchObject([{ name: 'RangeError', message: 'one' }, 'two'])
  expect((error as ActorError).data).toMatchObject({
    at: new Date(5),
    not: expect.stringContaining('not serialisable'),
  })
  // The error stays the same if it passes through a second peer.
  expect(toFrame(error)).toMatchObject({ ...toFrame(error), cause: { name: 'TypeError' }, errors: [{}, {}] })
})
