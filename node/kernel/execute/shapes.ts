// What this peer knows of the shapes of its classes. A class does not declare its fields: only its constructor shows them. So
// they are learned from the objects that are made anyway, always with the name and the arguments of a real actor.
//
// - [stored-state-is-a-start] Any peer may run code of a class on a stored state: the replica of an index, a reader, or a host
//   that tries a release. If that code ends its peer, the actor's start is blamed. While the start is quarantined, only its
//   owner tries the code again, after a poison check. But code that only reads, like an index function, is withheld only from
//   an actor that was named as the culprit, or has met a crash after its quarantine: three crashes in a row also hit innocent starts.
// - [shape-comes-from-start] While a worker of the class starts here, the peer waits for that worker's object. An object of its own
//   would need a second process, whose constructor may load a second model.

import { hash } from 'node:crypto'
import type { MakeRef } from '../../../checkpoint/records/reference.ts'
import { type WritingMesh, writingFor } from '../../../checkpoint/records/writing-mesh.ts'
import type { ActorKey } from '../../../mesh/ids.ts'
import { MOST_LOST, RELAPSED_LOST } from '../../../mesh/registry/poison-checks.ts'
import type { ActorClass } from '../../api/actor.ts'
import { type Attribution, type CodeOrigin, outside } from '../../api/running-call.ts'
import type { Clock } from '../../ports/ports.ts'
import { runAppCode, startOf } from '../call/app-code.ts'
import { fieldsOf } from '../draft/new-fields.ts'
import type { TypeInfo } from '../type/type-info.ts'
import {
  inOlderVersion,
  inPresentShape,
  SKIPPED,
  type StateAndInit,
  SuspectedState,
  UnfitState,
} from './migration.ts'

/** Runs the constructor with these encoded arguments on a throw-away object, and resolves with the initial state. */
export type ConstructInitialState = (info: TypeInfo, origin: CodeOrigin, args: Uint8Array) => Promise<object>

interface ShapesInit {
  readonly mesh?: WritingMesh
  readonly makeRef: MakeRef
  readonly clock: Clock
  readonly construct: ConstructInitialState
  /** The number of lost hosts for which the actor's start is blamed. */
  readonly lostWithStart: (actor: ActorKey) => number
  /** Reports an error that code of the class has left uncaught. */
  readonly strayed: (actor: ActorKey, error: unknown) => void
}

export const QUARANTINED = 'its start is quarantined'

/** The error for a state whose actor's start is blamed for `lost` crashed hosts. `lost` is at least `MOST_LOST`. */
export const quarantinedState = (lost: number, why = QUARANTINED): UnfitState =>
  lost < RELAPSED_LOST ? new SuspectedState(why) : new UnfitState(why)

interface Shape {
  /** The hash of the first object's fields. It never changes, because a new digest would start another pass over all states. */
  readonly digest: string
  /** The fields that every object has had so far. Any other field depends on the constructor's arguments, or on chance. */
  readonly common: readonly string[]
}

export class Shapes {
  readonly #init: ShapesInit
  readonly #known = new WeakMap<ActorClass, Shape>()
  readonly #starts = new WeakMap<ActorClass, Promise<unknown>>()

  constructor(init: ShapesInit) {
    this.#init = init
  }

  /** Undefined until this peer has made an object of the class. */
  digestOf({ type }: TypeInfo): string | undefined {
    return this.#known.get(type)?.digest
  }

  /** Notes the first start of a worker that is under way. `learned` settles after its {@link learn}, or with its failure. */
  expect({ type, isolation }: TypeInfo, learned: Promise<unknown>): void {
    if (isolation === undefined || this.#known.has(type) || this.#starts.has(type)) return
    const forget = (): boolean => this.#starts.delete(type)
    this.#starts.set(type, learned.then(forget, forget))
  }

  /** Resolves when the start that was noted with {@link expect} has made its object, or has failed. */
  expected({ type }: TypeInfo): Promise<unknown> | undefined {
    return this.#starts.get(type)
  }

  learn({ type }: TypeInfo, initial: object): readonly string[] {
    const fields = fieldsOf(initial)
    const { digest = hash('sha256', JSON.stringify(fields.toSorted()), 'base64url'), common = fields } =
      this.#known.get(type) ?? {}
    const own = new Set(fields)
    this.#known.set(type, { digest, common: common.filter((path) => own.has(path)) })
    return fields
  }

  /** Learns the shape by running this actor's constructor. Migrates only if the actor has stored arguments. Never rejects. */
  async learnFrom(info: TypeInfo, actor: ActorKey, stored: StateAndInit): Promise<void> {
    const given = stored.init === undefined ? { ...stored, version: info.version } : stored
    await this.preview(info, actor, given).catch(() => {})
  }

  /** True if the state is known to need no conversion. Otherwise only {@link preview} can tell. */
  fits({ type, version }: TypeInfo, stored: Pick<StateAndInit, 'version' | 'fields'>): boolean {
    const { fields } = stored
    const common = this.#known.get(type)?.common
    if (stored.version !== version || common === undefined || fields.includes(SKIPPED)) return false
    // Fast path: `common` and `fields` are usually in the same order.
    if (common.every((path, n) => fields[n] === path)) return true
    const given = new Set(fields)
    return common.every((path) => given.has(path))
  }

  /** The state that a conversion would store, or `stored` itself if it needs no conversion. Rejects with UnfitState. */
  async preview(info: TypeInfo, actor: ActorKey, stored: StateAndInit): Promise<StateAndInit> {
    this.#refuseQuarantined(actor)
    return this.previewFor(info, startOf(actor), stored)
  }

  /** Like {@link preview}, but ignores a quarantine, because the work `origin` has passed its own poison check. */
  async previewFor(info: TypeInfo, origin: CodeOrigin, stored: StateAndInit): Promise<StateAndInit> {
    let declared: readonly string[] = []
    const construct = async (args: Uint8Array): Promise<object> => {
      const initial = await outside(() => this.#init.construct(info, origin, args))
      declared = this.learn(info, initial)
      return initial
    }
    const convert = () => inPresentShape(info, stored, this.#init.makeRef, this.#init.clock, construct)
    const next = await writingFor(this.#init.mesh, () => runAppCode(this.#attributed(origin), convert))
    const [had, has] = [new Set(stored.fields), new Set(next.fields)]
    const isOther =
      next.version !== stored.version ||
      had.has(SKIPPED) ||
      declared.some((path) => has.has(path) && !had.has(path))
    return isOther ? next : stored
  }

  /** Whether the class can use the state without a conversion. If the constructor fails here, only the version counts. */
  async canUse(info: TypeInfo, actor: ActorKey, stored: StateAndInit): Promise<boolean> {
    if (stored.version !== info.version) return false
    return this.fits(info, stored) || (await this.preview(info, actor, stored).catch(() => stored)) === stored
  }

  /** The state for a reader with an older class. Throws UnfitState. */
  downgraded(info: TypeInfo, actor: ActorKey, stored: StateAndInit, to: number): StateAndInit {
    this.#refuseQuarantined(actor)
    return runAppCode(this.#attributed(startOf(actor)), () =>
      writingFor(this.#init.mesh, () => inOlderVersion(info, stored, to, this.#init.makeRef)),
    )
  }

  /** For code that only reads a stored state, such as an index function. `read` has to give its argument to `runAppCode`. */
  reading<Result>(actor: ActorKey, read: (attribution: Attribution) => Result): Result | UnfitState {
    if (this.#init.lostWithStart(actor) >= RELAPSED_LOST) return new UnfitState(QUARANTINED) // [stored-state-is-a-start]
    return writingFor(this.#init.mesh, () => read(this.#attributed(startOf(actor))))
  }

  /** A quarantined actor's code may crash this peer, so only its owner tries that code [stored-state-is-a-start]. */
  #refuseQuarantined(actor: ActorKey): void {
    const lost = this.#init.lostWithStart(actor)
    if (lost >= MOST_LOST) throw quarantinedState(lost)
  }

  #attributed(origin: CodeOrigin): Attribution {
    return { origin, strayed: (error) => this.#init.strayed(origin.actor, error) }
  }
}
