// Starts peer.ts under a cap on its heap, and passes the limit of a scene through each interface.

import { fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'vitest'
import { exitCodeOf } from '../../cli/helpers/exit-codes.ts'
import { cli } from '../../cli/test-support/run-cli.ts'
import { ERRORS } from '../../node/api/errors.ts'
import { type ClientError, createClient } from '../../node/web/client/index.ts'
import type { Order } from './peer.ts'
import { INTERFACES, type Interface, type Request, type Scene } from './scenes.ts'

/** As in docs/operating/production.md, for a peer with 512 MiB. */
const HEAP_FLAGS = ['--max-old-space-size=320', '--max-semi-space-size=8']
/** More than any advice takes. */
const MOST_CHARACTERS = 1500

/** What an interface says about a refusal. */
interface Refusal {
  readonly code?: string
  readonly executed?: string
  readonly status?: number
  readonly exit?: number
  readonly text?: string
}

export interface CappedPeer {
  readonly url: string
  readonly mesh: (...argv: string[]) => ReturnType<typeof cli>
  readonly ask: (order: Order) => Promise<Refusal>
  readonly close: () => Promise<void>
}

export async function startPeer(): Promise<CappedPeer> {
  const dataDir = mkdtempSync(join(tmpdir(), 'limits-'))
  const child = fork(join(import.meta.dirname, 'peer.ts'), [dataDir], { execArgv: HEAP_FLAGS })
  const ended = once(child, 'exit')
  const failure = ended.then((how) => Promise.reject(new Error(`the peer has ended: ${how}`)))
  failure.catch(() => {})
  // Each order has an ID, so that the late answer to a test that has timed out does not fail the next test.
  const waiting = new Map<number, (refusal: Refusal) => void>()
  const [url] = await Promise.race([once(child, 'message'), failure])
  child.on('message', ([id, refusal]: [number, Refusal]) => waiting.get(id)!(refusal))
  return {
    url,
    mesh: (...argv) => cli(argv, { env: { MESH_DATA_DIR: dataDir } }),
    ask(order) {
      const id = waiting.size
      child.send([id, order])
      return Promise.race([new Promise<Refusal>((resolve) => waiting.set(id, resolve)), failure])
    },
    async close() {
      child.kill('SIGKILL')
      await ended
      rmSync(dataDir, { recursive: true, force: true })
    },
  }
}

type Call = Request & Required<Pick<Request, 'type' | 'name' | 'args'>>

export async function overHttp(
  url: string,
  { type, name, method, args, key, isWatch }: Call,
): Promise<Refusal> {
  const path = [url, ...[type, name, method].map(encodeURIComponent)].join('/')
  const body = `[${args}]`
  const response = await (isWatch
    ? fetch(`${path}?args=${encodeURIComponent(body)}`, { headers: { accept: 'text/event-stream' } })
    : fetch(path, { method: 'POST', body, headers: key === undefined ? {} : { 'idempotency-key': key } }))
  const text = await response.text()
  const { code, executed } = JSON.parse(text) ?? {}
  return { code, executed, status: response.status, text }
}

/** A number that is too long for JavaScript stands for a BigInt. */
const parsed = (json: string): unknown => (/^\d{20,}$/.test(json) ? BigInt(json) : JSON.parse(json))

async function overClient(url: string, { type, name, method, args, key, isWatch }: Call): Promise<Refusal> {
  const client = createClient({ url })
  try {
    const ref = client.actor(type as never, name) as { with(options: object): object }
    const keyed = ref.with(key === undefined ? {} : { idempotencyKey: key })
    if (!isWatch) await Reflect.get(keyed, method)(...args.map(parsed))
    else
      await new Promise((resolve, reject) =>
        Reflect.get(keyed, 'watch')
          [method](...args.map(parsed))
          .subscribe(({ error, hasValue }: { error?: Error; hasValue: boolean }) =>
            error ? reject(error) : hasValue && resolve(undefined),
          ),
      )
    return {}
  } catch (error) {
    const { code, executed, status, message } = error as ClientError
    return { code, executed, status, text: message }
  } finally {
    client.close()
  }
}

async function overCli(
  peer: CappedPeer,
  { type, name, method, args, isWatch }: Call,
  isJson: boolean,
): Promise<Refusal> {
  const flags = [...(isJson ? ['--json'] : []), ...(isWatch ? ['--watch'] : [])]
  const { code: exit, err } = await peer.mesh('call', ...flags, `${type}/${name}`, method, ...args)
  const { code, executed } = isJson && err !== '' ? JSON.parse(err).error : ({} as Refusal)
  return { code, executed, exit, text: err }
}

function pass(peer: CappedPeer, { title, request }: Scene, through: Interface): Promise<Refusal> {
  if (through === 'library') return peer.ask({ step: 'pass', title })
  const call = { type: 'Probe', name: title, args: [], ...request!() }
  if (through === 'http') return overHttp(peer.url, call)
  return through === 'client' ? overClient(peer.url, call) : overCli(peer, call, through === 'cli --json')
}

function expected({ code, executed = 'no' }: Scene, through: Interface): Refusal {
  if (executed === null) return { code }
  if (through === 'library') return { code, executed }
  if (through === 'cli') return { exit: exitCodeOf(code) }
  if (through === 'cli --json') return { code, executed, exit: exitCodeOf(code) }
  const [status] = ERRORS[code].http ?? expect.unreachable(`${code} has no status`)
  return { code, executed, status }
}

export function expectShort({ text = '' }: Refusal, where: string): void {
  expect.soft(text.length, where).toBeLessThan(MOST_CHARACTERS)
  expect.soft(text, where).not.toContain('call stack')
}

export async function expectRefusals(peer: CappedPeer, scene: Scene): Promise<void> {
  const { title, says = '', without = {} } = scene
  expect(await peer.ask({ step: 'prepare', title })).toEqual({})
  for (const through of INTERFACES.filter((each) => !without[each])) {
    const refusal = await pass(peer, scene, through)
    expect.soft(refusal, `${through}: ${refusal.text?.slice(0, 300)}`).toMatchObject(expected(scene, through))
    expectShort(refusal, through)
    if (through === 'library') expect.soft(refusal.text).toContain(says)
  }
  expect(await peer.ask({ step: 'undo', title })).toEqual({})
  expect(await peer.mesh('call', 'Probe/bystander', 'take')).toMatchObject({ code: 0 })
}
