// What it costs that a gateway checks the access of its open connections again and again.

import { setTimeout as sleep } from 'node:timers/promises'
import { createClient } from '../../node/web/client/index.ts'
import { built } from '../harness/built.ts'
import { type Case, metric, type Row } from '../harness/case.ts'
import { each } from '../harness/drive.ts'
import { processorUs } from '../harness/processor.ts'

const USERS = 10_000
/** Two rounds of checks. */
const WINDOW_MS = 40_000

interface WatchedSession {
  readonly watch: {
    isValid(): { subscribe(listener: (state: { readonly value?: unknown }) => void): unknown }
  }
}

export const accessChecks: Case = {
  name: 'access-checks',
  about: 'processor time of a gateway with 10,000 quiet connections, with and without checks of their access',
  async run(bench) {
    const jobs = new URL('../live/sessions.ts', import.meta.url)
    const fork = built<typeof import('../live/sessions.ts')>(jobs, bench.directory(), [])
    const rows: Row[] = []
    for (const [group, renewMs] of Object.entries({ 'by default': undefined, 'without checks': 3_600_000 })) {
      bench.say(group)
      const peer = await fork()
      bench.teardown(() => peer.kill())
      const url = `http://127.0.0.1:${await peer.run('start', { dataDir: bench.directory(), users: USERS, renewMs })}/mesh`
      const clients = Array.from({ length: USERS }, (_, n) =>
        createClient({ url, token: `${n}`, transport: 'websocket' }),
      )
      await each(USERS, 16, (n) => {
        const session = clients[n]!.actor('Session', `${n}`) as unknown as WatchedSession
        return new Promise((heard) => session.watch.isValid().subscribe(({ value }) => value && heard(value)))
      })
      await sleep(WINDOW_MS / 2)
      const checks = await peer.run('checksSoFar')
      const us = processorUs([peer])
      await sleep(WINDOW_MS)
      rows.push(
        metric(group, 'a second', 'ms', (processorUs([peer]) - us) / WINDOW_MS),
        metric(group, 'checks', '1/s', (((await peer.run('checksSoFar')) - checks) * 1000) / WINDOW_MS),
      )
      for (const client of clients) client.close()
      await peer.kill()
    }
    return rows
  },
}
