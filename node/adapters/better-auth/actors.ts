// Each record of Better Auth is an actor. After Ada has signed up, there are three:
//
//   AuthUser/u7                  { id: 'u7', name: 'Ada', email: 'ada@example.com' }
//   AuthRecord/account:Zk3…      { id: 'a1', userId: 'u7', providerId: 'credential', password: '…' }
//   AuthRecord/session:9xQ…      { id: 's4', userId: 'u7', token: '…', expiresAt: … }
//
// The classes know no schema. One index has a row for every field, and each state lists its own unique fields and
// references. So a release with another plugin changes no class, and has no index to build.
//
// - [auth-logout-is-announced] The change that deletes a session or a user, or bans a user, also has all gateways check that user again.

import { hash } from 'node:crypto'
import {
  Actor,
  type ActorOptions,
  index,
  type KeyPart,
  LoginCheck,
  PublicError,
  snapshot,
  unique,
} from '../../index.ts'
import { type Fields, isSame, matches, patched, type RecordPatch, type Where } from './conditions.ts'

/** An expired record stays for this long, so that Better Auth can still tell an expired code from a wrong one. */
const GRACE_MS = 3600_000
/** An alarm can be ten years ahead. A record that lasts longer than nine is meant to stay. */
const FOR_EVER_MS = 9 * 365 * 24 * 3600_000

/** A foreign key: `field` has the value that `target` has in a record of the model `parent`. */
export interface StoredReference {
  readonly field: string
  readonly parent: string
  readonly target: string
  readonly onDelete: string
  /** That of the parent, if it was known when `field` was set. A sweep finds the children of a deleted record by it. */
  readonly incarnation?: string | undefined
}

export interface Stored<Own extends Fields = Fields> {
  /** Such as `session`. Empty as long as the record does not exist. */
  readonly model: string
  readonly fields: Own
  /** The groups of fields whose values this record has taken in the unique index. */
  readonly unique: readonly (readonly string[])[]
  /** For a process that deletes its parent, and lacks its plugin. */
  readonly references: readonly StoredReference[]
  /** Whether it deletes itself after its `expiresAt`. */
  readonly expires: boolean
  /** Tells it from an earlier or later record with the same ID. */
  readonly incarnation: string
  readonly revision: number
  readonly reservation?: Reservation | undefined
}

/** A write that waits for the outcome of a large commit. No query sees `next`, and no other write can change the record. */
export interface Reservation {
  /** The name of the `AuthSweep` that has the outcome. */
  readonly sweep: string
  /** The writes take effect in this order, so that a new parent appears before its children. */
  readonly position: number
  /** Undefined for a deletion. */
  readonly next: Stored | undefined
  /** All that the record holds in the unique index meanwhile: its present keys, and the free ones of `next`. */
  readonly keys: readonly string[]
  /** The keys of `next` that other records of the same commit still hold, with the names of those records. */
  readonly awaited: readonly (readonly [key: string, holder: string])[]
}

/** In the index `reservations`, the position of a record that awaits keys. */
export const AWAITING = -1

/** What a writer relies on. A record that does not exist has an empty incarnation. */
export interface WritePrecondition {
  readonly incarnation: string
  readonly revision?: number
  readonly where?: Where
}

export const CONFLICT = 'AUTH_CONFLICT'
export const conflict = (): Error =>
  new PublicError(CONFLICT, 'Another request has changed the same records. Try again.', { status: 409 })

/** 132 bits. */
export const digest = (text: string): string => hash('sha256', text, 'base64url').slice(0, 22)

/**
 * A value in the index of fields, if it can be there. A text is there as digests, so it may be of any length, and no key shows
 * an address or a token. The first digest alone finds it regardless of case.
 */
export function keyOf(value: unknown): readonly KeyPart[] | undefined {
  if (typeof value === 'string') return [digest(value.toLowerCase()).slice(0, 10), digest(value)]
  const isOrdered = typeof value === 'number' || typeof value === 'boolean' || value instanceof Date
  return isOrdered && !Number.isNaN(Number(value)) ? [Number(value), null] : undefined
}

export const uniqueKeysOf = (record: Stored | undefined): string[] =>
  record?.unique.map((group) =>
    digest(JSON.stringify([record.model, group, group.map((field) => record.fields[field])])),
  ) ?? []

/** A record of Better Auth. Only the adapter calls its methods. */
export class AuthRecord<Own extends Fields = Fields> extends Actor<Stored<Own>> {
  static readonly actorName: string = 'AuthRecord'
  /** @internal Reads take the stored state, so an actor is of no use in memory once it was written. */
  static readonly options: ActorOptions = {
    methods: { check: { read: true } },
    idleMs: 30_000,
    retry: { attempts: Number.POSITIVE_INFINITY },
  }
  static readonly indexes = {
    fields: index<readonly KeyPart[], undefined, Stored>(({ model, fields }) =>
      Object.entries(fields).map(([field, value]) => {
        const key = keyOf(value)
        return key && { key: [model, field, ...key] }
      }),
    ),
    references: index<readonly [parent: string, reference: string], undefined, Stored>(
      ({ model, references }) =>
        references.map(({ parent, field, target, onDelete }) => ({
          key: [parent, JSON.stringify([model, field, target, onDelete])],
        })),
    ),
    parents: index<readonly [incarnation: string], undefined, Stored>(({ references, reservation }) =>
      [...references, ...(reservation?.next?.references ?? [])].map(
        ({ incarnation }) => incarnation !== undefined && { key: [incarnation] },
      ),
    ),
    reservations: index<readonly [sweep: string, position: number], undefined, Stored>(
      ({ reservation: own }) => own && { key: [own.sweep, own.awaited.length > 0 ? AWAITING : own.position] },
    ),
    unique: unique<string, undefined, Stored>((state) =>
      (state.reservation?.keys ?? uniqueKeysOf(state)).map((key) => ({ key })),
    ),
  }
  override state: Stored<Own> = {
    model: '',
    fields: {} as Own,
    unique: [],
    references: [],
    expires: false,
    incarnation: '',
    revision: 0,
  }

  /** @internal For a new child. A reserved change of its parent is no obstacle, but a reserved deletion is. */
  check(expected: WritePrecondition): void {
    const { reservation, incarnation } = this.state
    if (!this.#is(expected) || (reservation && reservation.next?.incarnation !== incarnation))
      throw conflict()
  }

  /** @internal Creates, changes or deletes the record. */
  replace(expected: WritePrecondition, next: Stored | undefined): void {
    this.#refuseIfReserved()
    this.check(expected) // [auth-commit-checks]
    if (next === undefined) this.#delete()
    else this.#store(next)
  }

  /** @internal The first half of `replace`, with all that can refuse it. */
  reserve(expected: WritePrecondition, reservation: Reservation): void {
    this.#refuseIfReserved()
    this.check(expected) // [auth-commit-checks]
    this.state = { ...(snapshot(this.state) as Stored<Own>), reservation }
  }

  /** @internal Takes the awaited keys, and gives them with their holders, which must give them up in the same transaction. */
  takeKeys(): Reservation['awaited'] {
    const { keys, awaited } = snapshot(this.state.reservation!)
    Object.assign(this.state.reservation!, { keys: [...keys, ...awaited.map(([key]) => key)], awaited: [] })
    return awaited
  }

  /** @internal */
  giveUpKey(key: string): void {
    const reservation = this.state.reservation!
    Object.assign(reservation, { keys: reservation.keys.filter((each) => each !== key) })
  }

  /** @internal The second half of `replace`, or the end of a reservation whose commit has failed. */
  settle(isCommitted: boolean): void {
    const { reservation, ...present } = snapshot(this.state) as Stored<Own>
    if (isCommitted && reservation!.next) this.#store(reservation!.next)
    else if (isCommitted || present.incarnation === '') this.#delete()
    else this.state = present
  }

  /** @internal Changes the present values, so that many requests can count in one record without a conflict. */
  patch(expected: WritePrecondition, patch: RecordPatch): Stored {
    this.#refuseIfReserved()
    this.check(expected)
    this.#patch([patch])
    return this.state
  }

  /** @internal A change that comes after its commit, so the record may no longer be as expected. */
  amend(expected: WritePrecondition, patches: readonly RecordPatch[]): undefined {
    this.#refuseIfReserved()
    if (this.#is(expected)) this.#patch(patches)
    else if (this.state.incarnation === '') this.context.deleteSelf()
  }

  /** @internal A deletion that may come late, or twice. Gives the incarnation that it has deleted. */
  discard(expected: WritePrecondition): string | undefined {
    this.#refuseIfReserved()
    const isExpected = this.#is(expected)
    if (isExpected || this.state.incarnation === '') this.#delete()
    return isExpected ? expected.incarnation : undefined
  }

  /** @internal Finishes a deletion that the adapter of 0.4 has left to sends of this method. Today an `AuthSweep` does that. */
  async sweep(
    type: string,
    records: readonly (readonly [name: string, incarnation: string])[],
    where: Where,
  ): Promise<void> {
    const kind = type === AuthUser.actorName ? AuthUser : AuthRecord
    await Promise.all(
      records.map(([name, incarnation]) => this.context.actor(kind, name).discard({ incarnation, where })),
    )
    this.context.deleteSelf()
  }

  /** @internal Follows `onDelete` for the parents with these incarnations. Gives its own if that deletes it. */
  release(parents: readonly string[]): string | undefined {
    this.#refuseIfReserved()
    const { incarnation, references } = this.state
    const lost = references.filter((each) => parents.includes(each.incarnation ?? ''))
    if (incarnation === '' || lost.some(({ onDelete }) => onDelete === 'cascade'))
      return this.discard({ incarnation }) || undefined
    this.#patch([{ set: Object.fromEntries(lost.map(({ field }) => [field, null])) }])
    return undefined
  }

  /** A request, a sweep and the alarm `expiry` all try again after a conflict. */
  #refuseIfReserved(): void {
    if (this.state.reservation) throw conflict() // [auth-reserved-cannot-fail]
  }

  /** [auth-logout-is-announced] A session that has expired by itself has had no connections for a while. */
  #delete(): void {
    const { model, fields } = this.state
    const { id, userId, expiresAt } = fields
    const hasExpired = expiresAt instanceof Date && expiresAt.getTime() < Date.now() - GRACE_MS / 2
    if (model === 'user') LoginCheck.announceEnd(this.context, String(id))
    if (model === 'session' && !hasExpired) LoginCheck.announceEnd(this.context, String(userId))
    this.context.deleteSelf()
  }

  /** A patch takes no unique value and no parent. It gives up those of the fields that it changes. */
  #patch(patches: readonly RecordPatch[]): void {
    const before = snapshot(this.state) as Stored
    const fields = patches.reduce(patched, before.fields)
    const isKept = (field: string): boolean => isSame(before.fields[field], fields[field])
    this.#store({
      ...before,
      fields,
      unique: before.unique.filter((group) => group.every(isKept)),
      references: before.references.map((each) =>
        isKept(each.field) ? each : { ...each, incarnation: undefined },
      ),
    })
  }

  #is({ incarnation, revision = this.state.revision, where = [] }: WritePrecondition): boolean {
    const { state } = this
    return state.incarnation === incarnation && state.revision === revision && matches(state.fields, where)
  }

  /** A draft may have read the record with the `reservation` of a commit that has since been aborted. */
  #store({ reservation, ...next }: Stored): void {
    const isBan =
      next.model === 'user' && next.fields['banned'] === true && this.state.fields['banned'] !== true
    if (isBan) LoginCheck.announceEnd(this.context, String(next.fields['id'])) // [auth-logout-is-announced]
    this.state = { ...next, fields: next.fields as Own, revision: this.state.revision + 1 }
    const { expiresAt } = next.fields
    const leftMs = next.expires && expiresAt instanceof Date ? expiresAt.getTime() - Date.now() : Number.NaN
    if (Number.isNaN(leftMs) || leftMs > FOR_EVER_MS) this.schedule.cancel('expiry')
    else
      this.schedule
        .with({ id: 'expiry' })
        .after(Math.max(leftMs, 0) + GRACE_MS, this.discard, { incarnation: next.incarnation })
  }
}

/** The fields of a user. Those of plugins and of `additionalFields` are there if they were written. */
export interface AuthUserFields {
  readonly name: string
  readonly email: string
  readonly emailVerified: boolean
  readonly image?: string | null
  readonly createdAt: Date
  readonly updatedAt: Date
  readonly [field: string]: unknown
}

/**
 * A user of Better Auth, whose ID is the actor's name. Read it with `states(AuthUser, ids)`, also in a live query, or follow
 * its changes with the change feed. Change it only through Better Auth.
 */
export class AuthUser extends AuthRecord<AuthUserFields> {
  static override readonly actorName = 'AuthUser'
  /** @internal */
  static override readonly options = {
    ...AuthRecord.options,
    methods: { ...AuthRecord.options.methods, get: { read: true } },
  }

  /** Undefined if there is no such user. In a transaction, it locks the user, who cannot be deleted before that has ended. */
  get(): AuthUserFields | undefined {
    return this.state.model === '' ? undefined : this.state.fields
  }
}

/** Numbers the records of one model, for `generateId: 'serial'`. */
export class AuthSequence extends Actor<{ last: number }> {
  static readonly actorName = 'AuthSequence'
  override state = { last: 0 }
  /** @internal */
  next(): number {
    return ++this.state.last
  }
}
