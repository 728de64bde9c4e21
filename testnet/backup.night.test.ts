// Backs up a mesh of real processes under the load of the bank, and restores it on empty disks at other addresses.

import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { ControlClient } from '../node/ops/control/client.ts'
import { restoreMesh } from '../node/peer/restoring.ts'
import { machineNow, type Recorded, type WorkloadCall } from './chaos/workload.ts'
import { bank } from './chaos/workloads/bank.ts'
import { seededRandom } from './random.ts'
import { createTestnet, type Testnet } from './testnet.ts'

const actors = new URL('./chaos/workloads/actors.ts', import.meta.url).href
const PEERS = 3
const CLIENTS = 6

async function operate(net: Testnet, peer: number, id: string, operation: WorkloadCall): Promise<Recorded> {
  const { type, name, method, args } = operation
  const start = machineNow()
  const result = await net.call(peer, type, name, method, args)
  return { ...operation, id, peer, start, end: machineNow(), outcome: 'ok', result }
}

test('a backup under load and a restore elsewhere keep all the money of the bank', async () => {
  const net = await createTestnet(PEERS, {
    teardown: onTestFinished,
    actors,
    peer: () => ({ control: true }),
  })
  const begun = new Map<string, Recorded>()
  const done: Recorded[] = []
  let isOver = false
  const client = async (index: number): Promise<void> => {
    const random = seededRandom(index)
    for (let n = 0; !isOver; n++) {
      const id = `${index}-${n}`
      const operation = bank.next({ id, random, seen: () => undefined })
      begun.set(id, { ...operation, id, peer: index % PEERS, start: machineNow(), outcome: 'unknown' })
      done.push(await operate(net, index % PEERS, id, operation))
    }
  }
  const clients = Array.from({ length: CLIENTS }, (_, index) => client(index))
  await net.waitUntil('the bank is busy', () => done.length > 200)
  const before = [...done]
  const file = join(net.dir, 'bank.backup')
  await new ControlClient(join(net.dir, 'peer-1')).send('POST /v1/backup', { file })
  const known = new Set(before.map(({ id }) => id))
  const maybe = [...begun.values()].filter(({ id }) => !known.has(id))
  await net.waitUntil('it goes on', () => done.length > before.length + 200)
  isOver = true
  await Promise.all(clients)

  const dir = join(net.dir, 'elsewhere')
  await restoreMesh(file, join(dir, 'peer-0'))
  await Promise.all(Array.from({ length: PEERS }, (_, index) => net.peer(index).stop('close')))
  const again = await createTestnet(PEERS, {
    teardown: onTestFinished,
    actors,
    dir,
    peer: () => ({ control: true }),
  })
  // A restored mesh holds the sends that were under way.
  await new ControlClient(join(dir, 'peer-0')).send('POST /v1/resume', {})
  let ends: readonly Recorded[] = []
  await again.waitUntil('everything has arrived', async () => {
    const reads = bank.final([]).map((read, n) => operate(again, n % PEERS, `end-${n}`, read))
    ends = await Promise.all(reads)
    return bank.rested!(ends)
  })
  expect(bank.check([...before, ...maybe, ...ends], true)).toEqual([])
}, 180_000)
