// The main program of a worker thread: one object of one actor class, in a local executor. It asks the thread that
// started it for everything else.

import { receiveMessageOnPort, workerData } from 'node:worker_threads'
import { atOnce } from '../../../checkpoint/records/slices.ts'
import { type OpenServices, openServices } from '../../api/services.ts'
import { UnfitState } from '../../kernel/execute/migration.ts'
import { textOf, toFrame } from '../../kernel/messages/remote-error.ts'
import { importApp } from '../../kernel/type/actors-module.ts'
import { realClock } from '../../ports/real-world.ts'
import {
  type AnswerTo,
  copying,
  type FromWorker,
  moved,
  type ToWorker,
  type WorkerRequest,
  type WorkerStart,
} from './messages.ts'
import { WorkerSide, type WorkerSideInit } from './worker-side.ts'

const start: WorkerStart = workerData
const port = start.line

// Begin to beat before any code of the app runs, so that a module that hangs while it loads is noticed too.
const beat = (): void => void Atomics.add(start.beats, 0, 1)
beat()
if (start.beatMs !== undefined) setInterval(beat, start.beatMs)

// This thread has only one actor, so every error in it is that actor's. It is reported as in the peer's own thread.
const strayed = (error: unknown): void =>
  port.postMessage({ t: 'strayed', error: toFrame(error) } satisfies FromWorker)
process.on('uncaughtException', strayed).on('unhandledRejection', strayed)

/** Blocks the event loop until the other thread has answered, which it does at once. */
function ask(syncRequest: WorkerRequest): AnswerTo {
  const { lock, answers } = start.syncRequests
  Atomics.store(lock, 0, 0)
  const message: FromWorker = { t: 'ask', syncRequest }
  port.postMessage(message)
  Atomics.wait(lock, 0, 0)
  return receiveMessageOnPort(answers)!.message
}

/** A module that fails to load is this peer's fault, so it does not count against the actor's restarts. */
async function load(module: string): Promise<Pick<WorkerSideInit, 'classes'> & OpenServices> {
  try {
    const app = await importApp(module, 'index-in-worker')
    return { classes: app.actors, ...(await openServices(start.isReader ? undefined : app.services)) }
  } catch (error) {
    throw new UnfitState(`${module} can't be loaded in a worker: ${textOf(error)}`)
  }
}

let closeServices = async (): Promise<void> => {}
try {
  const { close, ...app } = await load(start.module)
  closeServices = () =>
    close().catch((error) =>
      console.error('actor-mesh: the services of a worker have failed to close:', error),
    )
  const post = (message: FromWorker, buffers: ArrayBuffer[]): void => port.postMessage(message, buffers)
  const workerSide = new WorkerSide({ start, module: start.module, ...app, post, ask, clock: realClock })
  port.on('message', (message: ToWorker) => workerSide.hear(message))
  const initial = atOnce(copying(workerSide.initial))
  port.on('close', () => {
    workerSide.end()
    void closeServices().then(() => process.exit())
  })
  if (Symbol.asyncDispose in (app.services ?? {})) post({ t: 'mustClose' }, [])
  post({ t: 'ready', initial }, moved(initial))
} catch (error) {
  await closeServices()
  const broken: FromWorker = { t: 'broken', error: toFrame(error) }
  port.postMessage(broken)
}
