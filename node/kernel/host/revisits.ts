// Starts, once, each actor that a former owner has left asleep with entries in a section (`hasWaitingWork`). Only the section's
// module can tell whether they still hold: newer code may end the wait of a workflow, and the peer of a connection may have died
// with that owner. Progress is not stored: the next owner finds the remaining actors in the same way.

import { NEVER } from '../../../checkpoint/records/records.ts'
import { type ActorKey, parseActorKey } from '../../../mesh/ids.ts'
import { sleep, within } from '../../ports/timing.ts'
import type { DueActor } from '../storage/inventory/cold-segment-inventory.ts'
import type { HostParts, Resident } from './residents.ts'

/** Twenty starts a second go unnoticed beside calls, and reach 70,000 actors in an hour. */
const PAUSE_MS = 50
/** How long the next visit waits for an actor that is slow to start. */
const PATIENCE_MS = 1000
const RETRY_MS = 5000
const PAGE = 64

/** Pages through the actors of a segment in the order of their due times. Returns nothing once the segment is gone. */
export type ReadDue = (after: DueActor, limit: number) => Promise<readonly DueActor[]>

/** Starts one actor, or reads one page of a segment's actors. A visit that rejects is queued again after `RETRY_MS`. */
type RevisitTask = () => Promise<void>

const needsRevisit = ({ newest, shard }: Pick<Resident, 'newest' | 'shard'>): boolean =>
  newest?.hasWaitingWork === true && newest.segment.epoch < shard.epoch

export class Revisits {
  readonly #init: HostParts
  /** The queue of visits. The first one is running. */
  readonly #visits = new Set<RevisitTask>()
  #isRunning = false
  #stopped = false

  constructor(init: HostParts) {
    this.#init = init
  }

  get isBusy(): boolean {
    return this.#isRunning
  }

  /** For an actor that is copied or converted, whose new record would no longer show that it came from a former owner. */
  addActor(name: Pick<Resident, 'key' | 'newest' | 'shard'>): void {
    if (needsRevisit(name)) this.#add(() => this.#start(name.key, () => true))
  }

  /** For a segment of a former owner, which lists its actors with `hasWaitingWork` under the time `NEVER`. */
  addSegment(read: ReadDue, after: DueActor = [NEVER, parseActorKey('')]): void {
    this.#add(async () => {
      const lines = await read(after, PAGE)
      for (const [, key] of lines) this.#add(() => this.#start(key, needsRevisit))
      if (lines.length > 0) this.addSegment(read, lines.at(-1))
    })
  }

  /** Works through the queue, unless the mesh is paused. */
  resume(): void {
    if (!this.#isRunning) void this.#run()
  }

  stop(): void {
    this.#stopped = true
    this.#visits.clear()
  }

  #add(visit: RevisitTask): void {
    if (this.#stopped) return
    this.#visits.add(visit)
    this.resume()
  }

  async #run(): Promise<void> {
    if (this.#init.mesh.registry?.isPaused) return
    this.#isRunning = true
    for (const visit of this.#visits) {
      await visit().catch(() => this.#init.clock.setTimer(RETRY_MS, () => this.#add(visit))) // no replica answers
      this.#visits.delete(visit)
    }
    this.#isRunning = false
  }

  async #start(key: ActorKey, isWanted: (resident: Resident) => boolean): Promise<void> {
    const { residents, clock } = this.#init
    if (residents.shardOf(key) === undefined) return
    await residents.with(key, async (resident) => {
      if (resident.shard.status.kind !== 'running' || this.#stopped || !isWanted(resident)) return
      if (resident.activation?.hasServed) return
      await within(clock, residents.wake(resident), PATIENCE_MS, undefined)
      await sleep(clock, PAUSE_MS)
    })
  }
}
