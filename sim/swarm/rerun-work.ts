// Methods whose reruns read something else than their first runs, often the effect of their own first calls. Each books two
// items at another actor, which answers with the entry that it has made.
//
// - No call gets the answer of another one [rerun-finds-first-call].
// - No item is booked twice, and an answered job has booked both [ambiguous-rerun-fails].
// - A job that makes the same calls in each run, or gives them keys, is never ambiguous.

import { actorKey } from '../../mesh/ids.ts'
import { Actor } from '../../node/api/actor.ts'
import { ActorError, CodedError } from '../../node/api/errors.ts'
import { sleep } from '../../node/ports/timing.ts'
import type { Runtime } from '../../node/runtime.ts'
import type { SimMesh, SimPeer } from '../../testnet/in-process/mesh.ts'
import { lastCall } from './last-calls.ts'
import type { Named } from './looking-back.ts'
import type { Profile } from './profile.ts'

export const BOOKKEEPER_TYPE = 'Bookkeeper'
/** The longest pause after a call, in which faults can find the method half done. */
const PAUSE_MS = 1000
/** Several, so that most hosts have one that is at work. */
const CLERKS = ['ann', 'bea', 'cyd']

/** What a job does with what it has read. */
const HABITS = [
  'ignores it',
  'skips items',
  'passes it on',
  'passes it with a key',
  'changes the method',
] as const
type Habit = (typeof HABITS)[number]

type Entry = readonly [item: string, detail: number]

const itemsOf = (job: number): string[] => [`${job}a`, `${job}b`]

export class RerunWork {
  readonly wrong: string[] = []
  readonly actors: readonly Named[] = [...CLERKS, 'books'].map((name) => ({
    type: BOOKKEEPER_TYPE,
    name,
    key: actorKey(BOOKKEEPER_TYPE, name),
  }))
  readonly #profile: Profile
  readonly #random: () => number
  readonly #answered: number[] = []
  #jobs = 0
  running = true

  constructor(profile: Profile, random: () => number) {
    this.#profile = profile
    this.#random = random
  }

  /** The classes for a new process. */
  classes({ clock }: SimPeer) {
    const { wrong } = this
    const pause = (): Promise<void> => sleep(clock, this.#random() * PAUSE_MS)
    class Bookkeeper extends Actor<{ items: string[] }> {
      // After a throw, the calls of a retry would be new ones.
      static readonly options = { methods: { all: { read: true } }, retry: { attempts: 1 } }
      override state = { items: [] as string[] }

      /** Unlike a call, an alarm also runs again if its caller is lost. */
      plan(job: number, habit: Habit): void {
        this.schedule.after(0, this.work, job, habit)
      }
      async work(job: number, habit: Habit): Promise<void> {
        const books = this.context.actor(Bookkeeper, 'books')
        const booked = await books.all()
        for (const item of itemsOf(job)) {
          if (habit === 'skips items' && booked.includes(item)) continue
          const hasKey = habit === 'passes it with a key'
          const method = habit === 'changes the method' && booked.includes(item) ? 'amend' : 'book'
          const detail = habit === 'passes it on' || hasKey ? booked.length : 30
          const call = books.with(hasKey ? { idempotencyKey: item } : {})[method](item, detail)
          const entry = await call.catch((error: CodedError) => {
            const isSteady = habit === 'ignores it' || hasKey
            if (error.code === 'KEY_REUSED' || (isSteady && error.code === 'AMBIGUOUS_RERUN'))
              wrong.push(`[rerun-finds-first-call]: job ${job}, which ${habit}: ${error}`)
            throw error
          })
          if (entry[0] !== item || (entry[1] !== detail && !hasKey))
            wrong.push(`[rerun-finds-first-call]: ${method}(${item}, ${detail}) got the answer for ${entry}`)
          await pause()
        }
      }
      book(item: string, detail: number): Entry {
        this.state.items.push(item)
        return [item, detail]
      }
      amend(item: string, detail: number): Entry {
        return this.book(item, detail)
      }
      all(): string[] {
        return this.state.items
      }
    }
    return [Bookkeeper]
  }

  start(mesh: SimMesh, peer: SimPeer, runtime: Runtime): void {
    const isAlive = (): boolean => mesh.peers.get(peer.id) === peer
    const later = (): void =>
      void mesh.clock.set(this.#profile.paceMs * 2 * this.#random(), async () => {
        if (!isAlive() || !this.running) return
        await this.#call(runtime, isAlive)
        later()
      })
    later()
  }

  /** Compares the answers with the last state. */
  async finish(mesh: SimMesh, peer: SimPeer, runtime: Runtime, ms: number): Promise<void> {
    const promised = this.#answered.flatMap(itemsOf)
    const read = () => runtime.call(BOOKKEEPER_TYPE, 'books', 'all', [], { timeoutMs: ms })
    const items = (await mesh.await(lastCall(mesh, peer, read), 2 * ms)) as string[]
    for (const item of items.filter((each, at) => items.indexOf(each) < at))
      this.wrong.push(`[ambiguous-rerun-fails]: ${item} was booked twice`)
    for (const item of promised.filter((each) => !items.includes(each)))
      this.wrong.push(`[ambiguous-rerun-fails]: the job was answered, but ${item} was never booked`)
  }

  async #call(runtime: Runtime, isAlive: () => boolean): Promise<void> {
    const [job, habit] = [this.#jobs++, HABITS[Math.floor(this.#random() * HABITS.length)]!]
    const options = { timeoutMs: this.#profile.callTimeoutMs }
    const method = this.#random() < 0.5 ? 'work' : 'plan'
    try {
      await runtime.call(BOOKKEEPER_TYPE, CLERKS[job % CLERKS.length]!, method, [job, habit], options)
      if (isAlive() && method === 'work') this.#answered.push(job)
    } catch (error) {
      const cause = error instanceof ActorError ? error.cause : error
      if (!(cause instanceof CodedError) && isAlive()) this.wrong.push(`job ${job}: ${error}`)
    }
  }
}
