// Takes the stacks through their phases, each of which repeats one kind of request. They take turns in each phase.

import { setTimeout as sleep } from 'node:timers/promises'
import { drive, each } from '../harness/drive.ts'
import { memoryMiB, processorUs } from '../harness/processor.ts'
import type { Measured } from '../harness/statistics.ts'
import { inTurns, measureWaiting } from '../harness/turns.ts'
import type { Counts } from './counts.ts'
import { type HolderTimes, measureHolders } from './holder.ts'
import { grown, type Stack } from './stacks.ts'
import { Users } from './users.ts'

export const IN_FLIGHT = 32
/** In one turn, so that each web server makes one. */
const SCANS = 3

interface Kind {
  readonly title: string
  /** For its rate, as a share of PostgreSQL's. */
  readonly aim?: number
  request(users: Users, n: number): Promise<unknown>
}

export const REQUESTS = {
  'sign-up': { title: 'sign up with a unique address', aim: 0.7, request: (users, n) => users.signUp(n) },
  'read-few': { title: 'read one of 1,000', aim: 1.5, request: (users) => users.read(1000) },
  read: { title: 'read any', aim: 1, request: (users) => users.read() },
  change: { title: 'change any', aim: 1, request: (users) => users.visit() },
  names: { title: 'the 20 latest names', aim: 1, request: (users) => users.latest('names') },
  calls: { title: 'the 20 latest accounts, by twenty calls', request: (users) => users.latest('accounts') },
  page: { title: 'the 20 latest accounts, as one page', aim: 0.8, request: (users) => users.latest('page') },
  nested: {
    title: 'transfer between any, by a nested call',
    aim: 0.5,
    request: (users) => users.move('pay'),
  },
  transaction: {
    title: 'transfer between any, as a transaction',
    request: (users) => users.move('transfer'),
  },
  team: { title: 'transfer within a team, as a transaction', request: (users) => users.moveInTeam() },
  contended: { title: 'transfer among 20, as a transaction', request: (users) => users.move('transfer', 20) },
  all: { title: 'read all accounts, one request at a time', aim: 0.3, request: (users) => users.readAll() },
} as const satisfies Record<string, Kind>
export type RequestName = keyof typeof REQUESTS

export const kindOf = (name: RequestName): Kind => REQUESTS[name]

export interface StackPlan {
  /** Number of accounts. */
  readonly size: number
  /** Duration of a turn. Its warm-up and its single requests take a quarter of that each. */
  readonly seconds: number
}

/** The counts and the processor time are those of the stack's own processes, for one request that succeeds. */
export interface Turn extends Counts {
  readonly name: RequestName
  readonly perSecond: number
  readonly p99Ms: number
  /** The median of requests that are made one at a time. */
  readonly aloneMs: number
  readonly processorUs: number
  /** Only with several processes on a machine. */
  readonly holders: HolderTimes
  /** The percentage of one core that the other stacks have used meanwhile. */
  readonly waiting: number
  /** Of all its processes, at the end. */
  readonly memoryMiB: number
  /** The error code of each request that failed. */
  readonly failures: readonly string[]
  readonly wrong: number
}

/** Signs all accounts up, a share of them in each round, and then runs the phases. Yields each turn when it is over. */
export async function* runPhases<Name>(
  stacks: ReadonlyMap<Name, Stack>,
  { size, seconds, rounds }: StackPlan & { readonly rounds: number },
  names: readonly RequestName[],
): AsyncGenerator<readonly [Name, Turn]> {
  const all = Array.from(stacks, ([title, stack]) => ({ title, stack, users: new Users(stack.app, size) }))
  const signedUpBefore = (round: number): number => Math.floor((size * round) / rounds)
  for (const name of ['sign-up', ...names.filter((name) => name !== 'sign-up')] as const) {
    for (const [{ title, stack, users }, round] of inTurns(all, rounds)) {
      const others = all.flatMap((other) => (other.stack === stack ? [] : other.stack.processes()))
      const ids = { from: signedUpBefore(round), to: signedUpBefore(round + 1) }
      yield [title, await takeTurn({ stack, users, others, name, seconds, ids })]
    }
    if (name === 'sign-up') await sleep(seconds * 1000) // The next phase must not pay for its upkeep.
  }
}

interface TurnPlan {
  readonly stack: Stack
  readonly users: Users
  /** The processes of the stacks that wait. */
  readonly others: readonly { readonly pid: number }[]
  readonly name: RequestName
  readonly seconds: number
  /** The accounts that a turn of `sign-up` creates. */
  readonly ids: { readonly from: number; readonly to: number }
}

async function takeTurn({ stack, users, others, name, seconds, ids }: TurnPlan): Promise<Turn> {
  const wrongBefore = users.wrong
  const failures: string[] = []
  let made = 0
  let done = 0
  const request = (n: number) => {
    made++
    return kindOf(name)
      .request(users, n)
      .then(
        () => done++,
        (error: Error) => failures.push(error.message),
      )
  }
  const during = (share: number, inFlight: number) =>
    drive(request, { inFlight, forMs: share * seconds * 1000, bytes: 0 })
  const costOf = async (work: () => Promise<Measured>) => {
    made = 0
    done = 0
    const before = await stack.counts()
    const beforeUs = processorUs(stack.processes())
    const holdersSince = measureHolders(stack.machines ?? [])
    const waitingSince = measureWaiting(others)
    const { perSecond, p50Ms, p99Ms } = await work()
    const waiting = waitingSince()
    const holders = holdersSince()
    const afterUs = processorUs(stack.processes())
    const after = await stack.counts()
    const per = (what: keyof Counts) => grown(before, after, what) / done
    return {
      perSecond: (perSecond * done) / made,
      p50Ms,
      p99Ms,
      holders,
      waiting,
      processorUs: (afterUs - beforeUs) / done,
      messages: per('messages'),
      signed: per('signed'),
      verified: per('verified'),
      rocksTrips: per('rocksTrips'),
      bytesRead: per('bytesRead'),
    }
  }
  const measure = async () => {
    if (name === 'sign-up') {
      const cost = await costOf(() => each(ids.to - ids.from, IN_FLIGHT, (n) => request(ids.from + n)))
      return { ...cost, aloneMs: Number.NaN }
    }
    if (name === 'all') {
      const cost = await costOf(() => each(SCANS, 1, request))
      return { ...cost, aloneMs: cost.p50Ms }
    }
    await during(1 / 4, IN_FLIGHT) // The stack of the turn before finishes its upkeep meanwhile.
    const cost = await costOf(() => during(1, IN_FLIGHT))
    return { ...cost, aloneMs: (await during(1 / 4, 1)).p50Ms }
  }
  const result = await measure()
  return {
    ...result,
    name,
    failures,
    wrong: users.wrong - wrongBefore,
    memoryMiB: memoryMiB(stack.processes()),
  }
}
