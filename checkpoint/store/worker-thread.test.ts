// When a worker thread ends, Node.js closes every descriptor that the thread has opened with node:fs and has not closed there.
// If native code has closed one, its number may by then belong to a file of another thread.

import { once } from 'node:events'
import { closeSync, fstatSync, openSync } from 'node:fs'
import { Worker } from 'node:worker_threads'
import { expect, test } from 'vitest'
import { temporaryDirectory } from './test-support/temporary-directory.ts'

const OPEN_AND_CLOSE = `
  const { parentPort, workerData } = require('node:worker_threads')
  import(workerData.module).then(async ({ HypercoreLogs }) => {
    await (await HypercoreLogs.open(workerData.directory, {})).close()
    parentPort.on('message', () => {}) // keeps the thread alive
    parentPort.postMessage('closed')
  })`

test('the end of a thread that has had a store closes no file of the app', async () => {
  const module = new URL('./hypercore-logs.ts', import.meta.url).href
  const workerData = { module, directory: await temporaryDirectory() }
  const worker = new Worker(OPEN_AND_CLOSE, { eval: true, execArgv: [], workerData })
  await once(worker, 'message')
  // These get the lowest free numbers, and so all that the store has used.
  const descriptors = Array.from({ length: 50 }, () => openSync(import.meta.filename, 'r'))
  await worker.terminate()
  for (const descriptor of descriptors) {
    expect(fstatSync(descriptor).isFile()).toBe(true)
    closeSync(descriptor)
  }
})
