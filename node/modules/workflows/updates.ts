// The updates of one object's steps, from the moment when they are made until a turn stores them (ADR 0041).
// They are optimistic transactions, because a step can neither wait for a turn nor keep its variables still until then.
//
// - [update-runs-at-once] An update runs at once, on the newest state with all earlier updates. Its patch copies the values.
// - [update-checks-read-set] The patch is stored only if no other write has changed a field that the update has read.
// - [update-rerun-must-match] Otherwise the update runs again on the new state. That run counts only if the update is repeatable:
//   on its first state, it must still make its first patch.

import { decodePatch } from '../../../checkpoint/records/large-value.ts'
import { isPlain, patched } from '../../../checkpoint/records/patches.ts'
import type { MakeRef } from '../../../checkpoint/records/reference.ts'
import { joined } from '../../../checkpoint/records/rope.ts'
import { StateCopies, type StateCopy } from '../../../checkpoint/records/state-copies.ts'
import { MeshError } from '../../api/errors.ts'
import { Cancellation } from '../../kernel/call/cancellation.ts'
import { CallScope } from '../../kernel/call/scope.ts'
import { difference, memberOf } from '../../kernel/draft/diff.ts'
import { Draft } from '../../kernel/draft/draft.ts'
import { plain } from '../../kernel/draft/draft-part.ts'
import type { UnknownFields } from '../../kernel/draft/unknown-fields.ts'
import type { ExtensionInit } from '../../kernel/execute/executor.ts'
import { type ErrorFrame, toFrame } from '../../kernel/messages/remote-error.ts'
import { FlowScope, flowOf } from './flow-requests.ts'
import { explainFrozen, storing } from './frozen-copies.ts'

/** The attempt of a step that makes an update. */
export interface Updater {
  readonly id: string
  readonly name: string
  readonly scope: CallScope
  /** The attempt has failed or was aborted, so its further updates are dropped. */
  isOver: boolean
}

/** Stands for all fields. */
const WHOLE = Symbol('whole')
type Field = string | typeof WHOLE

/** What one run of an update has done. */
interface UpdateEffect {
  readonly patch?: Uint8Array | undefined
  readonly error?: ErrorFrame
  /** The top-level fields of the state that the update has read or written. */
  readonly used: ReadonlySet<Field>
  /** The fields of `used` on whose old values the patch depends. */
  readonly read: ReadonlySet<Field>
}

interface UpdateBatch {
  /** Keeps the actor's state from changing in place, because `before` and `after` share containers with it. */
  readonly held: StateCopy
  readonly before: object
  readonly after: StateCopies
  readonly updates: { readonly by: Updater; readonly change: () => unknown; readonly effect: UpdateEffect }[]
  readonly updaters: Set<Updater>
}

export class Updates {
  readonly #makeRef: MakeRef
  readonly #thrown: ExtensionInit['thrown']
  readonly #unknown: UnknownFields | undefined
  #newest: StateCopy
  #batch: UpdateBatch | undefined

  constructor({ copy, makeRef, thrown, unknown }: ExtensionInit) {
    this.#unknown = unknown
    this.#newest = copy
    this.#makeRef = makeRef
    this.#thrown = thrown
  }

  changed(newest: StateCopy): void {
    this.#newest = newest
    if (this.#batch?.updates.length !== 0) return
    this.#batch.held.letGo()
    this.#batch = undefined
  }

  /**
   * Runs `change` now [update-runs-at-once]. An error ends the attempt in the next turn, and is not thrown here, because the
   * caller may be a callback that nobody awaits.
   */
  add(by: Updater, change: () => unknown): void {
    if (by.isOver || !by.scope.open || by.scope.isOver?.()) return
    const { after, updates, updaters } = this.#batch ?? this.#begin(this.#newest.state)
    const effect = this.#effectOf(by, change, after)
    this.#apply(effect, after)
    updates.push({ by, change, effect })
    by.isOver = effect.error !== undefined
    if (!updaters.has(by)) void flowOf(by.scope)!.ask({ kind: 'update' })
    updaters.add(by)
  }

  /** Puts the updates of the `wanted` attempts into the draft of a turn. Returns the errors that end attempts, by their IDs. */
  store(draft: Draft, wanted: ReadonlySet<string>): Map<string, ErrorFrame> {
    const errors = new Map<string, ErrorFrame>()
    if (this.#batch === undefined) return errors
    const { held, before, updates } = this.#batch
    const present = plain(draft.state) as object
    const read = new Set(updates.flatMap(({ effect }) => [...effect.read]))
    const stale = new Set([...read].filter((field) => difference(at(before, field), at(present, field))))
    const [then, now] = [StateCopies.borrowing(before), StateCopies.borrowing(present)]
    for (const { by, change, effect: first } of updates) {
      let effect = first
      if (!wanted.has(by.id) || errors.has(by.id)) effect = DROPPED
      else if (first.error === undefined && overlap(first.read, stale)) {
        effect = this.#effectOf(by, change, now) // [update-checks-read-set]
        if (!isSame(first, this.#effectOf(by, change, then))) effect = { ...DROPPED, error: unrepeatable(by) } // [update-rerun-must-match]
      }
      if (effect !== first) for (const field of [...first.used, ...effect.used]) stale.add(field)
      if (effect.error !== undefined) errors.set(by.id, effect.error)
      by.isOver ||= !wanted.has(by.id) || errors.has(by.id)
      this.#apply(first, then)
      this.#apply(effect, now)
      if (effect.patch) draft.state = patched(draft.state, decodePatch(effect.patch, this.#makeRef)!)
    }
    // Further updates may come before these are committed, so the next batch starts from their result.
    this.#begin(now.newest.state)
    held.letGo()
    return errors
  }

  #effectOf({ scope: step }: Updater, change: () => unknown, state: StateCopies): UpdateEffect {
    const draft = new Draft(state.newest, undefined, this.#unknown)
    const { chain, deadline, owner, strayed } = step
    const supervisor = new FlowScope('update', flowOf(step)!.ask)
    const unused = {
      id: undefined,
      taskQueue: undefined,
      cancellation: new Cancellation(),
      gate: async () => {},
    }
    const scope = new CallScope({ ...unused, chain, deadline, supervisor }, owner, draft, strayed)
    try {
      const fields = scope.run(() => storing(draft, () => fieldsIn(draft, change)))
      const patch = draft.finish()
      return { ...fields, patch: patch && joined(patch) } // [large-patch-has-one-owner]
    } catch (error) {
      return { ...DROPPED, error: this.#thrown('update', explainFrozen(error)) }
    } finally {
      scope.open = false
      draft.discard()
    }
  }

  #begin(before: object): UpdateBatch {
    this.#batch = {
      held: this.#newest.hold(),
      before,
      after: StateCopies.borrowing(before),
      updates: [],
      updaters: new Set(),
    }
    return this.#batch
  }

  #apply({ patch }: UpdateEffect, state: StateCopies): void {
    if (patch !== undefined) state.apply(patch, this.#makeRef, 0)
  }
}

const DROPPED: UpdateEffect = { used: new Set(), read: new Set() }

const at = (state: object, field: Field): unknown => (field === WHOLE ? state : memberOf(state, field))

const overlap = (some: ReadonlySet<Field>, others: ReadonlySet<Field>): boolean =>
  others.size > 0 && [...some].some((field) => field === WHOLE || others.has(field) || others.has(WHOLE))

const isSame = (first: UpdateEffect, again: UpdateEffect): boolean =>
  again.error === undefined && difference(first.patch, again.patch) === undefined

/** Runs `work`, and notes which top-level fields of the draft's state it uses. */
function fieldsIn(draft: Draft, work: () => unknown): UpdateEffect {
  const view = draft.state as Record<string | symbol, unknown>
  const [used, read] = [new Set<Field>(), new Set<Field>()]
  const using = (key: string | symbol, isRead = true): typeof view => {
    const field = typeof key === 'string' ? key : WHOLE
    used.add(field)
    if (isRead) read.add(field)
    return view
  }
  const noting = new Proxy(view, {
    get: (_, key) => using(key)[key],
    // Assigning a different number is a blind write: its patch does not depend on the old value.
    set: (_, key, value) =>
      Reflect.set(using(key, typeof value !== 'number' || value === view[key]), key, value),
    has: (_, key) => key in using(key),
    deleteProperty: (_, key) => delete using(key)[key],
    getOwnPropertyDescriptor: (_, key) => Reflect.getOwnPropertyDescriptor(using(key), key),
    ownKeys: () => Reflect.ownKeys(using(WHOLE)),
  })
  if (isPlain(view)) draft.state = noting
  work()
  if (draft.state === noting) draft.state = view
  else using(WHOLE)
  return { used, read }
}

const unrepeatable = ({ name }: Updater): ErrorFrame =>
  toFrame(
    new MeshError(
      'BAD_STATE_CHANGE',
      `an update of "${name}" had to run again, because others had changed its fields of the state meanwhile, and then it did something else. Give it constants: const text = buffer, at = Date.now(); update(() => this.state.lines.push({ text, at }))`,
    ),
  )
