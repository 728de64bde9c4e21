// Identical peers found a mesh, and are all replaced twice under load. As soon as the newest says ok at `/readyz`, the
// oldest is killed, and its disk is deleted. Half of the state is awake, and half of it sleeps.

import { randomBytes } from 'node:crypto'
import { Testnet } from '../../testnet/testnet.ts'
import { freeAddresses, LedgerLoad, untilReady } from './operated.ts'
import { NAMES, type Outcome, round, type Trial } from './trial.ts'

const ACTOR_BYTES = 500_000
/** So many actors are read after each kill, before a new peer can help. */
const SAMPLE = 10

export async function replacement({ peers, megabytes, say, teardown }: Trial): Promise<Outcome> {
  const addresses = await freeAddresses(2 * peers)
  const [join, metrics] = [addresses.slice(0, peers), addresses.slice(peers)]
  const secret = randomBytes(32).toString('hex')
  const load = new LedgerLoad(NAMES)
  const net = new Testnet(peers, {
    actors: new URL('./replacement-actors.ts', import.meta.url).href,
    peer: (number) => ({ expect: peers, secret, join, listen: [join[number]!], metrics: metrics[number]! }),
    onLoad: load.onLoad,
  })
  teardown(() => net.end())
  const starts = await Promise.all(net.peers.map(({ number }) => net.start(number)))
  await untilReady(metrics[0]!)

  const call = (through: number, n: number, method: string, ...args: unknown[]) =>
    net.call(through % peers, n % 2 === 0 ? 'Awake' : 'Asleep', `actor-${n}`, method, args)
  const digests: unknown[] = []
  for (let n = 0; n * ACTOR_BYTES < megabytes * 1e6; n++) digests.push(await call(n, n, 'fill', ACTOR_BYTES))
  say(`${digests.length} actors have ${megabytes} MB`)
  const wrong: string[] = []
  const check = async (through: number, n: number): Promise<void> => {
    const found = await call(through, n, 'digest').catch(String)
    if (found !== digests[n]) wrong.push(`actor-${n}: ${found}`)
  }

  for (const { number } of net.peers) await load.begin(net, number)
  await untilReady(metrics.at(-1)!)
  const readyMs: number[] = []
  for (let step = 0; step < 2 * peers; step++) {
    const number = step % peers
    await net.kill(number)
    const since = performance.now()
    await Promise.all(
      Array.from({ length: SAMPLE }, () => check(number + 1, Math.floor(Math.random() * digests.length))),
    )
    const starting = net.start(number, { wipe: true }).then((seen) => {
      starts.push(seen)
      return load.begin(net, number)
    })
    await Promise.all([starting, untilReady(metrics[number]!)])
    readyMs.push(round(performance.now() - since))
    say(`replacement ${step + 1} is ready ${readyMs.at(-1)} ms after the kill`)
  }
  const calls = await load.end(net)
  for (const n of digests.keys()) await check(n, n)
  const meshes = new Set(starts.map(({ status }) => status.meshId)).size
  return { ...calls, ok: calls.ok && wrong.length === 0 && meshes === 1, megabytes, meshes, wrong, readyMs }
}
