// The workers of tests with real processes.

import { writeFileSync } from 'node:fs'
import { setTimeout } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { PoolWorker } from '../../../index.ts'

/** `exit` ends the process. `{ loop }` writes the process ID to that file, and computes for ever. */
export type Task = number | Uint8Array | 'exit' | { readonly loop: string }

export type HeldMemory = readonly [pid: number, bytes: number]

/** The objects and buffers of this process that survive a collection. */
export function heldMemory(): HeldMemory {
  setFlagsFromString('--expose-gc')
  const collect: () => void = runInNewContext('gc')
  collect()
  collect() // The first collection frees buffers only in the background.
  const { heapUsed, external } = process.memoryUsage()
  return [process.pid, heapUsed + external]
}

export class Plain extends PoolWorker {
  heldMemory(): HeldMemory {
    return heldMemory()
  }

  work(task: Task): number | Uint8Array {
    if (typeof task === 'number') return 2 * task
    if (task instanceof Uint8Array) return task.reverse()
    if (task === 'exit') process.exit(1)
    writeFileSync(task.loop, `${process.pid}`)
    for (;;);
  }
}

export class Isolated extends Plain {
  static readonly options = { isolation: { worker: import.meta.url } }
}

/** Sleeps for an input's milliseconds. Then a negative input ends the process. */
export class Sleeper extends PoolWorker {
  static readonly options = { isolation: { worker: import.meta.url } }

  async work(ms: number): Promise<number> {
    await setTimeout(Math.abs(ms))
    return ms < 0 ? process.exit(1) : ms
  }
}

export class IsolatedWriter extends Plain {
  static readonly options = { isolation: { worker: import.meta.url }, methods: { work: { read: false } } }
}
