// Tells the store which of its logs are cold segments, so that it moves each into a file of its own (ADR 0004).
//
// - [moving-keeps-up] Moving is background work, until segments queue up for it. Then it does not rest, because the
//   store's upkeep is cheap only while few logs are in the corestore.

import { type LogStore, MOVE_STEP_BYTES } from '../../checkpoint/store/port.ts'
import type { LogKey } from '../../mesh/ids.ts'
import { coldLength } from '../../mesh/registry/cold-segments.ts'
import type { Clock } from '../ports/ports.ts'
import { Debounce, Signal } from '../ports/timing.ts'
import type { MeshHandle } from './mesh-handle.ts'

/** Each takes its size in free space for a moment. The hosts of a usual mesh end their journals at about the same time. */
const AT_ONCE = 3
/** Many changes of the registry share one look at its journals. */
const LOOK_MS = 50
/** The pause after the store has met damage… */
const RETRY_MS = 60_000
/** …or had no room. That comes with the ballast, and only a log in a file gives all its space back. */
const NO_ROOM_MS = 2000

type SegmentMoverMesh = Pick<MeshHandle, 'registry' | 'admitted' | 'background'>

export class SegmentMover {
  readonly #store: Pick<LogStore, 'moveToFile'>
  readonly #mesh: SegmentMoverMesh
  readonly #look: Debounce
  readonly #retry: Debounce
  readonly #hurry: Signal
  /** The cold segments that are in files, or will be. */
  readonly #known = new Set<LogKey>()
  readonly #waiting = new Set<LogKey>()
  readonly #postponed: LogKey[] = []
  #running = 0
  #stopped = false

  constructor(store: Pick<LogStore, 'moveToFile'>, clock: Clock, mesh: SegmentMoverMesh) {
    this.#store = store
    this.#mesh = mesh
    this.#hurry = new Signal(clock)
    this.#look = new Debounce(clock, LOOK_MS, () => this.#findWork())
    this.#retry = new Debounce(clock, RETRY_MS, () => {
      for (const log of this.#postponed.splice(0)) this.#known.delete(log)
      this.#findWork()
    })
  }

  registryChanged(): void {
    if (!this.#stopped) this.#look.ask()
  }

  stop(): void {
    this.#stopped = true
    this.#look.stop()
    this.#retry.stop()
  }

  #findWork(): void {
    const { registry, admitted } = this.#mesh
    if (registry === undefined || !admitted) return
    for (const log of this.#known) if (coldLength(registry, log) === undefined) this.#known.delete(log)
    for (const { key, coldSegment } of registry.journals.values()) {
      if (coldSegment === undefined || this.#known.has(key)) continue
      this.#known.add(key)
      this.#waiting.add(key)
    }
    while (this.#running < AT_ONCE && this.#waiting.size > 0) void this.#work()
    if (this.#waiting.size > 0) this.#hurry.raise()
  }

  async #work(): Promise<void> {
    this.#running++
    for (const log of this.#waiting) {
      this.#waiting.delete(log)
      await this.#move(log)
    }
    this.#running--
  }

  async #move(log: LogKey): Promise<void> {
    for (;;) {
      const end = coldLength(this.#mesh.registry, log)
      if (end === undefined || this.#stopped) return
      // The store itself reports damage, and the next operation of the protocol finds a failed disk.
      const outcome = await this.#store.moveToFile(log, end).catch(() => 'failed')
      if (outcome === 'done' || this.#stopped) return
      if (outcome === 'no room') this.#retry.ask(NO_ROOM_MS)
      if (outcome !== 'more') break
      if (this.#waiting.size > 0) continue // [moving-keeps-up]
      const turn = this.#mesh.background.spend('compaction', 0, MOVE_STEP_BYTES)
      if (turn) await this.#hurry.unless(turn)
    }
    this.#postponed.push(log)
    this.#retry.ask()
  }
}
