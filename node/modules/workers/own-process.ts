// Prepares a worker's process, before any code of the app runs in it.

import { writeFileSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import threads from 'node:worker_threads'
import { FD } from './messages.ts'

/** [worker-ends-with-peer] Runs in a thread, because the main thread may be in an endless loop. */
const GUARD = `
  const pipe = new (process.getBuiltinModule('node:net').Socket)({ fd: ${FD.life}, writable: false })
  pipe.on('error', () => {}).on('close', () => process.kill(-process.pid, 'SIGKILL')).resume()`

const IS_WINDOWS = process.platform === 'win32'

export function prepareOwnProcess(): void {
  // Windows needs no guard: libuv has put the worker into a job, which ends with the peer.
  if (!IS_WINDOWS) new threads.Worker(GUARD, { eval: true, execArgv: [], env: {} }).unref()

  // A supervisor may signal all processes of a service at once, but the peer needs its workers while it hands over.
  for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => {})

  try {
    writeFileSync('/proc/self/oom_score_adj', '1000')
  } catch {
    // Only Linux can be asked to kill a worker instead of the peer when memory runs out.
  }

  // [output-is-never-lost] Otherwise the text that does not fit into the pipe would wait for the event loop.
  for (const output of [process.stdout, process.stderr]) Reflect.get(output, '_handle').setBlocking(true)

  // A module may start its node `if (isMainThread)`, which must not happen in each worker. Libraries that see a
  // worker thread then expect the other three.
  const parentPort = new threads.MessageChannel().port1
  Object.assign(threads, { isMainThread: false, threadId: process.pid, parentPort, workerData: {} })
  syncBuiltinESMExports()

  process.argv.length = 2 // The actor's type is there only for `ps`.
}

/** [worker-ends-with-peer] For a worker that finds its peer gone. It might otherwise exit before the guard has ended its children. */
export function endWithChildren(): never {
  process.kill(IS_WINDOWS ? process.pid : -process.pid, 'SIGKILL')
  return process.exit()
}
