// A peer of any release with the app of app.ts, which also makes calls. mesh.ts drives it.
//
//     peer.ts <the folder of the release>

import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { pino } from 'pino'
import type { MeshNode, NodeOptions } from '../../../node/index.ts'
import { serve } from '../remote.ts'
import { actors, exercise, gateway, play } from './app.ts'
import { http, library } from './library.ts'

export interface Call {
  readonly ledger: string
  readonly id: string
  /** Wall-clock milliseconds of its start. */
  readonly at: number
  readonly tookMs: number
  readonly error?: string
}

const PAUSE_MS = 250

let node: MeshNode
const warnings: string[] = []
const calls: Call[] = []
let callers: Promise<void>[] = []
let isCalling = false
let numbered = 0

async function keepCalling(ledger: string): Promise<void> {
  while (isCalling) {
    const n = numbered++
    const call = { ledger, id: `${process.pid}.${n}`, at: Date.now() }
    const options = n % 2 === 0 ? {} : { idempotencyKey: call.id }
    const failure = await node
      .call('Ledger', ledger, n % 4 === 0 ? 'addAtomically' : 'add', [call.id], options)
      .then(
        () => ({}),
        (error: unknown) => ({ error: String(error) }),
      )
    calls.push({ ...call, ...failure, tookMs: Date.now() - call.at })
    await sleep(PAUSE_MS)
  }
}

const requests = {
  async start(options: NodeOptions): Promise<void> {
    node = await library.createNode({
      settings: { busyTimeoutMs: 0 }, // a frozen process stands for a lost machine
      ...options,
      actors,
      logger: pino({ level: 'warn' }),
    })
    node.on('warning', ({ code, text }) => warnings.push(`${code}: ${text}`))
  },
  /** Resolves with the port, which the system chooses for 0. */
  async openGateway(port: number): Promise<number> {
    const server = createServer()
    http.createGateway(node, gateway).attach(server)
    await once(server.listen(port, '127.0.0.1'), 'listening')
    return (server.address() as AddressInfo).port
  },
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
    return calls.splice(0)
  },
  call: (type: string, name: string, method: string) => node.call(type, name, method, []),
  exercise: (name: string) => exercise(node, name),
  play: (arena: string, user: string, count: number) => play(node, arena, user, count),
  backup: (file: string) => node.admin.backup(file),
  restore: (source: string, dataDir: string) => library.restoreMesh(source, dataDir),
  resume: () => node.admin.resume(),
  finalize: () => node.admin.upgrade.finalize(),
  leave: () => node.leave(),
}
export type PeerRequests = typeof requests

serve(requests)
