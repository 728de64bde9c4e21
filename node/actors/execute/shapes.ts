// What this peer knows of the shapes of its classes. A class does not declare its fields: only its constructor shows them. So
// they are learned from the objects that are made anyway, always with the name and the arguments of a real actor.

import { hash } from 'node:crypto'
import type { MakeRef } from '../../../checkpoint/records/reference.ts'
import type { ActorKey } from '../../../mesh/ids.ts'
import type { ActorClass } from '../../api/actor.ts'
import { outside } from '../../api/running-call.ts'
import { besideCalls } from '../call/scope.ts'
import type { TypeInfo } from '../type/type-info.ts'
import { inPresentShape, SKIPPED, type Stored } from './migration.ts'
import { fieldsOf } from './new-fields.ts'

/** Runs the constructor with these encoded arguments, as for a stand-in, and resolves with the state that it has set. */
export type Construct = (info: TypeInfo, actor: ActorKey, args: Uint8Array) => Promise<object>

interface Shape {
  /** Of the first object's fields. It never changes, because another one would begin another pass. */
  readonly digest: string
  /** The fields that every object has had so far. Others follow from its arguments, or from chance. */
  readonly common: readonly string[]
}

export class Shapes {
  readonly #makeRef: MakeRef
  readonly #construct: Construct
  readonly #known = new WeakMap<ActorClass, Shape>()

  constructor(makeRef: MakeRef, construct: Construct) {
    this.#makeRef = makeRef
    this.#construct = construct
  }

  /** Undefined until an object was made here. */
  digestOf({ type }: TypeInfo): string | undefined {
    return this.#known.get(type)?.digest
  }

  learn({ type }: TypeInfo, initial: object): readonly string[] {
    const fields = fieldsOf(initial)
    const { digest = hash('sha256', JSON.stringify(fields.toSorted()), 'base64url'), common = fields } =
      this.#known.get(type) ?? {}
    const own = new Set(fields)
    this.#known.set(type, { digest, common: common.filter((path) => own.has(path)) })
    return fields
  }

  /** Learns from the constructor of that actor. Its state is converted only if the arguments have to be. Never rejects. */
  async learnFrom(info: TypeInfo, actor: ActorKey, stored: Stored): Promise<void> {
    const given = stored.init === undefined ? { ...stored, version: info.version } : stored
    await this.preview(info, actor, given).catch(() => {})
  }

  /** True if the state is known to need no conversion. Otherwise only {@link preview} can tell. */
  fits({ type, version }: TypeInfo, stored: Pick<Stored, 'version' | 'fields'>): boolean {
    const { fields } = stored
    const common = this.#known.get(type)?.common
    if (stored.version !== version || common === undefined || fields.includes(SKIPPED)) return false
    // Usually they are in the same order.
    if (common.every((path, n) => fields[n] === path)) return true
    const given = new Set(fields)
    return common.every((path) => given.has(path))
  }

  /** What a conversion would store, or `stored` itself if that needs none. Rejects with UnfitState. */
  async preview(info: TypeInfo, actor: ActorKey, stored: Stored): Promise<Stored> {
    let declared: readonly string[] = []
    const construct = async (args: Uint8Array): Promise<object> => {
      const initial = await outside(() => this.#construct(info, actor, args))
      declared = this.learn(info, initial)
      return initial
    }
    const origin = { actor, method: '' }
    const next = await besideCalls(() => inPresentShape(info, stored, this.#makeRef, construct), { origin })
    const [had, has] = [new Set(stored.fields), new Set(next.fields)]
    const isOther =
      next.version !== stored.version ||
      had.has(SKIPPED) ||
      declared.some((path) => has.has(path) && !had.has(path))
    return isOther ? next : stored
  }

  /** Whether this class can use the state as it is. If its constructor fails here, only the version counts. */
  async canUse(info: TypeInfo, actor: ActorKey, stored: Stored): Promise<boolean> {
    if (stored.version !== info.version) return false
    return this.fits(info, stored) || (await this.preview(info, actor, stored).catch(() => stored)) === stored
  }
}
