// Counts the round trips that a request waits for, one after the other. The links between the peers are so slow that
// little else takes time, so the duration of a request shows their number. The links to the web servers stay fast.

import { setTimeout as sleep } from 'node:timers/promises'
import type { Tools } from '../harness/case.ts'
import { each } from '../harness/drive.ts'
import { type Spread, spread } from '../harness/statistics.ts'
import { farPort } from '../mesh/far-port.ts'
import { FIRST_BALANCE, type MeshApp, PAGE } from './app.ts'
import { grown, type MeshStack } from './stacks.ts'

export const TRIP_MS = 40
/** Enough for each of ten hosts to run some. */
const ACCOUNTS = 300
/** Ten new processes on one machine are slow, and many sign-ups at once would time out. */
const IN_FLIGHT = 4
const TEAMS = 10
const WARM_UPS = 50

export interface Trips {
  readonly title: string
  /** Over requests that go to each server in turn. */
  readonly trips: Spread
  /** For one request, less those that the mesh sends at rest in the same time. */
  readonly messages: number
}

interface Operation {
  /** Not timed, but its messages count. */
  readonly first?: (n: number) => Promise<unknown>
  readonly timed: (n: number) => Promise<unknown>
}

/** Each operation is repeated for half of `seconds`, but at least once at each server. */
export async function countTrips(
  bench: Tools,
  start: (via: (port: number) => Promise<number>) => Promise<MeshStack>,
  seconds: number,
): Promise<readonly Trips[]> {
  let tripMs = 0
  const stack = await start((port) => farPort(bench, port, () => tripMs))
  const hosts = stack.servers.length
  await each(ACCOUNTS, IN_FLIGHT, (id) => stack.app.signUp(id, id % TEAMS, id))
  const operations = Object.entries(await operationsOn(stack))
  for (const [, { first, timed }] of operations)
    await each(WARM_UPS, 1, async (n) => [await first?.(n), await timed(n)])
  tripMs = TRIP_MS

  const messagesOf = async (work: () => Promise<unknown>) => {
    const [before, since] = [await stack.counts(), performance.now()]
    await work()
    return { sent: grown(before, await stack.counts(), 'messages'), ms: performance.now() - since }
  }
  await sleep(seconds * 1000)
  const rest = await messagesOf(() => sleep(seconds * 1000))
  const rows: Trips[] = []
  for (const [title, { first, timed }] of operations) {
    const trips: number[] = []
    const { sent, ms } = await messagesOf(async () => {
      const until = performance.now() + seconds * 500
      for (let n = 0; n % hosts !== 0 || performance.now() < until; n++) {
        await first?.(n)
        const since = performance.now()
        await timed(n)
        trips.push((performance.now() - since) / TRIP_MS)
      }
      await sleep(seconds * 125) // for the messages that follow an answer
    })
    rows.push({ title, trips: spread(trips), messages: (sent - (rest.sent * ms) / rest.ms) / trips.length })
  }
  return rows
}

/** The n-th request of each goes to the n-th server, round and round. */
async function operationsOn({ servers }: MeshStack): Promise<Record<string, Operation>> {
  const ownOf = new Map<number, number>()
  for (let id = 0; id < ACCOUNTS && ownOf.size < servers.length; id++)
    ownOf.set(await servers[0]!.hostOf(id), id)
  if (!servers.every((_, n) => ownOf.has(n))) throw new Error('a server runs no account')
  const at = (n: number): MeshApp => servers[n % servers.length]!
  const own = (n: number): number => ownOf.get(n % servers.length)!
  let fresh = ACCOUNTS

  const read = (offset: number) => async (n: number) => {
    const { id, balance } = await at(n).read(own(n + offset))
    if (id !== own(n + offset) || balance < FIRST_BALANCE) throw new Error('a read has a wrong answer')
  }
  /** The account that the next server runs comes first once it has had a visit. */
  const latest = (how: 'names' | 'page', isChanged: boolean): Operation => ({
    ...(isChanged && { first: (n: number) => at(n + 1).visit(own(n + 1), fresh++) }),
    async timed(n) {
      const rows = await at(n)[how](own(n + 1) % TEAMS)
      const [newest] = rows.map((row) => (typeof row === 'number' ? row : row.id))
      if (rows.length !== PAGE || (isChanged && newest !== own(n + 1)))
        throw new Error('a page has wrong rows')
    },
  })
  return {
    'a read, at its host': { timed: read(0) },
    'a read, from another host': { timed: read(1) },
    'a plain write, at its host': { timed: (n) => at(n).credit(own(n)) },
    'a plain write, from another host': { timed: (n) => at(n).credit(own(n + 1)) },
    'a write with a unique claim, at its host': { timed: (n) => at(n).claim(own(n), fresh++) },
    'a write with a unique claim, from another host': { timed: (n) => at(n).claim(own(n + 1), fresh++) },
    'a query, at rest': latest('names', false),
    'a query after a change at another host': latest('names', true),
    'a page with states, at rest': latest('page', false),
    'a page with states after such a change': latest('page', true),
  }
}
