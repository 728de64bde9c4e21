// A peer in a process of its own, which also makes calls. Its parent calls the methods of `peer`.
//
//     peer.ts <options of createNode, as JSON>

import { flushCompileCache } from 'node:module'
import { setTimeout as sleep } from 'node:timers/promises'
import { pino } from 'pino'
import { createNode, type NodeOptions } from '../../node/index.ts'
import { actors, exercise } from './app.ts'

export interface Call {
  readonly ledger: string
  readonly id: string
  /** Wall-clock milliseconds of its start. */
  readonly at: number
  readonly tookMs: number
  readonly error?: string
}

const PAUSE_MS = 250

const node = await createNode({
  settings: { busyTimeoutMs: 0 }, // a frozen process stands for a lost machine
  ...(JSON.parse(process.argv[2]!) as NodeOptions),
  actors,
  logger: pino({ level: 'warn' }),
})
flushCompileCache() // Node.js does this only when a process ends by itself.
const warnings: string[] = []
node.on('warning', ({ code, text }) => warnings.push(`${code}: ${text}`))

const calls: Call[] = []
let callers: Promise<void>[] = []
let isCalling = false

async function keepCalling(ledger: string): Promise<void> {
  for (let n = 0; isCalling; n++) {
    const call = { ledger, id: `${process.pid}.${n}`, at: Date.now() }
    const failure = await node.call('Ledger', ledger, 'add', [call.id]).then(
      () => ({}),
      (error: unknown) => ({ error: String(error) }),
    )
    calls.push({ ...call, ...failure, tookMs: Date.now() - call.at })
    await sleep(PAUSE_MS)
  }
}

const peer = {
  actors: () => node.admin.actors.list(),
  see: () => ({
    groups: node.admin.actors.groups(),
    status: node.admin.status(),
    members: node.admin.members.list(),
    warnings,
  }),
  startCalls(ledgers: readonly string[]): void {
    isCalling = true
    callers = ledgers.map(keepCalling)
  },
  async endCalls(): Promise<readonly Call[]> {
    isCalling = false
    await Promise.all(callers)
    return calls
  },
  call: (type: string, name: string, method: string) => node.call(type, name, method, []),
  exercise: (name: string) => exercise(node, name),
  backup: (file: string) => node.admin.backup(file),
  leave: () => node.leave(),
}
export type Peer = typeof peer

process.on('message', async ({ id, method, args }: { id: number; method: keyof Peer; args: unknown[] }) => {
  try {
    process.send!({ id, result: await Reflect.apply(peer[method], peer, args) })
  } catch (error) {
    process.send!({ id, error: (error as Error).stack })
  }
})
process.on('disconnect', () => process.exit())
process.send!({ id: 0 })
