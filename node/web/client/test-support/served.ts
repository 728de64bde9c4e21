// A real node for a test file, with as many gateways as its tests want.

import { mkdtempSync, rmSync } from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, onTestFinished, vi } from 'vitest'
import { z } from 'zod'
import { CLOSE } from '../../../api/close.ts'
import { Actor, createNode, PublicError } from '../../../index.ts'
import { type Access, createGateway, type GatewayLimits, USER } from '../../http/index.ts'
import { type ClientOptions, createClient } from '../index.ts'
import { listening } from './balancer.ts'

type User = { id: string }

/** Called within `say`: after the call has arrived, and before its answer. */
export const onSay = vi.fn((_text: string): unknown => undefined)

class Room extends Actor<{ said: { from: string; text: string }[] }> {
  static readonly options = {
    methods: { last: { read: true }, echo: { read: true }, rich: { read: true }, now: { read: true } },
  }
  override state = { said: [] as { from: string; text: string }[] }
  async say(user: User, text: string) {
    await onSay(text)
    return this.state.said.push({ from: user.id, text })
  }
  last(count: number) {
    return this.state.said.slice(-count)
  }
  echo(value: unknown) {
    return value
  }
  rich() {
    const count = this.state.said.length
    const same = { map: new Map([[1, 2]]), set: new Set([1]), date: new Date(1), bytes: Uint8Array.of(1) }
    return { ...same, list: [2, 1], text: 'long'.repeat(25_000), count }
  }
  now() {
    return Date.now()
  }
  refuse() {
    throw new PublicError('FULL', 'the room is full', { data: { until: new Date(5) } })
  }
  watch(what: string) {
    return `watching ${what}`
  }
  unlisted() {}
}

const dataDir = mkdtempSync(join(tmpdir(), 'client-'))
const node = await createNode({ dataDir, actors: { Room } })
afterAll(async () => {
  await node[CLOSE]()
  rmSync(dataDir, { recursive: true, force: true, maxRetries: 3 })
})

export async function serve(limits: Partial<GatewayLimits> = {}) {
  const allow = vi.fn((_user: User, { name }: Access) => name !== 'private')
  const gateway = createGateway(node, {
    limits,
    budget: { watchMsPerSecond: 1e6 }, // On a busy machine, watches would rest.
    user(request) {
      const id = request.headers.get('authorization')?.slice('Bearer '.length)
      return id === undefined ? undefined : { id }
    },
    actors: (expose) => ({
      Room: expose(Room, {
        allow,
        methods: {
          say: [USER, z.string()],
          last: [z.number()],
          echo: [z.unknown()],
          refuse: [],
          rich: [],
          now: [],
          watch: [z.string()],
        },
      }),
    }),
  })
  const server = createServer()
  gateway.attach(server)
  onTestFinished(() => void onSay.mockReset())
  const asked = () => allow.mock.calls.map(([, { kind }]) => kind)
  return { gateway, server, asked, allow, ...(await listening(server)) }
}

export function clientOf(options: ClientOptions) {
  const client = createClient<Awaited<ReturnType<typeof serve>>['gateway']>({ token: 'ada', ...options })
  onTestFinished(client.close)
  return client
}

/** The first value of a watch for which `holds` is true. */
export async function until<T>(watch: AsyncIterable<T>, holds: (value: T) => boolean): Promise<T> {
  for await (const value of watch) if (holds(value)) return value
  throw new Error('the watch has ended')
}
