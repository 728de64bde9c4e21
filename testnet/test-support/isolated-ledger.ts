// Actors in workers, which peers and workers load from the same file, and one actor in the peer.

import { existsSync, writeFileSync } from 'node:fs'
import { threadId } from 'node:worker_threads'
import { Actor } from 'actor-mesh'

/** Where an object of an actor runs. */
export interface Where {
  readonly peer: string
  /** 0: the peer. */
  readonly thread: number
  readonly restored: boolean
}

class Ledger extends Actor<{ tokens: string[] }> {
  override state = { tokens: [] as string[] }
  add(token: string): number {
    this.state.tokens.push(token)
    return this.state.tokens.length
  }
  tokens(): readonly string[] {
    return this.state.tokens
  }
  close(): number {
    this.context.deleteSelf()
    return this.state.tokens.length
  }
  where(): Where {
    const { peer, restored } = this.context
    return { peer, thread: threadId, restored }
  }
  /** In the first object of the actor, this call never returns, or ends the worker. */
  fail(how: 'loop' | 'exit' | 'memory', token: string): number {
    if (!this.context.restored) failBy(how)
    return this.add(token)
  }
}

export class IsolatedLedger extends Ledger {
  static readonly options = { isolation: 'worker' }
}
/** Counts as hanging sooner, and has less memory. */
export class FragileLedger extends Ledger {
  static readonly options = {
    isolation: { worker: import.meta.url, unresponsiveMs: 1000, memoryMb: 64 },
  }
}

/** Never counts as hanging, however long it awaits nothing. */
export class PatientLedger extends Ledger {
  static readonly options = { isolation: 'worker' }
  /** Creates one file, and blocks its worker until another one exists. */
  busyUntil(begun: string, enough: string, token: string): number {
    writeFileSync(begun, '')
    while (!existsSync(enough));
    return this.add(token)
  }
}

export class Neighbour extends Actor<{ count: number }> {
  override state = { count: 0 }
  add(): number {
    return ++this.state.count
  }
}

function failBy(how: 'loop' | 'exit' | 'memory'): void {
  if (how === 'exit') process.exit(9)
  const hoard: unknown[] = []
  for (;;) if (how === 'memory') hoard.push(new Array(10_000).fill({ a: 1 }))
}
