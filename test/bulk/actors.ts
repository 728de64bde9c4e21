// An actor that transfers many bytes, for tests with real processes.

import { Actor } from '../../node/index.ts'

/** Large transfers take a while on a busy machine. */
const timeoutMs = 120_000

/** Makes bytes that differ in every part, so that a misplaced chunk is noticed. */
function make(bytes: number): Uint8Array {
  const data = new Uint32Array(bytes / 4)
  for (let index = 0; index < data.length; index++) data[index] = Math.imul(index, 2_654_435_761)
  return new Uint8Array(data.buffer)
}

export class Bulk extends Actor {
  peer(): string {
    return this.context.peer
  }

  echo(data: Uint8Array): Uint8Array {
    return data
  }

  make(bytes: number): number {
    return make(bytes).length
  }

  give(bytes: number): Uint8Array {
    return make(bytes)
  }

  /** Sends this many bytes to another actor and back. Returns true if they are unchanged. */
  async exchange(name: string, bytes: number): Promise<boolean> {
    const data = make(bytes)
    const back = await this.context.actor(Bulk, name).with({ timeoutMs }).echo(data)
    return Buffer.compare(back, data) === 0
  }

  /** The code and `executed` of the error for this many bytes, and the time until it came. */
  async refused(
    name: string,
    bytes: number,
    way: 'argument' | 'result',
  ): Promise<{ readonly code: unknown; readonly executed: unknown; readonly ms: number }> {
    const other = this.context.actor(Bulk, name).with({ timeoutMs })
    const data = way === 'argument' ? make(bytes) : undefined
    const start = performance.now()
    try {
      await (data === undefined ? other.give(bytes) : other.echo(data))
      return { code: 'none', executed: 'yes', ms: performance.now() - start }
    } catch (error) {
      const { code, executed } = error as { readonly code?: unknown; readonly executed?: unknown }
      return { code, executed, ms: performance.now() - start }
    }
  }
}
