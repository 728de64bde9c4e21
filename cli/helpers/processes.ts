// `mesh node --processes`: the command becomes the primary of node:cluster, and each worker runs a node on the one data directory.
// The primary runs no peer. It reads the options and secrets once, passes connections on, and replaces workers.
//
//     worker                            primary
//     'order'   ─────────────────────▶
//               ◀─────────────────────  WorkerOrder
//     'up'      ─────────────────────▶  after the first worker has founded or joined, the others start
//     'beat'    ─────────────────────▶  twice a second; a holder of the directory that stays silent is killed, and replaced
//     'signal'  ─────────────────────▶  a signal for any process means the whole command
//     'gone'    ─────────────────────▶  so does a data directory that is gone: a replacement would found an empty mesh
//               ◀─────────────────────  StopOrder

import cluster, { type Worker } from 'node:cluster'
import type { Logger } from 'pino'
import { defaultMeshSettings } from '../../mesh/settings.ts'
import type { ArchiveOptions } from '../../node/api/archive.ts'
import type { MeshNode, NodeOptions } from '../../node/api/node.ts'
import { millisecondsOf } from '../../node/api/option-names.ts'
import { BEAT_MS, frozenAfterMs, Silence } from '../../node/attach/silence.ts'
import { lastHolderOf } from '../../node/peer/directory/holder-lock.ts'
import { youngGenerationFlags } from '../../node/ports/heap-flags.ts'
import { UsageError } from './errors.ts'
import { EXIT, type ExitCode } from './exit-codes.ts'
import type { Io } from './io.ts'
import { onStop } from './shutdown.ts'

/** Has the primary's process ID, because a worker of pm2, or a program that an actor starts, is no worker of ours. */
const PRIMARY_VARIABLE = 'MESH_PRIMARY_PID'
/** The pause before a replacement doubles with each death, until no worker has died for `CALM_MS`. */
const [FIRST_PAUSE_MS, LONGEST_PAUSE_MS, CALM_MS] = [100, 10_000, 60_000]
const POLL_MS = 20

/** The options of a node that can pass between processes. */
export type PlainNodeOptions = Omit<NodeOptions, 'logger' | 'archive'> & { readonly archive?: ArchiveOptions }

interface WorkerOrder {
  readonly options: PlainNodeOptions
  /** Only the first worker prints the texts of the start. */
  readonly isFirst: boolean
}
interface StopOrder {
  /** The process IDs of all workers. */
  readonly stop: readonly number[]
}

export const isOwnWorker = (io: Io): boolean =>
  cluster.isWorker && io.env[PRIMARY_VARIABLE] === `${process.ppid}`

/** Resolves with the exit code of the command when the last worker has ended. */
export function runWorkers(count: number, options: PlainNodeOptions, io: Io, log: Logger): Promise<ExitCode> {
  if (cluster.isWorker)
    throw new UsageError(
      'this process is a worker of pm2 or node:cluster already. Set the number of processes there, and leave --processes and MESH_PROCESSES out',
    )
  const execArgv = [...youngGenerationFlags(process.execArgv), ...process.execArgv]
  cluster.setupPrimary({ execArgv, serialization: 'advanced', windowsHide: true })
  return new Primary(count, options, io, log).run()
}

class Primary {
  readonly #count: number
  readonly #options: PlainNodeOptions
  readonly #io: Io
  readonly #log: Logger
  readonly #workers = new Map<Worker, 'starting' | 'up'>()
  readonly #silences = new WeakMap<Worker, Silence>()
  readonly #ended = Promise.withResolvers<ExitCode>()
  #phase: 'first' | 'running' | 'stopping' = 'first'
  #code: ExitCode = EXIT.ok
  /** The workers that were killed in their start since one came up. Each doubles the patience, or a long start would never end. */
  #frozenStarts = 0
  #lastDeath = { at: -Infinity, pauseMs: 0 }

  constructor(count: number, options: PlainNodeOptions, io: Io, log: Logger) {
    this.#count = count
    this.#options = options
    this.#io = io
    this.#log = log
  }

  run(): Promise<ExitCode> {
    // A frozen worker would not notice the end of its channel.
    process.once('exit', () => {
      for (const worker of this.#workers.keys()) worker.process.kill('SIGKILL')
    })
    const unlisten = onStop(this.#io, () => this.#interrupt())
    const watching = setInterval(() => this.#watch(), BEAT_MS)
    this.#fork()
    return this.#ended.promise.finally(unlisten).finally(() => clearInterval(watching))
  }

  /** A frozen holder stops all workers. Any other worker only loses its actors, and may go on later. */
  #watch(): void {
    const { busyTimeoutMs: given = defaultMeshSettings.busyTimeoutMs } = this.#options.settings ?? {}
    const busyTimeoutMs = millisecondsOf(given, 'settings.busyTimeoutMs')
    for (const [worker, state] of this.#workers) {
      const silence = this.#silences.get(worker)!
      const limitMs = frozenAfterMs(busyTimeoutMs) * (state === 'up' ? 1 : 2 ** this.#frozenStarts)
      silence.look(worker.process.pid)
      if (silence.ownMs >= limitMs) void this.#killIfHolder(worker, limitMs) // [slow-is-not-frozen]
    }
  }

  async #killIfHolder(worker: Worker, limitMs: number): Promise<void> {
    const { dataDir } = this.#options
    const { pid, killed } = worker.process
    if (killed || (await lastHolderOf(dataDir))?.pid !== pid) return
    if (this.#silences.get(worker)!.ownMs < limitMs || !worker.process.kill('SIGKILL')) return
    if (this.#workers.get(worker) === 'starting') this.#frozenStarts++
    this.#log.error(
      `process ${pid}, which holds ${dataDir}, was frozen for ${limitMs / 1000} s, so it is killed. If a method computes that long, its class needs the option isolation: 'worker'. Otherwise raise --busy-timeout`,
    )
  }

  #fork(): void {
    if (this.#phase === 'stopping') return
    const order: WorkerOrder = { options: this.#options, isFirst: this.#phase === 'first' }
    const worker = cluster.fork({ [PRIMARY_VARIABLE]: process.pid })
    this.#workers.set(worker, 'starting')
    const silence = new Silence()
    this.#silences.set(worker, silence)
    worker.on('message', (message) => {
      silence.end()
      if (message === 'order') worker.send(order, () => {})
      if (message === 'up') this.#up(worker)
      if (message === 'signal') this.#interrupt()
      if (message === 'gone') this.#stop(EXIT.failed)
    })
    // node:cluster writes to workers that have just died, and `exit` reports those. A worker without an ID was never started.
    worker.on('error', (error) => {
      if (worker.process.pid !== undefined) return
      this.#log.error(`a process cannot start: ${error.message}. Try a lower number for --processes`)
      this.#exited(worker, EXIT.failed, null)
    })
    worker.once('exit', (code, signal) => this.#exited(worker, code as ExitCode | null, signal))
  }

  #up(worker: Worker): void {
    if (!this.#workers.has(worker) || this.#phase === 'stopping') return
    this.#workers.set(worker, 'up')
    this.#frozenStarts = 0
    if (this.#phase === 'first') {
      this.#phase = 'running'
      for (let n = 1; n < this.#count; n++) this.#fork()
    } else if ([...this.#workers.values()].filter((state) => state === 'up').length === this.#count) {
      this.#log.info(`all ${this.#count} processes are up`)
    }
  }

  #exited(worker: Worker, code: ExitCode | null, signal: string | null): void {
    const wasUp = this.#workers.get(worker) === 'up'
    this.#workers.delete(worker)
    // These are the codes after `mesh leave` and `mesh members remove`.
    const hasLeft = code === EXIT.ok || code === EXIT.notHandedOver
    const what = `process ${worker.process.pid} has ended (${signal ?? `exit code ${code}`})`
    if (this.#phase === 'stopping') this.#stop(wasUp ? (code ?? EXIT.notHandedOver) : EXIT.ok)
    else if (code !== null && (hasLeft || !wasUp))
      this.#stop(code) // The worker has said why.
    else if (this.#phase === 'first' && !worker.process.killed) {
      this.#log.error(`${what} during its start`)
      this.#stop(EXIT.failed)
    } else this.#replace(what)
  }

  #replace(what: string): void {
    const [at, last] = [performance.now(), this.#lastDeath]
    const pauseMs = at - last.at > CALM_MS ? FIRST_PAUSE_MS : Math.min(2 * last.pauseMs, LONGEST_PAUSE_MS)
    this.#lastDeath = { at, pauseMs }
    this.#log.warn(`${what}; another one starts in ${pauseMs / 1000} s`)
    setTimeout(() => this.#fork(), pauseMs)
  }

  #interrupt(): void {
    this.#stop(this.#phase === 'first' ? EXIT.interrupted : EXIT.ok)
  }

  /** The first `code` that is not 0 becomes that of the command. */
  #stop(code: ExitCode): void {
    this.#code ||= code
    if (this.#workers.size === 0) this.#ended.resolve(this.#code)
    if (this.#phase === 'stopping') return
    this.#phase = 'stopping'
    const order: StopOrder = { stop: Array.from(this.#workers.keys(), ({ process }) => process.pid!) }
    for (const [worker, state] of this.#workers)
      if (state === 'up') worker.send(order, () => {})
      else worker.process.kill('SIGKILL')
  }
}

const tell = (message: 'order' | 'up' | 'beat' | 'signal' | 'gone'): void =>
  void process.send!(message, () => {})

/** The app may use the channel too, so each message is known by its key. */
const next = <Message extends object>(key: keyof Message & string): Promise<Message> =>
  new Promise((resolve) => {
    const listener = (message: unknown): void => {
      if (!(key in Object(message))) return
      process.off('message', listener)
      resolve(message as Message)
    }
    process.on('message', listener)
  })

/** A worker's side of the channel. */
export interface OwnWorker extends WorkerOrder {
  /** Reports that `node` serves. The result lets `untilStopped` hear the primary in place of signals, and only the holder inform. */
  up(node: MeshNode, log: Logger): { readonly io: Io; readonly log: Logger }
}

export async function joinPrimary(io: Io): Promise<OwnWorker> {
  // Ctrl-C reaches all processes at once, but they have to end in order.
  io.onSignal(() => tell('signal'))
  cluster.worker!.once('disconnect', () => io.exit(EXIT.interrupted))
  setInterval(tell, BEAT_MS, 'beat').unref()
  tell('order')
  const order = await next<WorkerOrder>('isFirst')
  return {
    ...order,
    up(node, log) {
      const stopping = next<StopOrder>('stop').then(({ stop }) =>
        // The others have that time for their requests, and again for their actors.
        untilLast(
          node,
          stop,
          2 *
            millisecondsOf(
              order.options.settings?.leaveTimeoutMs ?? defaultMeshSettings.leaveTimeoutMs,
              'settings.leaveTimeoutMs',
            ),
        ),
      )
      node.on('warning', ({ code }) => code === 'DATA_DIR_GONE' && tell('gone'))
      tell('up')
      const onSignal: Io['onSignal'] = (listener) => {
        let isListening = true
        void stopping.then(() => isListening && listener('SIGTERM'))
        return () => (isListening = false)
      }
      const info = (...line: Parameters<Logger['info']>) => node.admin.status().attached || log.info(...line)
      return { io: { ...io, onSignal }, log: Object.assign(Object.create(log), { info }) }
    },
  }
}

/** The holder waits for the other workers, whose hand-over passes through it. Otherwise each would take the directory over first. */
async function untilLast(node: MeshNode, workers: readonly number[], timeoutMs: number): Promise<void> {
  for (const deadline = performance.now() + timeoutMs; performance.now() < deadline;) {
    const { attached, processes = [] } = node.admin.status()
    if (attached || !processes.some(({ pid }) => pid !== process.pid && workers.includes(pid))) return
    await new Promise((resolve) => setTimeout(resolve, POLL_MS))
  }
}
