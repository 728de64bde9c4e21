// A parameter server with three isolated workers on three real peers.
// For another size: MODEL_MB=5 npx vitest run testnet/parameter-server.night.test.ts

import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import {
  Cheap,
  digestAfter,
  IsolatedTextbook,
  Parameters,
  Textbook,
} from './test-support/parameter-server.ts'
import { createTestnet, type Testnet } from './testnet.ts'

const FLOATS = (Number(process.env['MODEL_MB'] ?? 48) * 1e6) / Float32Array.BYTES_PER_ELEMENT
const SMALL_FLOATS = 1_250_000
const TEST_MS = 900_000
const PATIENCE = { timeout: TEST_MS / 2, interval: 50 }
const actors = import.meta.resolve('./test-support/parameter-server.ts')

const start = (): Promise<Testnet> => createTestnet(3, { teardown: onTestFinished, peer: () => ({ actors }) })

test.for([
  ['plain', Textbook],
  ['isolated', IsolatedTextbook],
] as const)(
  "%s: the textbook's training ends equal bit for bit after a kill of its coordinator's peer",
  { timeout: TEST_MS },
  async ([, type]) => {
    const net = await start()
    const pause = join(net.dir, 'pause')
    await net.actor(0, Parameters, 'model').allocate(FLOATS)
    await net.actor(0, type, 'model').train(0, pause)
    const host = await net.hostOf(type.name, 'model')
    const others = net.peers.filter(({ number }) => number !== host)
    const pids = others.map(({ pid }) => pid)
    const caller = others[0]!.number

    writeFileSync(pause, '')
    const training = net.actor(caller, type, 'model').train(3, pause)
    await Promise.race([training, expect.poll(() => existsSync(`${pause}.reached`), PATIENCE).toBe(true)])
    await net.kill(host)
    rmSync(pause)

    expect(await training).toBe(3)
    expect(await net.actor(caller, Parameters, 'model').digest()).toBe(digestAfter(3, FLOATS))
    expect(others.map(({ pid, state }) => [pid, state.kind])).toEqual(pids.map((pid) => [pid, 'running']))
  },
)

/** Only Linux has the file. */
const writtenBytes = ({ peers }: Testnet): number =>
  peers
    .map(({ pid }) => Number(/^write_bytes: (\d+)/m.exec(readFileSync(`/proc/${pid}/io`, 'latin1'))?.[1]))
    .reduce((sum, bytes) => sum + bytes)

test.runIf(process.platform === 'linux')(
  'a coordinator that has the weights writes at most a sixth of what the textbook does',
  { timeout: TEST_MS },
  async () => {
    const net = await start()
    const rounds = 8
    const bytesOfRound = async (train: () => Promise<unknown>): Promise<number> => {
      const before = writtenBytes(net)
      await train()
      return (writtenBytes(net) - before) / rounds
    }
    const cheap = net.actor(0, Cheap, 'model')
    const parameters = net.actor(0, Parameters, 'model')
    await cheap.allocate(SMALL_FLOATS)
    await parameters.allocate(SMALL_FLOATS)
    const ofCheap = await bytesOfRound(() => cheap.train(rounds))
    const ofTextbook = await bytesOfRound(() => net.actor(0, Textbook, 'model').train(rounds, ''))
    process.stdout.write(`MB a round: ${Math.round(ofCheap / 1e6)} and ${Math.round(ofTextbook / 1e6)}\n`)

    const digest = digestAfter(rounds, SMALL_FLOATS)
    expect([await cheap.digest(), await parameters.digest()]).toEqual([digest, digest])
    expect(ofCheap).toBeLessThanOrEqual(ofTextbook / 6)
  },
)
