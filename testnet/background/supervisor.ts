// The process of a testnet in the background. It receives over IPC what to start, and answers how that went. Then it serves
// the socket in its directory until it is stopped. The peers are its children, and none of them outlives it.

import { RequestError, serve } from '../../node/ops/control/serve.ts'
import { surviveFullDisk } from '../disk/full.ts'
import { createTestnet, type Testnet } from '../testnet.ts'
import { backgroundRoutes } from './routes.ts'
import { claim, removeTestnet } from './state.ts'
import type { UpAnswer, UpRequest } from './wire.ts'

/** Long enough to send the last answer. */
const EXIT_AFTER_MS = 200

surviveFullDisk()

let net: Testnet | undefined
let ending: Promise<void> | undefined

const send = (answer: UpAnswer): void => {
  if (process.connected) process.send?.(answer)
}

function started(): Testnet {
  if (net === undefined || ending !== undefined)
    throw new RequestError(
      409,
      'PEER_STATE',
      `this testnet is ${net === undefined ? 'still starting' : 'ending'}`,
    )
  return net
}

const inUse = (dir: string): RequestError =>
  new RequestError(409, 'DATA_DIR_IN_USE', `a testnet is being started in ${dir} by somebody else`)

async function up({ dir, peers, actors, http }: UpRequest): Promise<void> {
  if (!claim(dir, { pid: process.pid, peers, actors })) throw inUse(dir)
  const end = (): Promise<void> => {
    ending ??= (async () => {
      await Promise.all(ends.map((each) => each()))
      removeTestnet(dir)
      setTimeout(() => process.exit(0), EXIT_AFTER_MS)
    })()
    return ending
  }
  const ends: (() => Promise<void>)[] = []
  // A second message cancels the start.
  for (const event of ['SIGTERM', 'SIGINT', 'message']) process.on(event, () => void end())
  // The process that started it has ended too early: nobody would know of this testnet.
  process.on('disconnect', () => {
    if (net === undefined) void end()
  })
  try {
    const server = await serve(dir, backgroundRoutes(started, end), () => inUse(dir))
    ends.push(() => server.close())
    net = await createTestnet(peers, {
      dir,
      actors,
      http,
      links: true,
      peer: () => ({ control: true }),
      teardown: (each) => void ends.push(each),
    })
  } catch (error) {
    await end()
    throw error
  }
}

process.once('message', (request: UpRequest) => {
  up(request).then(
    () => send({ kind: 'up' }),
    (error: unknown) => {
      const { code = 'INTERNAL', message } = error as Error & { code?: string }
      send({ kind: 'failed', code, message })
      setTimeout(() => process.exit(1), EXIT_AFTER_MS)
    },
  )
})
