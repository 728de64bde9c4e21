// The main program of a worker: one object of one actor class, in a local executor. It asks its peer for everything else.

import { Socket } from 'node:net'
import { performance } from 'node:perf_hooks'
import { type OpenServices, openServices } from '../../api/services.ts'
import { UnfitState } from '../../kernel/execute/migration.ts'
import { textOf, toFrame } from '../../kernel/messages/remote-error.ts'
import { importApp } from '../../kernel/type/actors-module.ts'
import { useFramework } from '../../loader/framework.ts'
import { keepToPeersCode } from '../../loader/import-module.ts'
import { ownUsage } from '../../ports/process-usage.ts'
import { realClock } from '../../ports/real-world.ts'
import {
  type AnswerTo,
  FD,
  type FromWorker,
  LAST_MOMENT_MS,
  type Ping,
  type ProcessNews,
  type ToWorker,
  type WorkerRequest,
  type WorkerStart,
} from './messages.ts'
import { endWithChildren, prepareOwnProcess } from './own-process.ts'
import { listen, readNow, writeNow } from './wire.ts'
import { WorkerSide, type WorkerSideInit } from './worker-side.ts'
import { noteGarbage } from './young-garbage.ts'

/** The errors of a pipe whose other end is closed. */
const PEER_IS_GONE = new Set<unknown>(['EPIPE', 'ECONNRESET', 'EOF'])

function withPeer<T>(useOfPipe: () => T): T {
  try {
    return useOfPipe()
  } catch (error) {
    if (PEER_IS_GONE.has((error as NodeJS.ErrnoException).code)) endWithChildren()
    throw error
  }
}

const post = (message: FromWorker | ProcessNews): void => withPeer(() => writeNow(FD.up, message))
const awaitPeer = (): unknown => withPeer(() => readNow(FD.up)) ?? endWithChildren()

/** Blocks the event loop until the peer has answered, which it does at once. */
function ask(syncRequest: WorkerRequest): AnswerTo {
  post({ t: 'ask', syncRequest })
  return awaitPeer() as AnswerTo
}

prepareOwnProcess()
const start = awaitPeer() as WorkerStart
useFramework(start.aliases)

// Begin to beat before any code of the app runs, so that a module that hangs while it loads is noticed too.
const beat = (): void => post({ t: 'beat' })
beat()
const beating = start.beatMs === undefined ? undefined : setInterval(beat, start.beatMs)

// This process has only one actor, so every error in it is that actor's. It is reported as it would be in the peer.
const strayed = (error: unknown): void => post({ t: 'strayed', error: toFrame(error) })
process.on('uncaughtException', strayed).on('unhandledRejection', strayed)

/** A module that fails to load is this peer's fault, so it does not count against the actor's restarts. */
async function load(module: string): Promise<Pick<WorkerSideInit, 'classes'> & OpenServices> {
  keepToPeersCode({ code: start.code, onLearned: (code) => post({ t: 'learned', code }) })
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

const line = new Socket({ fd: FD.line, writable: false }).on('error', () => {}) // `close` follows.
void listen<ToWorker | Ping>(line, (message) => {
  if (line.closed) return
  if (message.t !== 'ping') return workerSide?.hear(message)
  post({ t: 'pong', busyMs: performance.eventLoopUtilization().active, usage: ownUsage() })
})

// [worker-ends-in-order] With nothing left to do, the process ends before the timer.
line.on('close', () => {
  post({ t: 'closing' })
  clearInterval(beating)
  workerSide?.end()
  void closeServices().then(() => setTimeout(() => process.exit(), LAST_MOMENT_MS).unref())
})

// The app's code may call `process.exit`.
process.on('exit', () => {
  workerSide?.end()
  post({ t: 'exiting', usage: ownUsage() })
})

try {
  const app = await load(start.module)
  services = app
  if (line.closed) throw new Error('the worker was ended while it started')
  workerSide = new WorkerSide({
    start,
    module: start.module,
    ...app,
    post,
    ask,
    clock: realClock,
    noteGarbage,
  })
  post({ t: 'ready', initial: workerSide.initial })
} catch (error) {
  await closeServices()
  post({ t: 'broken', error: toFrame(error) })
}
