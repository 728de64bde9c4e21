// Whether a real disk still answers.

import { randomFill } from 'node:crypto'
import { on } from 'node:events'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { Worker } from 'node:worker_threads'
import { openFile, writeAll } from '../../../checkpoint/store/files.ts'
import { awaitsDescriptor } from '../../../checkpoint/store/room.ts'
import { DiskWatch, type Shortage, type ThreadPool } from '../../driver/disk-watch.ts'
import type { Warning } from '../../ops/observe/lasting-warnings.ts'
import { realClock } from '../../ports/real-world.ts'

const PAGE_BYTES = 4096

export const SHORTAGES: Readonly<Record<Shortage, Warning>> = {
  threads: {
    key: 'thread pool',
    code: 'THREAD_POOL_FULL',
    text: "the thread pool of Node.js is full, so this peer's reads and writes wait, although its disk answers. All threads of a process share that pool for crypto, zlib, files and addons such as sharp or bcrypt. Run fewer such jobs at once than the pool has threads (4 by default), or start the process with a higher UV_THREADPOOL_SIZE",
    over: 'the thread pool is no longer full',
    afterMs: 0,
  },
  descriptors: {
    key: 'descriptors',
    code: 'TOO_MANY_OPEN_FILES',
    text: 'this process has no file descriptor left, so its peer waits for one. Close files or sockets, or raise the limit ("ulimit -n", or LimitNOFILE in systemd)',
    over: 'the process has free file descriptors again',
    afterMs: 0,
  },
}

/** Watches the disk of a directory. */
export const watchDisk = (path: string, timeoutMs: number): DiskWatch =>
  new DiskWatch({
    clock: realClock,
    path,
    timeoutMs,
    probe: () => timeSync(path),
    pool: new LibuvPool(path),
    awaitsDescriptor,
  })

/** Writes one page into a file of the directory and syncs it. Resolves with the milliseconds of the sync. */
export async function timeSync(directory: string): Promise<number> {
  const path = join(directory, 'probe')
  const file = await openFile(path, 'w', 0o600)
  try {
    await writeAll(file, Buffer.alloc(PAGE_BYTES, 'x'), 0)
    const before = performance.now()
    await file.datasync()
    return performance.now() - before
  } finally {
    await file.close()
    await rm(path, { force: true })
  }
}

/** The pool serves its tasks in their order. Synchronous calls bypass it, and get a thread so that a hung disk blocks no event loop. */
class LibuvPool implements ThreadPool {
  readonly #file: string
  #thread: Worker | undefined

  constructor(directory: string) {
    this.#file = join(directory, 'probe.thread')
  }

  ping(): Promise<unknown> {
    return promisify(randomFill)(Buffer.alloc(1))
  }

  async probeOutside(onBegun: () => void): Promise<void> {
    const thread = this.#thread ?? this.#start()
    thread.postMessage('probe')
    for await (const [message] of on(thread, 'message', { close: ['exit'] })) {
      if (message === 'ended') return
      onBegun()
    }
  }

  /** The thread finishes its probe first, so that no file is left. */
  release(): void {
    this.#thread?.postMessage('end')
    this.#thread = undefined
  }

  #start(): Worker {
    // The app's loaders and agents would only cost memory, and wait for the pool.
    const thread = new Worker(PROGRAM, { eval: true, execArgv: [], env: {}, workerData: this.#file })
    const forget = (): void => {
      if (this.#thread === thread) this.#thread = undefined
    }
    // The first listener for messages would undo `unref`.
    thread.on('message', () => {})
    thread.on('error', forget).unref()
    this.#thread = thread
    return thread
  }
}

/** An error of the disk is an answer, too. */
const PROGRAM = `
  const { parentPort, workerData: path } = process.getBuiltinModule('node:worker_threads')
  const { rmSync, writeFileSync } = process.getBuiltinModule('node:fs')
  parentPort.on('message', (message) => {
    if (message === 'end') return parentPort.close()
    parentPort.postMessage('begun')
    try {
      writeFileSync(path, Buffer.alloc(${PAGE_BYTES}, 'x'), { mode: 0o600, flush: true })
      rmSync(path)
    } catch {}
    parentPort.postMessage('ended')
  })
`
