// Processor time of one message over a libp2p stream, for its writer and its reader together, which are both in this
// process. Compares libp2p's own noise with the transport's configuration. `npx node bench/packets.ts [rounds]`

import type { ConnectionEncrypter, Stream } from '@libp2p/interface'
import { type NoiseComponents, noise } from '@libp2p/noise'
import { tcp } from '@libp2p/tcp'
import { yamux } from '@libp2p/yamux'
import { createLibp2p } from 'libp2p'
import { inOnePiece } from '../node/net/transport/links/fewer-writes.ts'
import { cheaperNoise } from '../node/net/transport/links/noise.ts'
import { spread } from './harness/statistics.ts'

const PROTOCOL = '/actor-mesh-bench/packets/1'
const ROUNDS = Number(process.argv[2] ?? 24)
const TO_AND_FRO = 60
const SIZES = [64, 1_000, 2_000, 15_000, 60_000]

type Encryption = (components: NoiseComponents) => ConnectionEncrypter
/** Sends these bytes, and resolves when they have come back. */
type Echo = (message: Uint8Array) => Promise<void>

async function echoWith(encryption: Encryption): Promise<Echo> {
  const open = () =>
    createLibp2p({
      addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
      transports: [tcp()],
      connectionEncrypters: [(components) => inOnePiece(encryption(components))],
      streamMuxers: [yamux()],
      connectionMonitor: { enabled: false },
    })
  const [near, far] = [await open(), await open()]
  await far.handle(PROTOCOL, (stream) =>
    stream.addEventListener('message', (event) => void stream.send(event.data)),
  )
  const stream: Stream = await near.dialProtocol(far.getMultiaddrs()[0]!, PROTOCOL)
  let missing = 0
  let done = (): void => {}
  stream.addEventListener('message', (event) => {
    missing -= event.data.byteLength
    if (missing === 0) done()
  })
  return (message) =>
    new Promise((resolve) => {
      missing = message.length
      done = resolve
      stream.send(message)
    })
}

const subjects = await Promise.all(
  [(components: NoiseComponents) => noise()(components), cheaperNoise].map(echoWith),
)
for (const size of SIZES) {
  const message = new Uint8Array(size)
  const round = async (echo: Echo): Promise<number> => {
    const before = process.cpuUsage()
    for (let sent = 0; sent < TO_AND_FRO; sent++) await echo(message)
    const { user, system } = process.cpuUsage(before)
    return (user + system) / (2 * TO_AND_FRO)
  }
  const times: number[][] = subjects.map(() => [])
  for (
    let n = -ROUNDS / 2;
    n < ROUNDS;
    n++ // the first messages are a warm-up
  )
    for (const [which, echo] of subjects.entries()) {
      const us = await round(echo)
      if (n >= 0) times[which]!.push(us)
    }
  const [before, after] = times.map((all) => Math.round(spread(all).median))
  process.stdout.write(
    `${`${size}`.padStart(6)} B: ${before} µs with noise as libp2p has it, ${after} µs here\n`,
  )
}
process.exit(0)
