// An actor whose methods take simulated time, for tests of time limits and of planned stops.

import type { PeerId } from '../mesh/ids.ts'
import { Actor, type ActorOptions } from '../node/index.ts'
import type { ActorMesh, ActorMeshOptions } from './actor-mesh.ts'
import { meshOf } from './actor-stage.ts'

/** `begun`: the names of the jobs whose method has begun, each time. `aborted`: of those that got a signal. */
export async function meshWithJobs(peers: number, own: ActorOptions = {}, more: ActorMeshOptions = {}) {
  const begun: string[] = []
  const aborted: string[] = []
  const pause = (ms: number): Promise<void> =>
    new Promise((resolve) => void at.mesh.clock.set(ms, () => resolve()))

  class Jobs extends Actor<{ done: string[] }> {
    static readonly actorName = 'Ledger'
    static readonly options: ActorOptions = {
      ...own,
      methods: { done: { read: true }, slowly: { read: true }, ...own.methods },
    }
    override state = { done: [] as string[] }

    /** Ignores its abort signal. */
    async work(job: string, ms = 0): Promise<string> {
      begun.push(job)
      this.context.signal.addEventListener('abort', () => aborted.push(job))
      this.state.done.push(job)
      await pause(ms)
      return job
    }
    async untilAborted(): Promise<never> {
      const { signal } = this.context
      return new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)))
    }
    /** Calls another actor at the end of a long time. */
    async workThenCall(job: string, ms: number, other: string): Promise<void> {
      await this.work(job, ms)
      await this.context.actor(Jobs, other).work(job)
    }
    async post(to: string, job: string, ms: number, other: string): Promise<void> {
      await this.context.actor(Jobs, to).send.workThenCall(job, ms, other)
    }
    arm(job: string, ms: number, other: string): void {
      this.schedule.after(100, this.workThenCall, job, ms, other)
    }
    async slowly(ms: number): Promise<number> {
      begun.push('read')
      await pause(ms)
      return ms
    }
    done(): readonly string[] {
      return this.state.done
    }
  }

  const at: ActorMesh = await meshOf(peers, { types: [Jobs], ...more })
  const ref = (from: PeerId, name: string) => at.runtimes.get(from)!.ref(Jobs, name)
  const done = (from: PeerId, name: string) => at.call<string[]>(from, name, 'done')
  /** Creates the actor with that owner. */
  const place = async (name: string, owner: PeerId): Promise<void> => {
    await at.mesh.await(at.runtimes.get(owner)!.create(Jobs, name))
    await done(owner, name)
    if (at.owner(name) !== owner) await at.move(name, owner)
    await done(owner, name)
  }
  return { at, ref, done, place, begun, aborted }
}
