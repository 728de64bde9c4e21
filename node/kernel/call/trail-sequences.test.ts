// `Trail` alone, under random methods with parallel branches, and random timings of their records and answers. Each method then runs
// again from each number of records that a crash could have left.

import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { decode, encode } from '../../../checkpoint/records/codec.ts'
import { Reference } from '../../../checkpoint/records/reference.ts'
import type { TrailLine } from '../../../checkpoint/records/trails.ts'
import type { ActorKey } from '../../../mesh/ids.ts'
import { Trail, type TrailAnswer, type TrailPlace, type TrailRequest, type TrailStore } from './trail.ts'
import { TrailRoom } from './trail-room.ts'

const step = fc.record({
  kind: fc.constantFrom('read' as const, 'write' as const),
  actor: fc.constantFrom('a', 'b', 'c'),
  /** The microtasks that pass before the request, as in helper functions of different depths. */
  depth: fc.nat(12),
  /** If false, the branch goes on at once, and the method awaits the request at its end. */
  isAwaited: fc.boolean(),
  fails: fc.nat(5).map((n) => n === 5),
})
const method = fc.array(fc.array(step, { minLength: 1, maxLength: 4 }), { minLength: 1, maxLength: 4 })
/** The milliseconds of the records and answers, used in a circle. 0 takes only microtasks, and 1500 is a slow read. */
const timing = fc.array(fc.constantFrom(0, 1, 1, 1, 2, 5, 1500), { minLength: 1, maxLength: 12 })

type Method = typeof method extends fc.Arbitrary<infer Value> ? Value : never

const settled = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))

/** One run of a method, on a clock of its own. All events of one millisecond happen together, like the frames of one packet. */
class Run implements TrailStore {
  readonly title = 'Desk/a.work'
  readonly room = new TrailRoom(0)
  readonly isRunning = true
  readonly makeRef: TrailStore['makeRef'] = (referent) => new Reference(referent)
  readonly owner = { fail: (error: Error): void => void this.faults.push(error.message) }
  readonly lines: readonly TrailLine[]
  readonly records: (readonly TrailLine[])[] = []
  /** The answers, in the order in which the method has got them. */
  readonly heard: string[] = []
  readonly faults: string[] = []
  /** The places of the requests, in the order in which they have left. */
  readonly left: number[] = []
  readonly #timers = new Set<{ readonly at: number; readonly callback: () => void }>()
  readonly #name: string
  readonly #timing: readonly number[]
  #now = 0
  #delays = 0

  readonly clock: TrailStore['clock'] = {
    now: () => this.#now,
    wall: () => this.#now,
    setTimer: (ms, callback) => {
      const timer = { at: this.#now + ms, callback }
      this.#timers.add(timer)
      return { cancel: () => this.#timers.delete(timer) }
    },
  }

  constructor(name: string, lines: readonly TrailLine[], delays: readonly number[]) {
    this.#name = name
    this.lines = lines
    this.#timing = delays
  }

  timeFrom = (): number => 30_000
  identify = (): undefined => undefined
  warn = (text: string): void => void this.faults.push(text)

  async save(lines: readonly TrailLine[]): Promise<void> {
    const index = this.records.push([]) - 1
    await this.#delay(1)
    this.records[index] = [...lines]
  }

  async complete(branches: Method): Promise<void> {
    const trail = new Trail(this)
    const open: Promise<void>[] = []
    let nextItem = 0
    const ask = async ({ kind, actor, fails }: Method[0][0], branch: number): Promise<void> => {
      // The branches share a counter, like a pool of workers. So the requests differ if the branches interleave in another way.
      const item = nextItem++
      const request = {
        title: `${actor}.${kind}`,
        actor: actor as ActorKey,
        kind,
        args: encode([branch, item]),
      }
      const answer = await trail.ask(request, (place) => this.#perform(request, place, fails))
      this.heard.push(
        `${item}: ${'result' in answer ? decode(answer.result) : (answer.error as Error).message}`,
      )
    }
    const runBranch = async (steps: Method[0], branch: number): Promise<void> => {
      for (const each of steps) {
        for (let n = 0; n < each.depth; n++) await null
        if (each.isAwaited) await ask(each, branch)
        else open.push(ask(each, branch))
      }
    }
    await this.#until(Promise.all(branches.map(runBranch)).then(() => Promise.all(open)))
    trail.end(false)
    if (trail.mismatch) this.faults.push(trail.mismatch.message)
  }

  async #perform(request: TrailRequest, { place }: TrailPlace, fails: boolean): Promise<TrailAnswer> {
    this.left.push(place)
    const isWrite = request.kind === 'write'
    if (isWrite) this.#checkStored(request, place)
    await this.#delay(0)
    const text = `answer ${place} of ${this.#name}`
    return fails ? { error: new Error(text), hasEffect: false } : { result: encode(text), hasEffect: isWrite }
  }

  /** [trail-before-write] */
  #checkStored({ actor }: TrailRequest, place: number): void {
    const stored = [...this.lines, ...this.records.flat()]
    const asked = stored.filter((line) => line[0] === 'asked')
    if (asked.length <= place) this.faults.push(`the write at ${place} has left before it was stored`)
    for (const [earlier, [, title]] of asked.slice(0, place).entries())
      if (title === `${actor}.read` && !stored.some((line) => line[0] === 'answered' && line[1] === earlier))
        this.faults.push(
          `the write at ${place} has left before the answer of the read at ${earlier} was stored`,
        )
  }

  async #delay(leastMs: number): Promise<void> {
    const ms = Math.max(leastMs, this.#timing[this.#delays++ % this.#timing.length]!)
    if (ms > 0) await new Promise<void>((resolve) => this.clock.setTimer(ms, resolve))
  }

  async #until(work: Promise<unknown>): Promise<void> {
    let isDone = false
    void work.then(() => (isDone = true))
    for (await settled(); !isDone; await settled()) {
      if (this.#timers.size === 0) return void this.faults.push('the method hangs')
      this.#now = Math.min(...[...this.#timers].map(({ at }) => at))
      for (const timer of [...this.#timers])
        if (timer.at === this.#now && this.#timers.delete(timer)) timer.callback()
    }
  }
}

function expectSound({ faults, left }: Run): void {
  expect(faults).toEqual([])
  expect(left).toEqual(left.toSorted((a, b) => a - b))
}

test('[waits-only-for-earlier], [one-answer-at-a-time]: a random method ends, and each rerun hears what its first run has heard', async () => {
  const property = fc.property(method, timing, timing, async (branches, firstTiming, laterTiming) => {
    const first = new Run('the first run', [], firstTiming)
    await first.complete(branches)
    expectSound(first)
    for (let count = 1; count <= first.records.length; count++) {
      const lines = first.records.slice(0, count).flat()
      const answers = lines.filter(([kind]) => kind === 'answered').length
      const rerun = new Run('the rerun', lines, laterTiming)
      await rerun.complete(branches)
      expectSound(rerun)
      expect(rerun.heard.slice(0, answers)).toEqual(first.heard.slice(0, answers))
      expect(rerun.left.length).toBe(branches.flat().length - answers)
    }
  })
  await fc.assert(property, { seed: 1, numRuns: 2000 })
})
