// Many different live queries are open at one actor, on three hosts and a caller. What do they cost idle, and for a change?

import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { built } from '../harness/built.ts'
import type { Case, Row } from '../harness/case.ts'
import { processorUs } from '../harness/processor.ts'
import { spread } from '../harness/statistics.ts'
import { LISTS, LISTS_OF_AUTHOR, ROWS } from '../mesh/shelves.ts'

const IDLE_MS = 10_000
const CHANGES = 100

const metric = (name: string, unit: string, values: readonly number[]): Row => ({
  kind: 'metric',
  group: `${LISTS} lists of ${ROWS} authors, each in ${LISTS_OF_AUTHOR} lists`,
  name,
  unit,
  value: spread(values),
})

export const liveLists: Case = {
  name: 'live-lists',
  about:
    '1,000 different live queries: their idle cost, and the runs and processor time for one renamed author',
  async run(bench) {
    const directory = bench.directory()
    const fork = built<typeof import('../mesh/shelves.ts')>(
      new URL('../mesh/shelves.ts', import.meta.url),
      bench.directory(),
    )
    const start = async (name: string, more: object = {}) => {
      const peer = await fork()
      bench.teardown(() => peer.kill())
      await peer.run('start', { name, dataDir: join(directory, name), ...more })
      return peer
    }
    const hosts = [await start('host-0')]
    const invite = await hosts[0]!.run('invite')
    for (const name of ['host-1', 'host-2']) hosts.push(await start(name, { invite }))
    const caller = await start('caller', { invite, host: false, keep: false })
    while (!(await caller.run('hasThreeCopies'))) await sleep(100)
    await caller.run('publish')

    const runs = async () =>
      (await Promise.all(hosts.map((host) => host.run('runsSoFar')))).reduce((sum, count) => sum + count)
    const during = async <Result>(work: () => Promise<Result>) => {
      const [runsBefore, us, since] = [await runs(), processorUs([...hosts, caller]), performance.now()]
      const result = await work()
      const [ms, seconds] = [
        (processorUs([...hosts, caller]) - us) / 1000,
        (performance.now() - since) / 1000,
      ]
      return { result, ms, seconds, runs: (await runs()) - runsBefore }
    }
    const idleMs = async (): Promise<number> => {
      const { ms, seconds } = await during(() => sleep(IDLE_MS))
      return ms / seconds
    }

    await idleMs() // The index is built meanwhile.
    const without = await idleMs()
    const opening = await during(() => caller.run('open'))
    await caller.run('rename', CHANGES) // warms up
    const rounds: Record<'idle' | 'runs' | 'ms' | 'p50Ms', number>[] = []
    for (let round = 0; round < bench.rounds; round++) {
      const idle = await idleMs()
      const changes = await during(() => caller.run('rename', CHANGES))
      rounds.push({
        idle,
        runs: changes.runs,
        ms: changes.ms - idle * changes.seconds,
        p50Ms: changes.result.p50Ms,
      })
    }
    const each = (of: (round: (typeof rounds)[0]) => number) => rounds.map(of)
    return [
      metric('processor of all peers, idle without lists', 'ms/s', [without]),
      metric(
        'processor of all peers, idle with lists',
        'ms/s',
        each(({ idle }) => idle),
      ),
      metric('processor to open one list', 'ms', [opening.ms / LISTS]),
      metric(
        'runs for one change',
        'runs',
        each((round) => round.runs / CHANGES),
      ),
      metric(
        'processor for one change, above idle',
        'ms',
        each(({ ms }) => ms / CHANGES),
      ),
      metric(
        'from the call until all its lists have it, median',
        'ms',
        each(({ p50Ms }) => p50Ms),
      ),
    ]
  },
}
