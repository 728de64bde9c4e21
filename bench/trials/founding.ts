// Identical peers start at once, each in a network namespace. Of three rounds, one has no cut, one begins with a cut, and
// one gets it at about the time of the vote.

import { randomBytes } from 'node:crypto'
import { linksFor, Testnet } from '../../testnet/testnet.ts'
import { addToAll, mistakes, type Outcome, sleep, spread, type Trial } from './trial.ts'

const CUT_MS = 3000

export async function founding({ peers, times, say, teardown }: Trial): Promise<Outcome> {
  const [meshes, wrong, uncutMs]: [number[], string[], number[]] = [[], [], []]
  for (let round = 0; round < times; round++) {
    const links = (await linksFor(peers, { links: 'published' }))!
    const join = Array.from({ length: peers }, (_, number) => links.options(number).announce![0]!)
    const secret = randomBytes(32).toString('hex')
    const net = new Testnet(peers, { peer: () => ({ expect: 3, secret, join }) }, links)
    teardown(() => net.end())
    const cut = async (): Promise<void> => {
      const usualMs = uncutMs.at(-1)!
      const afterMs = round % 3 === 1 ? 0 : usualMs * (0.6 + 0.4 * Math.random())
      await sleep(afterMs)
      links.isolate(Array.from({ length: Math.floor(peers / 2) }, (_, number) => number))
      await sleep(usualMs - afterMs + CUT_MS)
      links.healAll()
    }
    const began = performance.now()
    const [starts] = await Promise.all([
      Promise.all(net.peers.map(({ number }) => net.start(number))),
      round % 3 > 0 && cut(),
    ])
    if (round % 3 === 0) uncutMs.push(performance.now() - began)
    meshes.push(new Set(starts.map(({ status }) => status.meshId)).size)
    await net.settled()
    await addToAll(net, 'first')
    wrong.push(...(await mistakes(net, ['first'])))
    say(`round ${round + 1}: ${meshes.at(-1)} mesh`)
    await net.end()
  }
  return {
    ok: meshes.every((count) => count === 1) && wrong.length === 0,
    meshes,
    wrong,
    startMs: spread(uncutMs),
  }
}
