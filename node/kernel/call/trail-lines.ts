// The lines that one run adds to its trail (trail.ts), and their way into the log.

import { type TrailLine, withoutData } from '../../../checkpoint/records/trails.ts'

/** A trail is held in memory and in snapshots. A run that is told more than this cannot run again. */
const MAX_TRAIL_BYTES = 16 * 1024 * 1024
/** What a line takes in memory besides its title and its bytes. */
const LINE_BYTES = 128

/** The parts of a `TrailStore` that keep lines. */
export interface LineStore {
  /** The lines of earlier runs. */
  readonly lines: readonly TrailLine[]
  /** Resolves when the lines are durable. Stores nothing once the run has ended. Throws or rejects if no write may leave. */
  save(lines: readonly TrailLine[]): Promise<void>
}

export class NewLines {
  readonly #store: LineStore
  #unsaved: TrailLine[] = []
  #saved = 0
  /** Resolves when the saved lines are durable. */
  #durable: Promise<void> | undefined
  /** The size of the whole trail in memory, with the lines of earlier runs. */
  #bytes = 0
  #isUnrepeatable = false

  constructor(store: LineStore) {
    this.#store = store
    for (const line of store.lines) this.#bytes += LINE_BYTES + bytesOf(line)
  }

  /** How many lines the run has added. */
  get count(): number {
    return this.#saved + this.#unsaved.length
  }

  /** How many of the lines are stored, or on their way to the log. */
  get saved(): number {
    return this.#saved
  }

  /** The trail has ended with the line `unrepeatable`, and takes no further lines. */
  get isUnrepeatable(): boolean {
    return this.#isUnrepeatable
  }

  /** Whether an unsaved line has an answer, or says that the run has had one that cannot be stored. */
  get hasUnsavedInputs(): boolean {
    return this.#unsaved.some(([kind]) => kind !== 'asked')
  }

  get hasUnsavedError(): boolean {
    return this.#unsaved.some((line) => line[0] === 'answered' && line[3])
  }

  append(line: TrailLine): void {
    if (this.#isUnrepeatable) return
    this.#bytes += LINE_BYTES + bytesOf(line)
    this.#unsaved.push(line)
    if (this.#bytes > MAX_TRAIL_BYTES)
      this.forbidRerun(
        `its calls and their results have more than ${MAX_TRAIL_BYTES / 2 ** 20} MiB, which are not stored`,
      )
  }

  /** See `Trail.forbidRerun`. */
  forbidRerun(why: string): void {
    if (this.#isUnrepeatable) return
    this.#isUnrepeatable = true
    this.#unsaved = this.#unsaved.map(withoutData)
    this.#unsaved.push(['unrepeatable', why])
  }

  /** Resolves when at least the first `count` lines are durable. Throws or rejects like `LineStore.save`. */
  saveUpTo(count: number): Promise<void> | undefined {
    if (count <= this.#saved) return this.#durable
    this.#durable = this.#store.save(this.#unsaved) // First, because the lines stay unsaved if `save` throws.
    this.#saved += this.#unsaved.length
    this.#unsaved = []
    return this.#durable
  }
}

/** About what the line takes in a record. */
export const bytesOf = (line: TrailLine): number =>
  (line[2]?.length ?? 0) + (line[0] === 'asked' ? line[1].length : 0)
