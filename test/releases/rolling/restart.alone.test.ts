// A deployment with real processes: under load, one peer after the other leaves or is lost, and returns.

import { join } from 'node:path'
import { expect, test } from 'vitest'
import { ALWAYS_ANSWERED_MS } from '../../../testnet/bounds.ts'
import { Mesh, until } from './mesh.ts'

/** One more than an actor has copies, so that some owners have to ask others for the records. */
const NAMES = ['a', 'b', 'c', 'd']
const LEDGERS = ['0', '1', '2', '3']

/** Every peer uses an actor at each of two hosts. */
async function exercise({ peers }: Mesh): Promise<void> {
  const { actors } = await peers.get('a')!.ask('actors')
  const boxes = actors.filter(({ type, name }) => type === 'Box' && name.startsWith('box'))
  const byHost = Map.groupBy(boxes, ({ peer }) => peer?.name)
  const runs = [...byHost.values()]
    .slice(0, 2)
    .flatMap(([box]) => [...peers.values()].map((peer) => peer.ask('exercise', box!.name)))
  await Promise.all(runs)
}

test('a rolling restart under load: no call is lost, and none waits longer than in a failover', async ({
  annotate,
}) => {
  const mesh = new Mesh(LEDGERS)
  await mesh.begin(NAMES)
  const first = mesh.peers.get('a')!
  for (let n = 0; n < 8; n++) await first.ask('call', 'Box', `box-${n}`, 'ring')
  for (const ledger of LEDGERS) {
    await first.ask('call', 'Ledger', ledger, 'all')
    for (const list of ['called', 'sent']) await first.ask('call', 'List', `${list}-${ledger}`, 'all')
  }
  await mesh.startCalls()

  const steps: { how: string; text: string; from: number; to: number }[] = []
  const replace = async (name: string, how: 'leaves' | 'is lost'): Promise<void> => {
    const from = Date.now()
    await mesh.replace(name, how)
    steps.push({ how, text: `${name} ${how}`, from, to: Date.now() })
  }
  const backup = () => mesh.peers.get('a')!.ask('backup', join(mesh.directory, 'backup'))

  await replace('a', 'leaves')
  await replace('b', 'leaves')
  await exercise(mesh)
  await replace('c', 'is lost')
  await replace('d', 'leaves')
  await until(backup)
  await replace('a', 'is lost')
  await mesh.endCalls()
  await mesh.expectEachCallOnce(mesh.peers.get('d')!)

  const waits = steps.map(({ how, text, from, to }) => {
    const during = mesh.calls.filter(({ at }) => at >= from && at < to)
    return { how, text, calls: during.length, longestMs: Math.max(...during.map(({ tookMs }) => tookMs)) }
  })
  const longest = (how: string) =>
    Math.max(...waits.flatMap((step) => (step.how === how ? step.longestMs : [])))
  const lines = waits.map(({ text, longestMs }) => `${text}: at most ${longestMs} ms`)
  const summary = [`${mesh.calls.length} calls`, ...lines].join('\n')
  await annotate(summary)
  expect(Math.min(...waits.map(({ calls }) => calls))).toBeGreaterThan(10)
  expect(longest('leaves'), summary).toBeLessThan(longest('is lost'))
  expect(longest('is lost'), summary).toBeLessThan(ALWAYS_ANSWERED_MS)
}, 600_000)
