// Starts many peers on one machine, and checks that all see all others and agree on one head. Then kills a tenth of them
// under load, the head first. Three copies do not survive any five losses at once, so each kill waits for `/readyz`.

import { crowding } from '../../testnet/crowding.ts'
import { Testnet } from '../../testnet/testnet.ts'
import { answering, isSettled, type PeerView } from '../../testnet/view.ts'
import { addToAll, freeAddresses, LedgerLoad, running, untilReady } from './operated.ts'
import { type Outcome, round, sleep, spread, type Trial } from './trial.ts'

export async function manyPeers({ peers, say, teardown }: Trial): Promise<Outcome> {
  const metrics = await freeAddresses(peers)
  const names = Array.from({ length: 2 * peers }, (_, n) => `ledger-${n}`)
  const load = new LedgerLoad(names)
  const net = new Testnet(peers, { peer: (index) => ({ metrics: metrics[index]! }), onLoad: load.onLoad })
  teardown(() => net.close())
  const since = performance.now()
  await net.startAll()
  say(`${peers} peers have started after ${round(performance.now() - since)} ms`)
  const views = await settled(net)
  const upMs = round(performance.now() - since)
  say(`all see all after ${upMs} ms; MiB: ${JSON.stringify(memoryOf(views))}`)

  await addToAll(net, 'first', names)
  await settled(net)
  const head = await net.head()
  const [witness, ...others] = running(net).filter((index) => index !== head) as [number, ...number[]]
  await load.begin(net, witness)
  await untilReady(metrics[witness]!)
  const readyMs: number[] = []
  for (const index of [head, ...others].slice(0, Math.ceil(peers / 10))) {
    await net.kill(index)
    readyMs.push(await untilReady(metrics[witness]!))
    say(`ready ${readyMs.at(-1)} ms after the kill of peer ${index}`)
  }
  const after = await settled(net)
  const calls = await load.end(net)
  const emptied: string[] = []
  for (const name of names)
    if (((await net.call(witness, 'Ledger', name, 'tokens')) as string[])[0] !== 'first') emptied.push(name)
  const survivors = answering(after).length
  return {
    ...calls,
    ok: calls.ok && emptied.length === 0 && survivors === peers - readyMs.length,
    emptied,
    peers,
    warning: crowding(peers)?.warning,
    upMs,
    rssMb: memoryOf(views),
    readyMs,
    survivors,
    rssMbAfter: memoryOf(after),
    term: answering(after)[0]!.seen.status.term,
  }
}

/** Asks seldom, because the views of many peers take the processor time that they need to settle. */
const settled = (net: Testnet): Promise<readonly PeerView[]> =>
  net.waitUntil(
    'all see all, and agree on a head',
    (views) => isSettled(views) || sleep(1000).then(() => false),
    300_000,
  )

function memoryOf(views: readonly PeerView[]) {
  const each = answering(views).map(({ seen }) => seen.status.memory.rss / 2 ** 20)
  return { ...spread(each), total: round(each.reduce((sum, rss) => sum + rss)) }
}
