// A peer with little memory, a gateway and a control socket. Its parent asks it to make the calls through the library.

import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { z } from 'zod'
import { createNode } from '../../node/index.ts'
import { invokeOf } from '../../node/kernel/call/ref.ts'
import { createGateway } from '../../node/web/http/index.ts'
import { Idler, Probe, WORKS } from './actors.ts'
import { ALL_SCENES, type Scene } from './scenes.ts'

export interface Order {
  readonly step: 'prepare' | 'pass' | 'undo'
  readonly title: string
}

const quiet = (): void => {}
const node = await createNode({
  dataDir: process.argv[2]!,
  actors: { Probe, Idler },
  memoryBytes: 512 * 2 ** 20,
  control: true,
  logger: { debug: quiet, info: quiet, warn: quiet, error: quiet, fatal: console.error },
})
for (const { title, work } of ALL_SCENES) if (work) WORKS.set(title, work)

const anything = [z.any().optional()] as const
const strict = [z.strictObject({ counts: z.record(z.string(), z.number()) })] as const
const gateway = createGateway(node, {
  user: () => ({ id: 'ada' }),
  actors: (expose) => ({
    Probe: expose(Probe, {
      allow: () => true,
      methods: {
        run: [z.string()],
        transact: [z.string()],
        look: [z.string()],
        through: [z.number()],
        rows: [z.number()],
        take: anything,
        read: anything,
        store: strict,
      },
    }),
  }),
  // One user passes all the limits, and must not be stopped by a rate before.
  budget: {
    requestsPerSecond: 1e9,
    bytesPerSecond: 1e9,
    callMsPerSecond: 1e9,
    watchMsPerSecond: 1e9,
    newActorsPerMinute: 1e9,
  },
  onError: quiet,
})
const server = createServer()
gateway.attach(server)
await once(server.listen(0, '127.0.0.1'), 'listening')

async function pass({ title, program, request }: Scene): Promise<unknown> {
  if (program) return program(node)
  const { type = 'Probe', name = title, method, args = [], key, isWatch } = request!()
  const values = args.map((json) => JSON.parse(json))
  if (!isWatch) return node.call(type, name, method, values, key === undefined ? {} : { idempotencyKey: key })
  const watch = invokeOf(node.actor(type, name)).watch(method, values, {})
  return watch.fresh().finally(() => watch.close())
}

let undo: (() => unknown) | undefined

async function follow({ step, title }: Order): Promise<void> {
  const scene = ALL_SCENES.find((each) => each.title === title)!
  if (step === 'prepare') undo = await scene.prepare?.(node)
  else await (step === 'pass' ? pass(scene) : undo?.())
}

process.on('message', ([id, order]: [number, Order]) =>
  follow(order).then(
    () => process.send!([id, {}]),
    ({ code, executed, message, path }) =>
      process.send!([id, { code, executed, text: `${message} ${path ?? ''}` }]),
  ),
)
process.on('disconnect', () => process.exit())
process.send!(`http://127.0.0.1:${(server.address() as AddressInfo).port}/mesh`)
