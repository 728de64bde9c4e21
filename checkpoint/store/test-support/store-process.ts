// A process that has one store open and carries out requests over its IPC channel until it is killed. It reports each
// sync of a WAL or a block file before the answers that waited for the sync.

import { randomBytes } from 'node:crypto'
import { openHypercoreStore } from '../hypercore-store.ts'
import type { StoreAnswer, StoreRequest } from './remote-store.ts'
import { WatchedDisk, watchBlockFiles } from './watched-disk.ts'

const [directory = ''] = process.argv.slice(2)
const send = (answer: StoreAnswer): void => void process.send?.(answer)

const walDisk = new WatchedDisk()
walDisk.onSynced = (path, bytes) => send({ kind: 'synced', path, bytes })
watchBlockFiles(walDisk.onSynced)
const store = await openHypercoreStore({
  directory,
  random: () => randomBytes(16).toString('hex'),
  walDisk,
  // Small buffers, so that WALs rotate and the write-ahead file begins anew during a script.
  writeBufferBytes: 64 * 1024,
  maxAheadBytes: 32 * 1024,
})
process.on('message', ({ id, method, args }: StoreRequest) => {
  const operation = store[method] as (...args: unknown[]) => Promise<unknown>
  operation.apply(store, [...args]).then(
    (value) => send({ kind: 'done', id, value }),
    (error: Error & { code?: string }) =>
      send({ kind: 'failed', id, code: error.code ?? '', text: error.message }),
  )
})
process.once('disconnect', () => process.exit())
send({ kind: 'open', hardState: store.hardState, repairs: store.repairs })
