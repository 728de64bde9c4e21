// Runs seeds in several processes. If a process ends or hangs, only its current seed is lost. It is reported as a
// crash, and another process continues.

import { type ChildProcess, fork } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import type { Mode } from '../modes.ts'
import type { SeedResult } from './judge.ts'

/** A seed usually takes a second or two, and the busiest with processes some minutes. If one takes this long, it is stuck. */
const HUNG_AFTER_MS = 900_000
/**
 * Most memory that a seed allocates is garbage a moment later. With this much room, it is not copied first, which saves
 * an eighth of the time.
 */
export const EXEC_ARGV = ['--max-semi-space-size=64']
/** Two thirds of a start would be spent on stripping types and compiling. */
const COMPILED = fileURLToPath(new URL('../../node_modules/.cache/compiled', import.meta.url))
const ENV = { NODE_COMPILE_CACHE: COMPILED, ...process.env }
/**
 * Abandoned calls keep their mesh in memory, some 50 kB for each seed, and a full process is slow. So it is replaced
 * after this many seeds.
 */
const SEEDS_OF_A_PROCESS = 4000
const WORKER = fileURLToPath(new URL('./worker.ts', import.meta.url))

export class SeedPool {
  readonly #workers: number
  readonly #seedsOfAProcess: number
  #isStopped = false

  constructor(workers: number, seedsOfAProcess = SEEDS_OF_A_PROCESS) {
    this.#workers = workers
    this.#seedsOfAProcess = seedsOfAProcess
  }

  /** Begins no further seed. The running ones are still reported. */
  stop(): void {
    this.#isStopped = true
  }
  get isStopped(): boolean {
    return this.#isStopped
  }

  /** Runs every seed from `first` to `last`. The results come in the order in which they are ready. */
  async run(
    first: number,
    last: number,
    onResult: (result: SeedResult) => void,
    mode: Mode = 'random',
  ): Promise<void> {
    let next = first
    const take = (): number | undefined => (next <= last && !this.#isStopped ? next++ : undefined)
    await Promise.all(Array.from({ length: this.#workers }, () => this.#serve(take, onResult, mode)))
  }

  async #serve(
    take: () => number | undefined,
    onResult: (result: SeedResult) => void,
    mode: Mode,
  ): Promise<void> {
    let worker: ChildProcess | undefined
    let left = 0
    for (let seed = take(); seed !== undefined; seed = take()) {
      if (worker === undefined) {
        worker = fork(WORKER, [mode], { execArgv: EXEC_ARGV, env: ENV })
        left = this.#seedsOfAProcess
      }
      const result = await runIn(worker, seed)
      if (typeof result === 'string') {
        worker.kill('SIGKILL')
        worker = undefined
      } else if (--left === 0) {
        worker.disconnect()
        worker = undefined
      }
      onResult(typeof result === 'string' ? crashed(seed, result) : result)
    }
    worker?.disconnect()
  }
}

/** Resolves with the result of the seed, or with a crash as its result. */
function runIn(worker: ChildProcess, seed: number): Promise<SeedResult | string> {
  return new Promise((resolve) => {
    const settle = (result: SeedResult | string): void => {
      clearTimeout(timer)
      worker.off('message', onMessage)
      worker.off('exit', onExit)
      resolve(result)
    }
    const onMessage = (result: unknown): void => settle(result as SeedResult)
    const onExit = (code: number | null, signal: string | null): void =>
      settle(`its process ended: ${signal ?? `exit code ${code}`}`)
    const timer = setTimeout(() => settle(`it did not end within ${HUNG_AFTER_MS / 1000} s`), HUNG_AFTER_MS)
    worker.on('message', onMessage)
    worker.on('exit', onExit)
    worker.send(seed)
  })
}

const crashed = (seed: number, why: string): SeedResult => ({
  seed,
  outcome: 'crash',
  problems: [why],
  steps: 0,
  virtualMs: 0,
  faults: {},
  acknowledged: 0,
})
