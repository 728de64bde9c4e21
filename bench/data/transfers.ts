// What a transfer costs as a transaction, beside the same as a plain nested call.

import { randomInt } from 'node:crypto'
import { MeshError } from '../../node/index.ts'
import { meshSystem } from '../day/mesh.ts'
import { type Case, metric, type Row } from '../harness/case.ts'
import { each } from '../harness/drive.ts'
import { processorUs } from '../harness/processor.ts'
import { Account } from './host.ts'

const [FEW, MANY] = [20, 5000]
const IN_FLIGHT = 32
const TRANSFERS = 3000

export const transfers: Case = {
  name: 'transfers',
  about: 'transactions between two accounts, beside nested calls that are not atomic',
  async run(bench) {
    const { node, processes } = await meshSystem(bench, [], new URL('./host.ts', import.meta.url))
    const measure = async (method: 'transfer' | 'pay', among: number) => {
      const before = processorUs(processes())
      let failed = 0
      const { perSecond } = await each(TRANSFERS, IN_FLIGHT, async () => {
        const from = randomInt(among)
        const to = (from + randomInt(1, among)) % among
        await node
          .actor(Account, `${from}`)
          [method](`${to}`)
          .catch((error: unknown) => {
            if (method === 'transfer' || !(error instanceof MeshError)) throw error
            failed++ // in a deadlock
          })
      })
      const done = TRANSFERS - failed
      return { perSecond: (perSecond * done) / TRANSFERS, us: (processorUs(processes()) - before) / done }
    }
    await each(MANY, IN_FLIGHT, (n) => node.actor(Account, `${n}`).add(1000))
    for (const method of ['pay', 'transfer'] as const) await measure(method, MANY) // to warm up
    const rows: Row[] = []
    for (const among of [MANY, FEW]) {
      const [atomic, plain] = [await measure('transfer', among), await measure('pay', among)]
      rows.push(
        metric('transactions', `among ${among}`, '/s', atomic.perSecond, ['nested calls', plain.perSecond]),
        metric('processor time of all hosts', `among ${among}`, 'µs', atomic.us, ['nested calls', plain.us]),
      )
    }
    return rows
  },
}
