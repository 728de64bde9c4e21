// The lines that one run adds to its trail (trail.ts), and their way into the log.

import { bytesOfLine, type TrailLine, withoutData } from '../../../checkpoint/records/trails.ts'
import { type Overflow, tooManyBytes, tooManyCalls } from './trail-errors.ts'
import { type LargeTrail, OWN_TRAIL_BYTES, type TrailRoom } from './trail-room.ts'

/** Lines are objects on the heap, and a snapshot encodes them all at once. A call has two lines. */
export const MAX_TRAIL_CALLS = 100_000
/** What a line takes in memory besides its title and its bytes. */
const LINE_BYTES = 128

/** The parts of a `TrailStore` that keep lines. */
export interface LineStore {
  /** The lines of earlier runs. */
  readonly lines: readonly TrailLine[]
  readonly room: TrailRoom
  /** False once the run has ended. */
  readonly isRunning: boolean
  /** Resolves when the lines are durable. Stores nothing once the run has ended. Throws or rejects if no write may leave. */
  save(lines: readonly TrailLine[]): Promise<void>
}

export class NewLines implements LargeTrail {
  readonly #store: LineStore
  #unsaved: TrailLine[] = []
  #saved = 0
  /** Resolves when the saved lines are durable. */
  #durable: Promise<void> | undefined
  /** In memory, with the lines of earlier runs. */
  #savedBytes = 0
  #unsavedBytes = 0
  #isUnrepeatable = false
  /** Set if a limit has ended the trail. `intact`: how many lines were saved by then, and so have their data. */
  #overflow: (Overflow & { readonly intact: number }) | undefined

  constructor(store: LineStore) {
    this.#store = store
    for (const line of store.lines) this.#savedBytes += LINE_BYTES + bytesOfLine(line)
  }

  /** How many lines the run has added. */
  get count(): number {
    return this.#saved + this.#unsaved.length
  }

  /** How many of the lines are stored, or on their way to the log. */
  get saved(): number {
    return this.#saved
  }

  get bytes(): number {
    return this.#savedBytes + this.#unsavedBytes
  }
  get unsavedBytes(): number {
    return this.#unsavedBytes
  }
  get isRunning(): boolean {
    return this.#store.isRunning
  }

  /** The trail has ended with the line `unrepeatable`, and takes no further lines. */
  get isUnrepeatable(): boolean {
    return this.#isUnrepeatable
  }

  /** The limit that keeps a rerun from following the first `count` lines, if any. */
  overflowUpTo(count: number): Overflow | undefined {
    return this.#overflow && count > this.#overflow.intact ? this.#overflow : undefined
  }

  /** Whether an unsaved line has an answer, or says that the run has had one that cannot be stored. */
  get hasUnsavedInputs(): boolean {
    return this.#unsaved.some(([kind]) => kind !== 'asked')
  }

  /** The lines that are not stored yet. None if the trail is unrepeatable, because those lines have lost their data. */
  get unsaved(): readonly TrailLine[] {
    return this.#isUnrepeatable ? [] : this.#unsaved
  }

  get hasUnsavedError(): boolean {
    return this.#unsaved.some((line) => line[0] === 'answered' && line[3])
  }

  append(line: TrailLine): void {
    if (this.#isUnrepeatable) return
    this.#unsavedBytes += LINE_BYTES + bytesOfLine(line)
    this.#unsaved.push(line)
    if (this.#store.lines.length + this.count > 2 * MAX_TRAIL_CALLS)
      this.#endWith(tooManyCalls(MAX_TRAIL_CALLS))
    else if (this.bytes > OWN_TRAIL_BYTES) this.#store.room.grew(this) // [trails-are-bounded]
  }

  giveWay(mostBytes: number): void {
    this.#endWith(tooManyBytes(mostBytes))
  }

  #endWith(overflow: Overflow): void {
    if (this.#isUnrepeatable) return
    this.#overflow = { ...overflow, intact: this.#saved }
    this.forbidRerun(overflow.why)
  }

  /** See `Trail.forbidRerun`. */
  forbidRerun(why: string): void {
    if (this.#isUnrepeatable) return
    this.#isUnrepeatable = true
    this.#unsaved = this.#unsaved.map(withoutData)
    this.#unsaved.push(['unrepeatable', why])
    this.#unsavedBytes = 0
  }

  /** Resolves when at least the first `count` lines are durable. Throws or rejects like `LineStore.save`. */
  saveUpTo(count: number): Promise<void> | undefined {
    if (count <= this.#saved) return this.#durable
    this.#durable = this.#store.save(this.#unsaved) // First, because the lines stay unsaved if `save` throws.
    this.#saved += this.#unsaved.length
    this.#savedBytes += this.#unsavedBytes
    this.#unsavedBytes = 0
    this.#unsaved = []
    return this.#durable
  }
}
