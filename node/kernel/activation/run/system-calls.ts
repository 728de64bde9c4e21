// System calls belong to the runtime: no class has a method for them, and no method can have such a name. They settle
// like any other call, so each takes effect once. execution.ts runs those that an object can do in its turn, and
// admin-calls.ts the others.

import type { ActorLog } from '../../../../checkpoint/records/actor-log.ts'
import {
  checkUser,
  decode,
  decodeArguments,
  decodeUser,
  encode,
} from '../../../../checkpoint/records/codec.ts'
import { encodeValue } from '../../../../checkpoint/records/large-value.ts'
import { VALUE } from '../../../../checkpoint/records/patches.ts'
import { isKept } from '../../../../checkpoint/records/records.ts'
import type { MakeRef } from '../../../../checkpoint/records/reference.ts'
import type { StateAndInit, StoredState } from '../../../../checkpoint/records/replay.ts'
import type { Bytes } from '../../../../checkpoint/records/rope.ts'
import type { SectionValue } from '../../../../checkpoint/records/sections.ts'
import {
  TaskQueue,
  type TaskQueueChange,
  taskQueueChange,
} from '../../../../checkpoint/records/task-queue.ts'
import { bytes, count, flag, list, object, optional, text, tryRead } from '../../../../checkpoint/shapes.ts'
import { reasonOf } from '../../../../checkpoint/store/errors.ts'
import { CodedError, MeshError } from '../../../api/errors.ts'
import type { CodeOrigin } from '../../../api/running-call.ts'
import { type Ticket, ticket } from '../../../driver/parcels.ts'
import { runAppCode } from '../../call/app-code.ts'
import { UnfitState, whySchemaRefuses } from '../../execute/migration.ts'
import { convertedValues } from '../../execute/stored-values.ts'
import type { CallFrame } from '../../messages/frames.ts'
import { textOf } from '../../messages/remote-error.ts'
import { DEAD_LETTERS } from '../../task-queue/failed-work.ts'
import { DELETE, IMPORT, RESTART, RESTORE } from '../../type/reserved.ts'
import type { HostedActor } from '../calls/live-actor-init.ts'
import type { HostServices } from '../shared/services.ts'

/** Whether the call restarts, deletes or restores, and so needs no object. A deletion in a transaction does need the object. */
export const isAdminCall = ({ system, method, transaction }: CallFrame): boolean =>
  system === true &&
  transaction === undefined &&
  (method === RESTORE || method === IMPORT || method === RESTART || method === DELETE)

export interface AdminCallOptions {
  readonly force: boolean
  readonly keepName: boolean
}

/** Larger arguments are no options but a state, which is too costly to decode just to look for options. */
const SMALL_BYTES = 64

function smallArgumentOf({ args }: CallFrame): unknown {
  try {
    return args.length > SMALL_BYTES ? undefined : (decode(args) as unknown[])[0]
  } catch {
    return undefined
  }
}

export function optionsOfAdminCall(frame: CallFrame): AdminCallOptions {
  const { force, keepName } = (smallArgumentOf(frame) ?? {}) as Partial<AdminCallOptions>
  return { force: force === true, keepName: keepName === true }
}

/** The changes that delete an actor. For a provisional actor, they also drop the sends of its `onActivate`. */
export function deletionOf(log: ActorLog, keepName = isKept(log)): readonly TaskQueueChange[] {
  const { absence, taskQueue } = log
  const held =
    absence === 'provisional' ? [...taskQueue.sends()].filter(({ target }) => target !== DEAD_LETTERS) : []
  return [...held.map(({ n }): TaskQueueChange => ['answered', n]), ['deleted', keepName]]
}

/** A state as a restore or an import sends it. */
export interface SentState extends Omit<StoredState, 'state'> {
  readonly state: Uint8Array
  /** The encoded arguments of the actor's constructor, if there are any. */
  readonly init?: Uint8Array | undefined
  /** Sets the alarms and sections of a former incarnation. */
  readonly alarms?: readonly TaskQueueChange[] | undefined
  /** If false, the call fails with the code {@link EXISTS} when the actor exists. */
  readonly mayReplace?: boolean | undefined
  /** The names of the actors that are restored together. Their present unique values are no obstacle [swaps-go-together]. */
  readonly partners?: readonly string[] | undefined
  /** If true, nothing is written: once all checks have passed, the call fails with the code {@link FITS}. */
  readonly isTrial?: boolean | undefined
  /** The number of the actor's own record that had this state, for the label in the history. */
  readonly record?: number | undefined
  /** A restore has sent this `IMPORT`, because it needs other arguments for the constructor. */
  readonly isRestore?: boolean | undefined
}

export const EXISTS = 'EXISTS'
export const FITS = 'FITS'

/** Throws {@link FITS} if the restore is only a trial. Call this after the last check, and before anything is written. */
export function endTrial({ isTrial }: Replacement): void {
  if (isTrial) throw new CodedError(FITS, 'the state would fit', { executed: 'no' })
}

const sentState = object<SentState>({
  state: bytes,
  init: optional(bytes),
  version: count,
  fields: list(text()),
  alarms: optional(list(taskQueueChange)),
  mayReplace: optional(flag),
  partners: optional(list(text())),
  isTrial: optional(flag),
  record: optional(count),
  isRestore: optional(flag),
})

export function toSend({ state, version, fields, init }: StoredState & Pick<SentState, 'init'>): SentState {
  return { ...(init && { init }), state: encode(state), version, fields }
}

/** What `#restore` or `#import` gives an actor. */
export interface Replacement extends Pick<SentState, 'mayReplace' | 'partners' | 'isTrial'> {
  /** For the history. */
  readonly label: string
  /** The state, converted to the present version of the class. */
  readonly stored: StateAndInit
  readonly alarms: readonly TaskQueueChange[]
}

const withTicket = object<{ readonly ticket?: Ticket | undefined }>({ ticket: optional(ticket) })

/** Fetches the arguments if the call has only their ticket (admin/replace-state.ts). */
async function firstArgumentOf({ args }: CallFrame, { entry, services }: HostedActor): Promise<unknown> {
  const firstIn = (encoded: Uint8Array): unknown => (decodeUser(encoded, services.makeRef) as unknown[])[0]
  const given = firstIn(args)
  const large = tryRead(withTicket, given)?.ticket
  if (large === undefined) return given
  const fetched = await services.parcels.fetch(large).catch((cause: unknown) => {
    throw new MeshError(
      'MESH_UNAVAILABLE',
      `the state for ${entry.key} has not reached its host, because the sender ${reasonOf(cause)}. Try again`,
      { executed: 'no' },
    )
  })
  return firstIn(fetched)
}

/** Decodes, converts and checks the state that a restore brings. The actor's current state plays no part. */
export async function replacementIn(frame: CallFrame, actor: HostedActor): Promise<Replacement> {
  const { entry, services } = actor
  const { makeRef } = services
  const source = await firstArgumentOf(frame, actor)
  const read = (value: unknown): SentState & { readonly values: readonly SectionValue[] } => {
    const sent = sentState(value)
    const { sections } = TaskQueue.from([0, sent.alarms ?? []])
    sections.readAll(services.sections) // Now, or the commit could fail halfway.
    return { ...sent, values: sections.appValues() }
  }
  const sent = tryRead(read, source)
  if (sent === undefined) throw new MeshError('BAD_INPUT', `restoring ${entry.key} needs a state`)
  const { version, fields, init, alarms = [], mayReplace, partners, isTrial, record } = sent
  const state = decodeUser(sent.state, makeRef) as object
  const work = { actor: entry.key, method: frame.method, args: frame.args }
  const stored = await currentOf(actor, { state, version, fields, init }, work)
  const by = { origin: work, strayed: (error: unknown) => services.strayed(entry, error) }
  const isImport = frame.method === IMPORT && !sent.isRestore
  const refusal = isImport ? runAppCode(by, () => whySchemaRefuses(actor.info, stored.state)) : undefined
  if (refusal !== undefined) throw new MeshError('BAD_INPUT', refusal)
  const origin = record === undefined ? 'backup' : `record ${record}`
  const label = `#restore ${isImport ? 'import' : origin}`
  try {
    const values = runAppCode(by, () => convertedValues(actor.info, sent.values, version, makeRef))
    return { label, stored, alarms: [...alarms, ...values], mayReplace, partners, isTrial }
  } catch (error) {
    throw error instanceof UnfitState
      ? new MeshError('BAD_INPUT', `restoring it failed: ${error.message}`)
      : error
  }
}

/** Converts an earlier state to the present version of the class. Rejects with BAD_INPUT. */
export async function currentOf(
  {
    entry,
    info,
    services,
  }: Omit<HostedActor, 'services'> & { readonly services: Pick<HostServices, 'shapes'> },
  earlier: StateAndInit,
  origin: CodeOrigin = { actor: entry.key, method: RESTORE },
): Promise<StateAndInit> {
  try {
    return services.shapes.fits(info, earlier)
      ? earlier
      : await services.shapes.previewFor(info, origin, earlier)
  } catch (error) {
    if (!(error instanceof UnfitState)) throw error
    if (earlier.version === info.version) return earlier // Only the constructor fails, which a release may mend.
    throw new MeshError('BAD_INPUT', `restoring it failed: ${error.message}`)
  }
}

/** The encoded patch that replaces the whole state. */
export const replacing = (state: object): Bytes => encodeValue([VALUE, state], checkUser(state, 'state'))

/**
 * The changes of the task queue for a restore. Restored alarms replace those for the same methods, which a recreated actor may
 * have set again. Checkpoints are marked as replaced, because no call may go on from a state that is gone.
 */
export function tasksOfRestore(taskQueue: TaskQueue, { alarms }: Replacement): readonly TaskQueueChange[] {
  const methods = new Set(alarms.flatMap((change) => (change[0] === 'set' ? change[4] : [])))
  const doubles = [...taskQueue.alarms()].filter(({ method }) => methods.has(method))
  const replaced = [...taskQueue.calls()].flatMap(({ id, progress, isPaused }): TaskQueueChange[] =>
    progress && !isPaused ? [['updated', id, { progress: { ...progress, isReplaced: true } }]] : [],
  )
  return [
    ...doubles.map(({ id }): TaskQueueChange => ['gone', id]),
    ...taskQueue.sections.ofRestore(),
    ...alarms,
    ...replaced,
  ]
}

/** The actor's creation arguments are no list, or this release cannot read them. */
export class UnreadableArguments extends Error {
  override name = 'UnreadableArguments'
}

/** Throws UnreadableArguments. */
export function checkInit(init: Uint8Array, makeRef: MakeRef): void {
  if (init.length > 0 && !Array.isArray(readInit(init, makeRef)))
    throw new UnreadableArguments('it was created with arguments that are not a list')
}

function readInit(init: Uint8Array, makeRef: MakeRef): unknown {
  try {
    return decodeArguments(init, makeRef)
  } catch (error) {
    throw new UnreadableArguments(`the arguments it was created with can't be read: ${textOf(error)}`)
  }
}
