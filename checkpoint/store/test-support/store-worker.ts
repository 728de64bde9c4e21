// A process that uses a store until it is killed. It prints each acknowledgement as a JSON line, written synchronously,
// so a printed line proves that the acknowledgement came before.

import { randomBytes } from 'node:crypto'
import { writeSync } from 'node:fs'
import { peerId } from '../../../mesh/ids.ts'
import type { LogKey } from '../../mesh-types.ts'
import { openHypercoreStore } from '../hypercore-store.ts'

const [writerDirectory, replicaDirectory] = process.argv.slice(2)
const random = () => randomBytes(16).toString('hex')
const print = (line: object) => writeSync(1, `${JSON.stringify(line)}\n`)

const writer = await openHypercoreStore({
  directory: writerDirectory ?? '',
  random,
  writeBufferBytes: 256 * 1024,
})
const replica = await openHypercoreStore({
  directory: replicaDirectory ?? '',
  random,
  writeBufferBytes: 256 * 1024,
})
print({ kind: 'open', writer: writer.hardState.storeId, replica: replica.hardState.storeId })

async function appendAndIngest(log: LogKey): Promise<never> {
  for (let n = 0; ; n += 1) {
    const block = Buffer.from(`${n} `.repeat(1 + (n % 400)))
    const { length, proof } = await writer.append(log, block)
    print({ kind: 'append', log, length })
    print({ kind: 'ingest', log, length: await replica.ingest(log, [proof]) })
  }
}

async function persist(): Promise<never> {
  for (let n = 0; ; n += 1) {
    await replica.persist({ peers: { [peerId('p')]: [`${n}`] } })
    print({ kind: 'persist', n })
  }
}

await Promise.all([
  appendAndIngest(await writer.createLog()),
  appendAndIngest(await writer.createLog()),
  persist(),
])
