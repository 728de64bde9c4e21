import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { type CallLowWaterMarks, CallTable } from '../../../checkpoint/records/call-table.ts'
import { actorKey, type BootId } from '../../../mesh/ids.ts'
import { CallNumbers } from './call-numbers.ts'

test('the low-water marks of a call are the lowest unanswered numbers, in whatever order the answers come', async () => {
  const step = fc.record({ takes: fc.boolean(), which: fc.nat() })
  await fc.assert(
    fc.property(fc.array(step, { minLength: 20, maxLength: 100 }), (steps) => {
      const numbers = new CallNumbers({ boot: 'peer/1' as BootId })
      const calls: (ReturnType<CallNumbers['take']> & { readonly to: number; isOpen: boolean })[] = []
      for (const { takes, which } of steps) {
        const to = which % 3
        const answered = calls[which % calls.length] // perhaps for the second time
        if (takes || answered === undefined)
          calls.push({ ...numbers.take(actorKey('T', `${to}`), 0), to, isOpen: true })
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

test('[keep-result-until-confirmed], [expired-never-runs]: with old calls open, a table forgets only ended calls, and runs none twice', async () => {
  const step = fc.record({ what: fc.constantFrom('take', 'take', 'end', 'wait', 'store'), which: fc.nat() })
  let ranges = 0
  await fc.assert(
    fc.property(fc.array(step, { minLength: 30, maxLength: 100 }), (steps) => {
      const numbers = new CallNumbers({ boot: 'peer/1' as BootId })
      const calls: (ReturnType<CallNumbers['take']> & { isOpen: boolean })[] = []
      const sent: CallLowWaterMarks[] = []
      let table = new CallTable()
      let now = 0
      for (const { what, which } of steps) {
        const chosen = calls[which % calls.length]
        if (what === 'wait') now += 3000
        else if (what === 'store') table = CallTable.from(table.toData())
        else if (what === 'end' && chosen !== undefined) {
          chosen.settle()
          chosen.isOpen = false
        } else {
          const call = { ...numbers.take(actorKey('T', 'a'), now), isOpen: true }
          calls.push(call)
          sent.push(call.lowWaterMarks())
          if (sent.at(-1)!.confirmed) ranges++
          // Frames arrive in any order.
          const lowWaterMarks = { ...sent[which % 2 ? sent.length - 1 : which % sent.length]!, own: 0 }
          table.settle({ ...call.id, path: 'x', lowWaterMarks, result: new Uint8Array() }, 1)
        }
        for (const { id, isOpen } of calls)
          expect(isOpen ? ['settled'] : ['settled', 'expired']).toContain(
            table.lookup({ ...id, path: 'x' }).kind,
          )
      }
    }),
  )
  expect(ranges).toBeGreaterThan(100)
})

test('calls that stay open do not make a table keep the nested results of all later ones', () => {
  const numbers = new CallNumbers({ boot: 'peer/1' as BootId })
  const table = new CallTable()
  for (let second = 0; second < 3600; second++) {
    const { id, lowWaterMarks, settle } = numbers.take(actorKey('T', 'a'), 1000 * second)
    table.settle({ ...id, path: 'x', lowWaterMarks: lowWaterMarks(), result: new Uint8Array() }, 1)
    if (second % 1000 !== 0) settle()
  }
  expect(table.size).toBe(4 + 1)
})
