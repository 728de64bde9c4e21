// The main program of a worker thread: one object of one actor class, in a local executor. It asks the thread that
// started it for everything else.

import { receiveMessageOnPort, workerData } from 'node:worker_threads'
import { atOnce } from '../../../checkpoint/records/slices.ts'
import { MeshError } from '../../api/errors.ts'
import { type OpenServices, openServices } from '../../api/services.ts'
import { UnfitState } from '../../kernel/execute/migration.ts'
import { textOf, toFrame } from '../../kernel/messages/remote-error.ts'
import { importApp } from '../../kernel/type/actors-module.ts'
import { keepToPeersCode } from '../../loader/import-module.ts'
import { realClock } from '../../ports/real-world.ts'
import {
  type AnswerTo,
  copying,
  type FromWorker,
  LAST_MOMENT_MS,
  LOCK,
  moved,
  SIGNS,
  type ToWorker,
  type WorkerRequest,
  type WorkerStart,
} from './messages.ts'
import { ownThreadId } from './thread-time.ts'
import { WorkerSide, type WorkerSideInit } from './worker-side.ts'

const start: WorkerStart = workerData
const port = start.line

// Begin to beat before any code of the app runs, so that a module that hangs while it loads is noticed too.
const beat = (): void => void Atomics.add(start.signs, SIGNS.beats, 1)
Atomics.store(start.signs, SIGNS.threadId, ownThreadId())
beat()
const beating = start.beatMs === undefined ? undefined : setInterval(beat, start.beatMs)

// This thread has only one actor, so every error in it is that actor's. It is reported as in the peer's own thread.
const strayed = (error: unknown): void =>
  port.postMessage({ t: 'strayed', error: toFrame(error) } satisfies FromWorker)
process.on('uncaughtException', strayed).on('unhandledRejection', strayed)

/** Blocks the event loop until the other thread has answered, which it does at once. */
function ask(syncRequest: WorkerRequest): AnswerTo {
  const { lock, answers } = start.syncRequests
  Atomics.compareExchange(lock, 0, LOCK.free, LOCK.asking)
  const message: FromWorker = { t: 'ask', syncRequest }
  port.postMessage(message)
  // The notification of the previous answer can come late, and wake this wait.
  while (Atomics.load(lock, 0) === LOCK.asking) Atomics.wait(lock, 0, LOCK.asking)
  const answer = receiveMessageOnPort(answers)
  if (answer !== undefined) return answer.message
  const over = new MeshError(
    'BAD_STATE_CHANGE',
    `the thread of ${start.context.key} is ending. End the method`,
  )
  return { error: toFrame(over) }
}

/** A module that fails to load is this peer's fault, so it does not count against the actor's restarts. */
async function load(module: string): Promise<Pick<WorkerSideInit, 'classes'> & OpenServices> {
  keepToPeersCode({
    code: start.code,
    onLearned: (code) => port.postMessage({ t: 'learned', code } satisfies FromWorker),
  })
  try {
    const app = await importApp(module, 'index-in-worker')
    return { classes: app.actors, ...(await openServices(start.isReader ? undefined : app.services)) }
  } catch (error) {
    const isMissing = /MODULE_NOT_FOUND$/.test((error as NodeJS.ErrnoException | undefined)?.code ?? '')
    const advice = isMissing ? '. If the files have changed since the peer started, restart it' : ''
    throw new UnfitState(`${module} can't be loaded in a worker: ${textOf(error)}${advice}`)
  }
}

let services: OpenServices | undefined
let workerSide: WorkerSide | undefined

async function closeServices(): Promise<void> {
  const open = services
  services = undefined
  await open
    ?.close()
    .catch((error) => console.error('actor-mesh: the services of a worker have failed to close:', error))
}

// [thread-ends-in-order] With nothing left to do, the thread ends before the timer.
port.on('close', () => {
  Atomics.store(start.signs, SIGNS.isClosing, 1)
  clearInterval(beating)
  workerSide?.end()
  void closeServices().then(() => setTimeout(() => process.exit(), LAST_MOMENT_MS).unref())
})
process.on('exit', () => workerSide?.end()) // The app's code may call `process.exit`.

try {
  const app = await load(start.module)
  services = app
  if (Atomics.load(start.signs, SIGNS.isClosing) === 1)
    throw new Error('the thread was ended while it started')
  const post = (message: FromWorker, buffers: ArrayBuffer[]): void => port.postMessage(message, buffers)
  workerSide = new WorkerSide({ start, module: start.module, ...app, post, ask, clock: realClock })
  port.on('message', (message: ToWorker) => workerSide?.hear(message))
  const initial = atOnce(copying(workerSide.initial))
  post({ t: 'ready', initial }, moved(initial))
} catch (error) {
  await closeServices()
  const broken: FromWorker = { t: 'broken', error: toFrame(error) }
  port.postMessage(broken)
}
