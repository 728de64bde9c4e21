// Converts stored work for the release that runs it.
//
// An alarm was set to `charge(20)` when amounts were euros, and rings when they are cents. Types are gone at run time, so only
// the class can say what has changed: `static migrateWork` has an entry for each other version whose work it can run.
//
// - [work-knows-its-version] Alarms, sends, workflows and dead letters store the version for which their arguments and
//   results are meant. That is the lowest version from which the class has declared them unchanged, so a rollback to
//   that version needs no conversion.
// - [undeclared-work-waits] Work with arguments or results of another version runs only after `migrateWork` has converted
//   them. Until then the work stays where it is, keeps its number, and uses up no attempt.
// - [ignored-value-is-not-converted] A connection's `data` belongs to no method of the class, so a function that lists those
//   methods passes it through without having decided anything. Such a value counts as converted only if each function has read
//   it, has replaced it, or has returned 'unchanged'.
// - [references-know-their-version] A reference may lie in a state for years before it creates its actor. So the arguments for
//   the constructor carry a version of their own, and the host that makes the object converts them, or fails the call.

import { types } from 'node:util'
import { decodeArguments, decodeUser, encode, encodeUser } from '../../../checkpoint/records/codec.ts'
import type { MakeRef } from '../../../checkpoint/records/reference.ts'
import { bytes, count, object, optional, tryRead } from '../../../checkpoint/shapes.ts'
import { reasonOf } from '../../../checkpoint/store/errors.ts'
import type { ActorClass } from '../../api/actor.ts'
import { MeshError } from '../../api/errors.ts'
import type { StoredWork } from '../../api/migrations.ts'

export const UNCHANGED = 'unchanged'
/** The encoded `undefined`: the result of a method that returns nothing, of a sleep, and of an `until` that has timed out. */
export const UNDEFINED = encodeUser(undefined, 'result').slice()
const EMPTY_LIST_BYTES = encode([]).length

export const UNFIT_WORK = 'UNFIT_WORK'

/** The class cannot convert the work, which then waits for a release that can [undeclared-work-waits]. */
export class UnfitWork extends MeshError<typeof UNFIT_WORK> {
  constructor(message: string) {
    super(UNFIT_WORK, message)
  }
}

/** A function of `migrateWork` has passed over a value [ignored-value-is-not-converted]. */
export class IgnoredValue extends UnfitWork {}

/** What a conversion needs to know of a class. */
export interface WorkReader {
  readonly name: string
  readonly type: ActorClass
  readonly version: number
  /** The version that new alarms, sends and other stored work of the class are marked with [work-knows-its-version]. */
  readonly workVersion: number
}

/** A send, an alarm or a dead letter. `args` and `init`, the arguments of the constructor, are encoded. */
export interface StoredCall {
  readonly method: string
  readonly args: Uint8Array
  readonly init?: Uint8Array | undefined
  /** Undefined if the arguments are right for every version. */
  readonly version?: number | undefined
}

export const hasArguments = (encoded: Uint8Array | undefined): encoded is Uint8Array =>
  encoded !== undefined && encoded.length > EMPTY_LIST_BYTES

/** The lowest version since which work is declared unchanged [work-knows-its-version]. Throws BAD_INPUT for a bad entry. */
export function workVersionOf(name: string, { migrateWork = {} }: ActorClass, version: number): number {
  const isEntry = ([from, entry]: [string, unknown]): boolean =>
    /^(0|[1-9]\d*)$/.test(from) &&
    from !== `${version}` &&
    (entry === UNCHANGED || typeof entry === 'function')
  if (typeof migrateWork !== 'object' || migrateWork === null || !Object.entries(migrateWork).every(isEntry))
    throw new MeshError(
      'BAD_INPUT',
      `${name}.migrateWork must be an object whose keys are other versions than its own, ${version}, each with a function or 'unchanged': static migrateWork = { ${Math.abs(version - 1)}: 'unchanged' }`,
    )
  let lowest = version
  while (migrateWork[lowest - 1] === UNCHANGED) lowest--
  return lowest
}

export const needsConversion = (reader: WorkReader, version: number | undefined): version is number =>
  version !== undefined && (version < reader.workVersion || version > reader.version)

/** The call's arguments, converted for the version of `reader`. Throws UnfitWork. */
export function argumentsFor(
  reader: WorkReader,
  { method, args, version }: StoredCall,
  makeRef: MakeRef,
): Uint8Array {
  if (!needsConversion(reader, version) || !hasArguments(args)) return args
  return converted(reader, { method, args, results: new Map() }, version, makeRef).args
}

/** Converts a value that `migrateWork` gets as the only argument of `method`. Throws IgnoredValue, or another UnfitWork. */
export function valueFor(
  reader: WorkReader,
  {
    method,
    value,
    version,
  }: { readonly method: string; readonly value: Uint8Array; readonly version: number },
  makeRef: MakeRef,
): Uint8Array {
  if (!needsConversion(reader, version)) return value
  const args = encodeUser([decodeUser(value, makeRef)], 'arguments').slice()
  const work = converted(reader, { method, args, results: new Map() }, version, makeRef, mustHandle)
  return encodeUser((decodeUser(work.args, makeRef) as unknown[])[0], 'arguments')
}

type Migration = (work: StoredWork) => StoredWork | typeof UNCHANGED

/** The same function, which throws IgnoredValue if it has neither read nor replaced the first argument. */
const mustHandle =
  (migration: Migration, name: string): Migration =>
  (work) => {
    const { args, method } = work
    let [value] = args
    let isHandled = false
    Object.defineProperty(args, 0, {
      get() {
        isHandled = true
        return value
      },
      set(next) {
        isHandled = true
        value = next
      },
    })
    const result = migration(work)
    if (result === UNCHANGED || isHandled || result?.args !== args || args.length === 0) return result
    throw new IgnoredValue(
      `${name} has ignored the argument of ${method}, which may mean something else now. Deploy one that converts it, or that begins with: if (work.method === '${method}') return 'unchanged'`,
    )
  }

/** The arguments of a constructor, with their version if the maker of the reference had the class. */
type VersionedInit = Pick<StoredCall, 'args' | 'version'>

const versionedInit = object<VersionedInit>({ args: bytes, version: optional(count) })

/** The `init` of a reference: `args` alone if the version is unknown [references-know-their-version]. */
export const withVersion = (args: Uint8Array, version: number | undefined): Uint8Array =>
  version === undefined ? args : encode({ args, version })

/** Reads the result of {@link withVersion}. Unreadable bytes count as arguments, so the actor's start refuses them. */
export const splitVersion = (init: Uint8Array): VersionedInit =>
  tryRead(() => versionedInit(decodeArguments(init, undefined)), init) ?? { args: init }

/** The constructor's arguments, converted for `reader`. `ofSend` applies if `init` has no version. Throws UnfitWork. */
export function constructorArgumentsFor(
  reader: WorkReader,
  init: Uint8Array,
  makeRef: MakeRef,
  ofSend?: number,
): Uint8Array {
  if (!hasArguments(init)) return init
  const { args, version = ofSend } = splitVersion(init)
  return argumentsFor(reader, { method: 'constructor', args, version }, makeRef)
}

/** For a call that creates its actor: also converts the arguments of the constructor. Throws UnfitWork. */
export function creatingCallFor<Call extends StoredCall>(
  reader: WorkReader,
  call: Call,
  makeRef: MakeRef,
): Call {
  const { init, version } = call
  if (!hasArguments(init)) return call
  return {
    ...call,
    init: constructorArgumentsFor(reader, init, makeRef, version),
    args: argumentsFor(reader, call, makeRef),
    version: undefined,
  }
}

interface EncodedWork {
  readonly method: string
  readonly args: Uint8Array
  /** By the names of the steps. */
  readonly results: ReadonlyMap<string, Uint8Array>
}

/** Each entry of `migrateWork` brings the work one version closer to that of the class. Throws UnfitWork. */
export function converted(
  { name, type, version }: WorkReader,
  stored: EncodedWork,
  from: number,
  makeRef: MakeRef,
  checked = (migration: Migration, _name: string): Migration => migration,
): EncodedWork {
  const { method } = stored
  const what = `work for ${name}.${method} has the arguments or results of version ${from}`
  let work = stored
  for (let at = from; at !== version; at += Math.sign(version - from)) {
    const entry = type.migrateWork?.[at]
    if (entry === undefined)
      throw new UnfitWork(
        `${what}, but the class has version ${version}. Deploy it with static migrateWork = { ${at}: 'unchanged' } if they mean the same, or else with { ${at}: (work) => … }, which converts them`,
      )
    if (typeof entry !== 'function') continue
    try {
      const result = checked(entry as Migration, `${name}.migrateWork[${at}]`)(decoded(work, makeRef))
      if (result !== UNCHANGED) work = encoded(result, stored)
    } catch (error) {
      if (error instanceof IgnoredValue) throw error
      throw new UnfitWork(
        `${what}, and ${name}.migrateWork[${at}] failed for them: ${reasonOf(error)}. Deploy one that handles them`,
      )
    }
  }
  return work
}

const decoded = ({ method, args, results }: EncodedWork, makeRef: MakeRef): StoredWork => ({
  method,
  args: decodeUser(args, makeRef) as unknown[],
  results: Object.fromEntries(Array.from(results, ([step, value]) => [step, decodeUser(value, makeRef)])),
})

function encoded(work: StoredWork, { method, results }: EncodedWork): EncodedWork {
  if (types.isPromise(work)) work.catch(() => {}) // Nobody awaits the promise, so a rejection would be unhandled.
  const steps = [...results.keys()]
  const hasSteps = steps.every((step) => Object.hasOwn(work?.results ?? {}, step))
  if (work?.method !== method || !Array.isArray(work.args) || !hasSteps)
    throw new TypeError('it must return the work at once, with the same method and the same names of results')
  return {
    method,
    args: encodeUser(work.args, 'arguments').slice(),
    results: new Map(steps.map((step) => [step, encodeUser(work.results[step], 'result').slice()])),
  }
}
