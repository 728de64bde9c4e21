// An actor that ends its worker in every way that a process can end. As a program, a peer that has this actor do one thing.

import { spawn } from 'node:child_process'
import { isMainThread } from 'node:worker_threads'
import { Actor, createNode } from '../../../index.ts'

export const LINES = 3000

const say = (line: string): void => void process.stdout.write(`${line}\n`)

export class Risky extends Actor {
  static readonly options = { isolation: { worker: import.meta.url, memoryMb: 96 }, maxRetries: 0 }
  #kept: Uint8Array | undefined

  /** Starts a program that would run for a minute. Returns the IDs of the worker and of that program. */
  startProgram(): number[] {
    const program = spawn(process.execPath, ['-e', 'setTimeout(() => {}, 60_000)'], { stdio: 'ignore' })
    return [process.pid, program.pid!]
  }
  fillHeap(): void {
    for (const seen = new Map<number, boolean>(); ;) seen.set(seen.size, true)
  }
  crash(signal: NodeJS.Signals): void {
    process.kill(process.pid, signal)
    this.loop()
  }
  loop(): void {
    say('looping')
    for (;;);
  }
  /** Returns the processor time of the worker in milliseconds. */
  keep(bytes: number): number {
    this.#kept = new Uint8Array(bytes).fill(this.#kept?.length ?? 1)
    return process.cpuUsage().user / 1000
  }
  /** Prints more than a pipe holds. */
  print(thenCrashes: boolean): void {
    for (let line = 0; line < LINES; line++) say(`line ${line}`.padEnd(100))
    if (thenCrashes) this.crash('SIGKILL')
  }
}

if (isMainThread && process.argv[1] === import.meta.filename) {
  const [dataDir = '', what] = process.argv.slice(2)
  const node = await createNode({ dataDir, actors: { Risky } })
  const risky = node.actor(Risky, 'one')
  if (what === 'loop') {
    say(JSON.stringify(await risky.startProgram()))
    await risky.loop()
  }
  await risky.print(true).catch(() => {})
  await risky.print(false)
  process.exit()
}
