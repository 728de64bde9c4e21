import { expect, test } from 'vitest'
import { runtimeMesh } from '../../../../testnet/in-process/test-support/runtime-mesh.ts'
import { Actor } from '../../../api/actor.ts'
import { index } from '../../../api/indexes.ts'
import { type InternalOptions, ON_COST } from '../../../kernel/call/internal-options.ts'

let work = (_ms: number): void => {}

class Note extends Actor {
  static readonly indexes = {
    texts: index(({ text }: Note['state']) => {
      work(text.length)
      return { key: text }
    }),
  }
  override state = { text: '' }
  write(text: string): void {
    work(40)
    this.state.text = text
  }
}

test('the cost of a call is the time of its method and of its index functions', async () => {
  const mesh = runtimeMesh()
  const { runtime, clock } = await mesh.add('a', [Note])
  const now = clock.now.bind(clock)
  let workedMs = 0
  clock.now = () => now() + workedMs
  work = (ms) => {
    workedMs += ms
  }
  const costs: number[] = []
  const options: InternalOptions = { [ON_COST]: (ms) => costs.push(ms) }
  await mesh.await(runtime.ref(Note, 'a').with(options).write('seven..'))
  expect(costs).toEqual([expect.toBeOneOf([46, 47])]) // It is rounded down, and the clock has fractions.
})
