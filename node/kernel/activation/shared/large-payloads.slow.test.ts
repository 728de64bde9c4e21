// Few calls with many bytes. overload.slow.test.ts has many with few.

import { describe, expect, test } from 'vitest'
import { kernelMesh } from '../../../../testnet/in-process/test-support/kernel-mesh.ts'
import { Doc, docs, door, firstOf, LARGE, outcomesOf, TEXT, times } from '../../test-support/docs.ts'

test.each([1, 0])(
  '[large-answers-are-bounded]: calls that add %i are refused until their results are confirmed',
  async (by) => {
    const { mesh, doc, outcomes } = await docs(kernelMesh(), Doc, { pendingBytes: 12 * LARGE })
    for (let round = 0; round < 2; round++)
      expect(await outcomes([...times(6, () => doc(0).add(by)), doc(0).fill(2)])).toEqual([
        ...firstOf(3, 6),
        'ok',
      ])
    expect(await mesh.await(doc(0).count())).toBe(6 * by)
  },
)

test.each(['add', 'addAtomically'] as const)(
  'the sends of the app to %s all run, because their results are not kept',
  async (method) => {
    const { mesh, doc, outcomes } = await docs(kernelMesh(), Doc, { pendingBytes: 12 * LARGE })
    const sends = () => times(20, (n) => doc(0).send[method](n % 2))
    const calls = [...sends(), ...times(4, () => doc(0)[method](100)), ...sends(), doc(0).fill(2)]
    expect(await outcomes(calls)).toEqual([...firstOf(23, 24), ...firstOf(21, 21)])
    await mesh.clock.run(1000)
    expect(await mesh.await(doc(0).count())).toBe(320)
  },
)

test('[bounded-backlog]: answers that wait for a quorum count', async () => {
  const { mesh, host, doc, outcomes } = await docs(kernelMesh(), Doc, { pendingBytes: 2 * LARGE })
  await mesh.await(doc(0).fill(LARGE))
  for (let round = 0; round < 2; round++)
    expect(await outcomes(times(8, () => host.runtime.ref(Doc, '0').read()))).toEqual(firstOf(4, 8))
})

test('[bounded-backlog]: large calls cannot fill a host by going to many actors', async () => {
  const { mesh, doc, outcomes } = await docs(kernelMesh(), Doc, { pendingBytes: 2 * LARGE })
  const held = outcomesOf(times(8, (n) => doc(n).hang(TEXT)))
  await mesh.clock.run(500)
  expect(await outcomes([doc(9).fill(2)])).toEqual(['ok'])
  door.resolve()
  expect(await mesh.await(held)).toEqual(firstOf(5, 8))
})

test('[bounded-backlog]: the changes of open transactions count', async () => {
  const { mesh, doc, outcomes } = await docs(kernelMesh(), Doc, { pendingBytes: 4 * LARGE })
  expect(await outcomes([doc(11).fillAll(10)])).toEqual(['TRANSACTION_LIMIT'])
  await mesh.clock.run(1000)
  expect(await mesh.await(doc(0).read())).toBe('x')
  expect(await outcomes([doc(11).fillAll(3)])).toEqual(['ok'])
})

test('the large calls of methods have a limit, which leaves room for small ones', async () => {
  const { mesh, doc } = await docs(kernelMesh(), Doc, { pendingBytes: 3 * LARGE })
  door.resolve()
  for (let round = 0; round < 2; round++)
    expect(await mesh.await(doc(11).fanOut([...times(6, () => LARGE), 1]))).toEqual([...firstOf(3, 6), 'ok'])
})

describe('[reserve-is-for-the-modest]', () => {
  const limits = { pendingBytes: 12 * LARGE }
  const SMALL = 'x'.repeat(LARGE / 10)

  test("a user's unanswered calls, to however many actors, leave room for the calls of others", async () => {
    const { mesh, host } = await docs(kernelMesh(), Doc, limits)
    const hang = (keyOwner: string, n: number, text: string) =>
      host.runtime.ref(Doc, `${n}`).with({ keyOwner }).hang(text)
    const flood = times(13, (n) => hang('eve', n % 11, TEXT))
    const all = outcomesOf([...flood, hang('eve', 11, SMALL), hang('ada', 11, SMALL)])
    await mesh.clock.run(500)
    door.resolve()
    expect(await mesh.await(all)).toEqual([...firstOf(12, 14), 'ok'])
  })

  test("a method's unanswered calls leave room for those of other actors", async () => {
    const { mesh, doc } = await docs(kernelMesh(), Doc, limits)
    await mesh.await(doc('eve').fill(1))
    const flood = doc('eve').fanOut(times(13, () => LARGE))
    await mesh.clock.run(500)
    const modest = doc('ada').fanOut([SMALL.length])
    await mesh.clock.run(500)
    door.resolve()
    expect(await mesh.await(Promise.all([flood, modest]))).toEqual([firstOf(12, 13), ['ok']])
  })

  test("an actor that fills its host's backlog leaves room for the calls to other busy actors", async () => {
    const { mesh, doc } = await docs(kernelMesh(), Doc, limits)
    const flood = outcomesOf(times(25, () => doc(0).hang(TEXT)))
    await mesh.clock.run(500)
    const modest = outcomesOf(times(2, () => doc(1).hang(SMALL)))
    await mesh.clock.run(500)
    door.resolve()
    expect(await mesh.await(Promise.all([flood, modest]))).toEqual([firstOf(24, 25), ['ok', 'ok']])
  })
})

test("an actor's keys follow the memory of its host", async () => {
  const { doc, outcomes } = await docs(kernelMesh(), Doc, { keyBytes: 2 * LARGE })
  const calls = times(3, (n) =>
    doc(0)
      .with({ idempotencyKey: `${n}` })
      .add(1),
  )
  expect(await outcomes(calls)).toEqual(firstOf(2, 3, 'TOO_MANY_KEYS'))
})
