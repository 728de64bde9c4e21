// Few claims and reads with many bytes.

import { expect, test, vi } from 'vitest'
import { runtimeMesh } from '../../../testnet/in-process/test-support/runtime-mesh.ts'
import { index, unique } from '../../api/indexes.ts'
import { Doc, type DocState, docs, firstOf, LARGE, times } from '../../kernel/test-support/docs.ts'

class Indexed extends Doc {
  static readonly indexes = {
    tag: unique((s: DocState) => s.tags.map((key) => ({ key }))),
    line: index((s: DocState) => times(10, (key) => ({ key, value: s.text.slice(0, 10_000) }))),
  }
  tag(count: number): void {
    this.state.tags = times(count, (n) => `${this.context.name} ${n}`)
  }
}

test('claims of many unique values have a limit, which leaves room for small ones', async () => {
  const { host, doc, outcomes } = await docs(runtimeMesh(), Indexed, { pendingBytes: 2 * LARGE })
  const calls = [100, 100, 100, 1].map((count, n) => host.runtime.ref(Indexed, `${n}`).tag(count))
  expect(await outcomes(calls)).toEqual(['ok', 'ok', 'OVERLOADED', 'ok'])
  expect(await outcomes([doc(2).tag(100)])).toEqual(['ok'])
})

test('[busy-link-gets-small-answers]: large states and pages come when it has room', async () => {
  const { mesh, host, runtime, doc, outcomes } = await docs(runtimeMesh(), Indexed, { readBytes: 2 * LARGE })
  const [{ states }, lines] = [runtime.queries, runtime.index(Indexed, 'line')]
  await mesh.await(Promise.all(times(10, (n) => doc(n).fill(LARGE))))
  const queued = vi.spyOn(host.peer, 'queued').mockReturnValue(2 * LARGE)
  const answered = vi.fn()
  const large = [lines.page(), ...times(5, () => states(Indexed, times(10, String)))].map((read) =>
    read.then(answered),
  )
  expect(await outcomes([states(Indexed, ['11']), lines.get(0), lines.count()])).toEqual(['ok', 'ok', 'ok'])
  await mesh.clock.run(5000)
  expect(answered).not.toHaveBeenCalled()
  queued.mockRestore()
  expect(await outcomes(large)).toEqual(firstOf(6, 6))
})
