// Large transfers between real processes.

import { expect, onTestFinished, test } from 'vitest'
import { defaultMeshSettings } from '../../mesh/settings.ts'
import { createTestnet } from '../../testnet/testnet.ts'
import { answering, isAtRest } from '../../testnet/view.ts'

const MB = 1024 * 1024
/**
 * Encoding 60 MB takes a process some 0.1 s at a stretch, and many times that on a machine that is busy with other
 * things. Five times the usual patience tells that from a heartbeat that has to wait for the end of 60 MB on the same
 * link.
 */
const PATIENCE = 5
const { membership, headTimeoutMs, candidateStaggerMs, stickinessMs } = defaultMeshSettings
const settings = {
  membership: {
    ...membership,
    probeTimeoutMs: PATIENCE * membership.probeTimeoutMs,
    suspicionMinMs: PATIENCE * membership.suspicionMinMs,
    suspicionMaxMs: PATIENCE * membership.suspicionMaxMs,
  },
  headTimeoutMs: PATIENCE * headTimeoutMs,
  candidateStaggerMs: PATIENCE * candidateStaggerMs,
  stickinessMs: PATIENCE * stickinessMs,
}

test('arguments and results of 60 MB arrive without a false alarm, and larger ones are refused at once', {
  timeout: 400_000,
}, async () => {
  const events: string[] = []
  const net = await createTestnet(4, {
    teardown: onTestFinished,
    peer: () => ({ settings }),
    actors: new URL('./actors.ts', import.meta.url).href,
    onEvent: (index, event) => {
      // BLOCKED comes after a fixed second, which PATIENCE can't stretch, so it measures the machine and not the links.
      if (event.event === 'warning' && event.detail.code === 'BLOCKED') return
      events.push(`${index} ${JSON.stringify(event)}`)
    },
  })
  const call = (name: string, method: string, ...args: readonly unknown[]): Promise<unknown> =>
    net.call(0, 'Bulk', name, method, args, 120_000)
  // The actors live on different peers.
  const names = new Map<unknown, string>()
  for (let n = 0; names.size < 2 && n < 50; n++) {
    const peer = await call(`bulk-${n}`, 'peer')
    if (!names.has(peer)) names.set(peer, `bulk-${n}`)
  }
  const [one, two] = [...names.values()] as [string, string]
  // The start is complete when three peers keep the registry, and the head has the lowest ID.
  const started = await net.waitUntil(
    'the mesh has come to rest',
    (views) => isAtRest(views) && answering(views).every(({ seen }) => seen.status.registryReplicas === 3),
  )
  const terms = started.map(({ seen }) => seen?.status.term)
  events.length = 0

  expect(await call(one, 'exchange', two, 60 * MB)).toBe(true)
  for (const way of ['argument', 'result']) {
    const { code, executed, ms } = (await call(one, 'refused', two, 65 * MB, way)) as Record<string, unknown>
    expect([code, executed]).toEqual(['TOO_LARGE', 'no'])
    expect(ms).toBeLessThan(way === 'argument' ? 5000 : 20_000)
  }
  expect(events).toEqual([]) // no lost peer, no new head, no fenced boot
  const views = await net.settled()
  expect(views.map(({ seen }) => seen?.status.term)).toEqual(terms)
  expect(views.flatMap(({ seen }) => seen?.reports ?? [])).toEqual([])
})
