// Notices that the running code is about to end this process: it exits or hangs.
//
// A blocked event loop runs no timer. So a thread watches it, and interrupts it through the inspector, as a debugger does.
// No port is opened for that. All peers of a process share the thread, as they share the event loop.

import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { isMainThread, Worker } from 'node:worker_threads'
import { isCalledDirectly, isSharable, running } from '../api/running-call.ts'
import { onLook } from '../scheduling/blocked-loop.ts'

const CHANNEL = 'actor-mesh:watchdog'
/** A process that exits resets its connections. The other ends can lose what they have not read by then. */
const LINGER_MS = 250

/** Runs in the middle of the dangerous code, in its asynchronous context. Returns whether it has sent something. */
type Listener = () => boolean

/** With the time after which a blocked event loop counts as hung. */
const listeners = new Map<Listener, number>()
const shared = {
  /** When the event loop should run its next timer, by `process.hrtime`, which all threads share. */
  dueAt: new BigInt64Array(new SharedArrayBuffer(8)),
  hangMs: new Int32Array(new SharedArrayBuffer(4)),
}
let stop: (() => void) | undefined

/** Returns the function that ends the watch. `failed`: there is no thread, so only an exit is noticed. */
export function watchProcess(
  hangMs: number,
  listener: Listener,
  failed: (error: unknown) => void,
): () => void {
  listeners.set(listener, hangMs)
  Atomics.store(shared.hangMs, 0, Math.min(...listeners.values()))
  stop ??= start(failed)
  return () => {
    if (!listeners.delete(listener) || listeners.size > 0) return
    stop?.()
    stop = undefined
  }
}

const tell = (): boolean => [...listeners.keys()].map((listener) => listener()).includes(true)

/**
 * Many apps exit when their database connection closes. That callback has the context of the call that happened to open the
 * connection, which is no evidence against it.
 */
function exiting(): void {
  const isEvidence = isCalledDirectly() || !isSharable()
  if (isEvidence && tell()) Atomics.wait(shared.hangMs, 0, shared.hangMs[0]!, LINGER_MS)
}

function start(failed: (error: unknown) => void): () => void {
  /** What ran at the last interrupt, if the event loop has not turned since. */
  let seen: object | undefined
  const unwatchLoop = onLook((nextInMs) => {
    Atomics.store(shared.dueAt, 0, process.hrtime.bigint() + BigInt(nextInMs * 1e6))
    seen = undefined
  })
  // One interrupt can hit a short call that merely follows the code that blocked the loop.
  const interrupted = (): void => {
    if (seen === running.getStore()) tell()
    seen = running.getStore()
  }
  process.prependListener('exit', exiting)
  subscribe(CHANNEL, interrupted)
  let thread: Worker | undefined
  try {
    if (!isMainThread) throw new Error('only the main thread can be interrupted')
    thread = new Worker(PROGRAM, {
      eval: true,
      execArgv: [], // The app's loaders and agents would only cost memory.
      env: {},
      workerData: shared,
    })
    thread.on('error', failed).unref()
  } catch (error) {
    failed(error)
  }
  return () => {
    unwatchLoop()
    process.off('exit', exiting)
    unsubscribe(CHANNEL, interrupted)
    void thread?.terminate()
  }
}

/**
 * The thread interrupts a blocked event loop after each quarter of `hangMs`, from the third on. It adds up its own sleeps, so
 * that a pause of the whole process counts as one quarter at most.
 */
const PROGRAM = `
  const { dueAt, hangMs } = process.getBuiltinModule('node:worker_threads').workerData
  const { Session } = process.getBuiltinModule('node:inspector')
  const expression = "process.getBuiltinModule('node:diagnostics_channel').channel('${CHANNEL}').publish()"
  let block = {}
  function look(sleptMs) {
    const quarterMs = Math.ceil(Atomics.load(hangMs, 0) / 4)
    const due = Atomics.load(dueAt, 0)
    const lateMs = Number((process.hrtime.bigint() - due) / 1000000n)
    if (due !== block.due) block = { due, ms: Math.min(lateMs, sleptMs), quarters: 3 }
    else block.ms += sleptMs
    if (block.ms >= block.quarters * quarterMs) {
      block.ms = block.quarters++ * quarterMs
      const session = new Session()
      session.connectToMainThread()
      session.post('Runtime.evaluate', { expression })
      session.disconnect()
    }
    const sleepMs = Math.min(quarterMs, block.quarters * quarterMs - block.ms)
    setTimeout(look, sleepMs, sleepMs)
  }
  look(0)
`
