// [browser-protocols-stay], with the real client and the real gateway of 0.6.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, onTestFinished, test } from 'vitest'
import { type ClientOptions, createClient } from '../../node/web/client/index.ts'
import { PROTOCOLS } from '../../node/web/http/protocol.ts'
import type { RoomGateway } from './gateway-peer.ts'
import { installed, PRESENT } from './installed.ts'

const OLD = await installed('0.6')

async function gatewayOf(release: string): Promise<string> {
  const dataDir = mkdtempSync(join(tmpdir(), 'pages-'))
  const program = join(import.meta.dirname, 'gateway-peer.ts')
  const child = spawn(process.execPath, [program, release, dataDir], { stdio: ['pipe', 'pipe', 'inherit'] })
  const ended = once(child, 'close')
  afterAll(async () => {
    child.kill('SIGKILL')
    await ended
    rmSync(dataDir, { recursive: true, force: true })
  })
  const failed = ended.then(() => Promise.reject(new Error(`the gateway of ${release} has ended`)))
  const [port] = await Promise.race([once(child.stdout, 'data'), failed])
  return `http://127.0.0.1:${Number(port)}/mesh`
}

const GATEWAYS = { '0.6': await gatewayOf(OLD), present: await gatewayOf(PRESENT) }
const CLIENTS = {
  '0.6': createRequire(import.meta.url)(join(OLD, 'node/web/client/index.ts'))
    .createClient as typeof createClient,
  present: createClient,
}

type Side = keyof typeof GATEWAYS

function clientOf(client: Side, gateway: Side, options: Partial<ClientOptions>) {
  const made = CLIENTS[client]<RoomGateway>({ url: GATEWAYS[gateway], token: 'ada', ...options })
  onTestFinished(made.close)
  return made
}

describe.each([
  ['0.6', 'present', 'websocket'],
  ['0.6', 'present', 'http'],
  ['present', '0.6', 'websocket'],
  ['present', '0.6', 'http'],
] as const)('the %s client with the %s gateway, over %s', (client, gateway, transport) => {
  const roomOf = (name: string, options = {}) =>
    clientOf(client, gateway, { transport, ...options }).actor('Room', `${name} ${transport}`)

  test('calls carry all values, and a key makes them take effect once', async () => {
    const room = roomOf('calls')
    const value = {
      plain: [null, undefined, -0, 2n ** 70n, new Date(5)],
      collections: [new Map([[1, new Set(['a'])]]), Uint8Array.of(1, 2)],
      inPieces: 'ä😀\n'.repeat(20_000),
    }
    expect(await room.echo(value)).toEqual(value)
    const keyed = room.with({ idempotencyKey: 'once' })
    expect([await keyed.say('a'), await keyed.say('a'), await room.say('b')]).toEqual([1, 1, 2])
    expect(await room.all()).toEqual(['ada: a', 'ada: b'])
  })

  test('errors keep their code, status and data', async () => {
    const room = roomOf('errors')
    const full = { code: 'FULL', status: 409, message: 'the room is full', data: { until: new Date(5) } }
    await expect(room.refuse()).rejects.toMatchObject(full)
    await expect(room.fail()).rejects.toMatchObject({ code: 'INTERNAL', status: 500, executed: 'unknown' })
    await expect(room.say(5 as never)).rejects.toMatchObject({ code: 'INVALID_ARGUMENTS', executed: 'no' })
    const hidden = clientOf(client, gateway, { transport }).actor('Room', 'private')
    await expect(hidden.all()).rejects.toMatchObject({ code: 'FORBIDDEN', status: 403 })
  })

  test('a watch gets the value, and then its changes', async () => {
    const room = roomOf('watches')
    await room.say('a')
    const watch = room.watch.all()
    onTestFinished(watch.subscribe(() => {}))
    await expect.poll(() => watch.state).toMatchObject({ value: ['ada: a'], live: true })
    await roomOf('watches', { token: 'bob' }).say('b')
    await expect.poll(() => watch.state.value).toEqual(['ada: a', 'bob: b'])
  })

  test('a connection carries messages, errors and its end', async () => {
    const connection = roomOf('connections').connect()
    const heard: unknown[] = []
    connection.subscribe((message) => heard.push(message))
    connection.onError(({ code }) => heard.push(code))
    for (const message of [new Set([1]), 'foul', 'bye']) connection.send(message)
    expect(await connection.ended).toEqual({ code: 4000, reason: 'bye' })
    expect(heard).toEqual([{ echo: new Set([1]) }, 'FOUL'])
  })
})

/** Makes the present client one of a later release. The gateways have their own processes. */
function offer(...protocols: string[]): void {
  const list = PROTOCOLS as string[]
  const own = list.splice(0, list.length, ...protocols)
  onTestFinished(() => void list.splice(0, list.length, ...own))
}

const transportOf = (transport: string): Partial<ClientOptions> =>
  transport === 'either' ? {} : { transport: transport as 'http' }

test.each([
  ['0.6', 'websocket'],
  ['0.6', 'http'],
  ['present', 'websocket'],
  ['present', 'http'],
] as const)(
  'a client with a further protocol works with the %s gateway, over %s',
  async (gateway, transport) => {
    offer('actor-mesh.999', ...PROTOCOLS)
    expect(await clientOf('present', gateway, { transport }).actor('Room', 'later').echo(1)).toBe(1)
  },
)

// A gateway of 0.6 explains a refused WebSocket only in its handshake, which no page can read.
test.each([
  ['0.6', 'either'],
  ['0.6', 'http'],
  ['present', 'either'],
  ['present', 'websocket'],
  ['present', 'http'],
] as const)(
  'a client with only unknown protocols hears what the %s gateway speaks, over %s',
  async (gateway, transport) => {
    const protocols = gateway === '0.6' ? ['actor-mesh.1'] : [...PROTOCOLS]
    offer('actor-mesh.999')
    const room = clientOf('present', gateway, transportOf(transport)).actor('Room', 'unknown')
    const watch = room.watch.all()
    onTestFinished(watch.subscribe(() => {}))
    const error = {
      code: 'UNKNOWN_PROTOCOL',
      executed: 'no',
      data: { protocols },
      message: expect.stringContaining('actor-mesh.1'),
    }
    await expect(room.say('a')).rejects.toMatchObject(error)
    expect(watch.state.error).toMatchObject(error)
  },
)
