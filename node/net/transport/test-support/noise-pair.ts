// Two ends of a connection, before and after the handshake of noise.

import type { ConnectionEncrypter, Logger, MessageStream } from '@libp2p/interface'
import { type NoiseComponents, noise } from '@libp2p/noise'
import { tcp } from '@libp2p/tcp'
import { multiaddr } from '@multiformats/multiaddr'
import { createIdentity } from '../identity.ts'
import { cheaperNoise } from '../links/noise.ts'

const log = Object.assign(() => {}, { error() {}, trace() {}, newScope: () => log }) as unknown as Logger
const logger = { forComponent: () => log }

/** Both ends of a connection over TCP. `ends` gets what has to be called afterwards. */
export async function connect(
  ends: (() => unknown)[],
): Promise<readonly [dialling: MessageStream, listening: MessageStream]> {
  const transport = tcp()({ logger })
  const accepted = Promise.withResolvers<MessageStream>()
  const upgrader = {
    upgradeInbound: async (raw: MessageStream) => accepted.resolve(raw),
    upgradeOutbound: async (raw: MessageStream) => raw,
  } as unknown as Parameters<typeof transport.createListener>[0]['upgrader']
  const listener = transport.createListener({ upgrader })
  await listener.listen(multiaddr('/ip4/127.0.0.1/tcp/0'))
  ends.push(() => listener.close())
  const [address] = listener.getAddrs()
  const raw = await transport.dial(address!, { upgrader, signal: AbortSignal.timeout(5_000) })
  return [raw as unknown as MessageStream, await accepted.promise]
}

export type Kind = 'as libp2p has it' | 'cheaper'

export async function encrypter(kind: Kind): Promise<ConnectionEncrypter> {
  const upgrader = { getStreamMuxers: () => new Map() }
  const components = { logger, privateKey: await createIdentity(), upgrader } as unknown as NoiseComponents
  return kind === 'cheaper' ? cheaperNoise(components) : noise()(components)
}

export async function secure(ends: (() => unknown)[], dialling: Kind, listening: Kind) {
  const [near, far] = await connect(ends)
  const [outbound, inbound] = await Promise.all([
    (await encrypter(dialling)).secureOutbound(near),
    (await encrypter(listening)).secureInbound(far),
  ])
  return { raw: near, near: outbound.connection, far: inbound.connection }
}
