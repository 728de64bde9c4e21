// Bytes that this release cannot read, from a faulty or newer peer or from a disk. They affect only the actor to which
// they belong.

import * as fc from 'fast-check'
import { expect, test, vi } from 'vitest'
import { encode } from '../../../checkpoint/records/codec.ts'
import { actorKey } from '../../../mesh/ids.ts'
import { type KernelMesh, kernelMesh } from '../../../testnet/in-process/test-support/kernel-mesh.ts'
import { Activation } from '../activation/life/activation.ts'
import { Counter } from '../test-support/types.ts'
import { CALL_SERVICE, readFrame } from './frames.ts'
import { fromFrame } from './remote-error.ts'

async function start(): Promise<KernelMesh> {
  const mesh = kernelMesh(7)
  for (const name of ['a', 'b', 'c']) await mesh.add(name, [Counter])
  return mesh
}

const odd = [Uint8Array.of(0xff, 1, 2), encode(7), encode({ length: 1 })]

test.each(odd.map((init) => ({ init })))(
  'a call with unreadable first arguments is refused, and creates nothing (%#)',
  async ({ init }) => {
    const mesh = await start()
    const { runtime } = mesh.node('a')
    const original = Activation.prototype.receive
    const spy = vi.spyOn(Activation.prototype, 'receive').mockImplementation(function (
      this: Activation,
      frame,
      reply,
    ) {
      original.call(this, { ...frame, init }, reply)
    })
    const call = mesh.await(runtime.ref(Counter, 'odd').increment()).finally(() => spy.mockRestore())
    await expect(call).rejects.toThrow(/created with/)
    expect(await mesh.await(runtime.ref(Counter, 'odd', 5).increment())).toBe(6)
  },
)

test('the names of inherited members are not valid kinds of frame', () => {
  for (const name of Object.getOwnPropertyNames(Object.prototype)) {
    expect(readFrame({ kind: name, token: 't' })).toBeUndefined()
    expect(readFrame({ kind: 'answer', token: 't', answer: { kind: name } })).toBeUndefined()
    const error = {
      kind: 'mesh',
      name: 'E',
      message: 'm',
      code: name,
      stack: '',
      data: encode({}),
      executed: undefined,
    } as const
    expect(fromFrame(error, () => undefined)).toMatchObject({ code: name, message: 'm' })
  }
  const odd = { toString: 1, valueOf: 1 }
  expect(readFrame({ kind: odd })).toBeUndefined()
})

test('a host answers its callers, whatever other frames arrive', async () => {
  const mesh = await start()
  const { peer, runtime } = mesh.node('a')
  expect(await mesh.await(runtime.ref(Counter, 'one').increment())).toBe(1)
  const { epoch } = mesh.registry.shards.of(actorKey('Counter', 'one'))!
  const text = fc.constantFrom(
    '',
    'x',
    'Counter/one',
    'Counter/',
    '/',
    '__proto__',
    'constructor',
    'increment',
    peer.boot,
  )
  const count = fc.constantFrom(0, 1, epoch, 2 ** 40)
  const bytes = fc.oneof(fc.uint8Array({ maxLength: 9 }), fc.constantFrom(...odd, encode([]), encode(['x'])))
  const id = fc.record({ caller: text, n: count, path: text })
  const version = { incarnation: count, epoch: count }
  const frame = fc.oneof(
    fc.record({
      ...{
        kind: fc.constant('call'),
        token: text,
        id,
        lowWaterMarks: fc.record({ own: count, all: count }),
        ...version,
      },
      ...{
        chain: fc.array(text),
        actor: text,
        method: text,
        args: bytes,
        init: bytes,
        leftMs: fc.constantFrom(0, 50),
        seed: fc.constant({ id: '', at: 1 }),
      },
    }),
    fc.record({ kind: fc.constant('cancel'), token: text, id, actor: text }),
    fc.record({ kind: fc.constant('answer'), token: text, answer: fc.record({ kind: text, result: bytes }) }),
    fc.record({ kind: text, token: text }),
    fc.anything(),
  )
  for (const body of await fc.sample(frame, { numRuns: 1500 }))
    for (const { peer: to } of mesh.nodes.values())
      if (to !== peer) to.service(peer.self, peer.boot, { service: CALL_SERVICE, body })
  // A peer that sends such frames can end its own calls, because a frame may say that it wants no more answers.
  const result = await mesh.await(mesh.node('b').runtime.ref(Counter, 'one').increment())
  expect(result).toBeGreaterThan(1)
})
