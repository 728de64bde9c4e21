// Numbers an actor's own calls. A number is open while its call may be repeated. The lowest open number is the low-water mark,
// below which a target may forget the results of this actor's calls.

import type { CallLowWaterMarks } from '../../../checkpoint/records/call-table.ts'
import type { TaskQueue } from '../../../checkpoint/records/task-queue.ts'
import type { ActorKey } from '../../../mesh/ids.ts'
import { invariant } from '../../../mesh/invariant.ts'
import type { OldRelease } from '../../../mesh/registry/old-work.ts'
import type { RegistryState } from '../../../mesh/registry/types.ts'
import { Ascending, type AscendingNode } from '../call/call-numbers.ts'
import type { TaskQueueServices } from './services.ts'

/** More sends and alarms than one owner has time for. An overflow would only reach into the next epoch's numbers. */
const NUMBERS_PER_EPOCH = 2 ** 25
/** More changes of owner than an actor will see, but few enough that 64 rescues of the registry fit into a safe integer. */
const EPOCHS_PER_GENERATION = 2 ** 22

/** An owner's numbers all lie above this [task-numbers-increase]. */
export const numbersFrom = (generation: number, epoch: number): number =>
  (generation * EPOCHS_PER_GENERATION + epoch) * NUMBERS_PER_EPOCH

/** A generation begins with each rescue of the registry, which reuses epochs, and with the upgrade from 0.4 or 0.5. */
export const generationOfTasks = ({ lostOrdinals, oldWork }: RegistryState): number =>
  lostOrdinals.length + (oldWork === undefined ? 0 : 1)

/** The release before 0.6 that has given the task number `n`. Undefined if a later one has, and for 0, which is no number. */
export function oldReleaseOf(registry: RegistryState | undefined, n: number): OldRelease | undefined {
  const old = registry?.oldWork
  return old && n > 0 && n < numbersFrom(old.generation + 1, 0) ? old.release : undefined
}

type NumberServices = Pick<TaskQueueServices, 'generation' | 'oldReleaseOf'>

interface OpenSend {
  readonly target: ActorKey
  /** The open numbers of the sends to `target`. */
  readonly own: Ascending
  readonly amongAll: AscendingNode
  readonly amongOwn: AscendingNode
  /** The number of the run whose open write the send finishes. */
  readonly run: number | undefined
}

export class OpenNumbers {
  readonly #taskQueue: TaskQueue
  readonly #services: NumberServices
  readonly #epoch: number
  #next = 0
  /**
   * The numbers of the open sends, in the order of their opening, which is ascending. An alarm's dead letter may come out of
   * order, but `#runs` still has its number, so `lowest` stays right.
   */
  readonly #all = new Ascending()
  readonly #byTarget = new Map<ActorKey, Ascending>()
  readonly #sends = new Map<number, OpenSend>()
  #runs: Set<number> | undefined
  /** By the number of a run, how many sends finish its writes. They keep that number open [open-write-is-stored]. */
  #finishing: Map<number, number> | undefined

  /** `epoch` is that of the owner [task-numbers-increase]. */
  constructor(taskQueue: TaskQueue, services: NumberServices, epoch: number) {
    this.#taskQueue = taskQueue
    this.#services = services
    this.#epoch = epoch
    for (const { n, target, nested } of [...taskQueue.sends()].sort((a, b) => a.n - b.n))
      this.openSend(n, target, nested?.n)
    for (const { n } of taskQueue.alarms()) this.openRun(n)
    for (const { n } of taskQueue.calls()) this.openRun(n)
    for (const n of taskQueue.sections.openNumbers) this.openRun(n)
  }

  /** Returns a new number, higher than all before [task-numbers-increase]. Some numbers are never used. */
  take(): number {
    const floor = numbersFrom(this.#services.generation(), this.#epoch)
    this.#next = Math.max(this.#next, this.#taskQueue.last, floor) + 1
    return this.#next
  }

  /** If `n` is open already, as when a send becomes a dead letter, it keeps its place in `#all` and changes its target. */
  openSend(n: number, target: ActorKey, run?: number): void {
    const known = this.#sends.get(n)
    if (run !== undefined) this.#countFinishing(run, 1)
    if (known !== undefined) this.#leaveTarget(known)
    const own = this.#byTarget.get(target) ?? new Ascending()
    this.#byTarget.set(target, own)
    this.#sends.set(n, {
      target,
      own,
      amongAll: known?.amongAll ?? this.#all.add(n),
      amongOwn: own.add(n),
      run: known?.run ?? run,
    })
  }

  /** Opens the number of an alarm's run, of a stored call, or of a module's work. Ignores 0, which means "no number yet". */
  openRun(n: number): void {
    if (n === 0) return
    this.#runs ??= new Set()
    this.#runs.add(n)
  }

  close(n: number): void {
    this.#runs?.delete(n)
    const send = this.#sends.get(n)
    if (send === undefined) return
    this.#sends.delete(n)
    this.#all.remove(send.amongAll)
    this.#leaveTarget(send)
    if (send.run !== undefined) this.#countFinishing(send.run, -1)
    invariant(this.#sends.size > 0 || this.#all.lowest === undefined, 'a closed number is in no list')
  }

  #countFinishing(run: number, change: 1 | -1): void {
    this.#finishing ??= new Map()
    const count = (this.#finishing.get(run) ?? 0) + change
    if (count === 0) this.#finishing.delete(run)
    else this.#finishing.set(run, count)
  }

  /** The numbers under which nested writes may be repeated. */
  get #ofNested(): Iterable<number> {
    const runs = this.#runs ?? []
    return this.#finishing?.size ? [...runs, ...this.#finishing.keys()] : runs
  }

  #leaveTarget({ target, own, amongOwn }: OpenSend): void {
    invariant(own === this.#byTarget.get(target), 'a target is listed while it has open sends')
    own.remove(amongOwn)
    if (own.lowest === undefined) this.#byTarget.delete(target)
  }

  /** The lowest open number; if none is open, a number above all that were given. */
  lowest(): number {
    return Math.min(this.#all.lowest ?? this.#aboveAll(), ...this.#ofNested)
  }

  /**
   * The marks for a nested write with the number `n`. A paused call may keep its number for weeks. Without the `confirmed` range,
   * every target would keep the results of all later calls for that long.
   */
  marksOfNested(n: number, target: ActorKey): CallLowWaterMarks {
    // The nested writes of an old send have that send's number, at whatever target [old-results-stay].
    const { lowest = 0 } = this.#all
    const ofSends = this.#services.oldReleaseOf(lowest) ? lowest : this.lowestTo(target)
    const to = Math.min(n, ofSends) // The stored error of a send is confirmed by these marks too.
    let all = to
    let from = 0
    for (const open of this.#ofNested) {
      all = Math.min(all, open)
      if (open < to) from = Math.max(from, open + 1)
    }
    return all < from && from < to ? { own: 0, all, confirmed: [from, to] } : { own: 0, all }
  }

  lowestTo(target: ActorKey): number {
    return this.#byTarget.get(target)?.lowest ?? this.#aboveAll()
  }

  #aboveAll(): number {
    return Math.max(this.#next, this.#taskQueue.last) + 1
  }
}
