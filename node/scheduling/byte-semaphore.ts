// Lets work run at the same time only while its bytes fit together. A hundred pages of 5 MB are then read a few at a time.
//
// - [sizes-take-turns] Work waits in a queue for its order of size, and the queues take turns. So a flood of
//   large reads delays a small one by a single read, and starves none.

import { Fifo } from './fifo.ts'

interface SemaphoreWaiter {
  readonly bytes: number
  readonly begin: () => void
}

export class ByteSemaphore {
  readonly #mostBytes: number
  /** In the order of their turns. None is empty. */
  readonly #queues = new Map<number, Fifo<SemaphoreWaiter>>()
  #bytes = 0

  /** Work begins while less than that is taken, so the last one may exceed it. */
  constructor(mostBytes: number) {
    this.#mostBytes = mostBytes
  }

  /** The work must not wait for other work of this semaphore. */
  async run<Result>(bytes: number, work: () => Promise<Result>): Promise<Result> {
    if (this.#bytes < this.#mostBytes) this.#bytes += bytes
    else await new Promise<void>((begin) => this.#enqueue({ bytes, begin }))
    try {
      return await work()
    } finally {
      this.#bytes -= bytes
      this.#admit()
    }
  }

  #enqueue(waiting: SemaphoreWaiter): void {
    const sizeClass = Math.clz32(waiting.bytes)
    const queue = this.#queues.get(sizeClass) ?? new Fifo()
    queue.push(waiting)
    this.#queues.set(sizeClass, queue)
  }

  /** [sizes-take-turns]. A turn lasts until the room is taken. */
  #admit(): void {
    for (const [sizeClass, queue] of this.#queues) {
      if (this.#bytes >= this.#mostBytes) return
      while (queue.size > 0 && this.#bytes < this.#mostBytes) {
        const { bytes, begin } = queue.shift()!
        this.#bytes += bytes
        begin()
      }
      this.#queues.delete(sizeClass)
      if (queue.size > 0) this.#queues.set(sizeClass, queue)
    }
  }
}
