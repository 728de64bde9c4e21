import fc from 'fast-check'
import { expect, test } from 'vitest'
import { actorKey, type BootId } from '../../../mesh/ids.ts'
import { CallNumbers } from './call-numbers.ts'

test('the low-water marks of a call are the lowest unanswered numbers, in whatever order the answers come', () => {
  const step = fc.record({ takes: fc.boolean(), which: fc.nat() })
  fc.assert(
    fc.property(fc.array(step, { minLength: 20, maxLength: 100 }), (steps) => {
      const numbers = new CallNumbers({ boot: 'peer/1' as BootId })
      const calls: (ReturnType<CallNumbers['take']> & { readonly to: number; isOpen: boolean })[] = []
      for (const { takes, which } of steps) {
        const to = which % 3
        const answered = calls[which % calls.length] // perhaps for the second time
        if (takes || answered === undefined)
          calls.push({ ...numbers.take(actorKey('T', `${to}`)), to, isOpen: true })
        else {
          answered.settle()
          answered.isOpen = false
        }
        const open = calls.filter(({ isOpen }) => isOpen)
        for (const call of open)
          expect(call.lowWaterMarks()).toEqual({
            own: open.find((other) => other.to === call.to)!.id.n,
            all: open[0]!.id.n,
          })
      }
    }),
  )
})
