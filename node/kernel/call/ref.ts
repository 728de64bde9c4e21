// References: objects with the methods of the actor's class, each of which makes a call. A reference is a value: in a
// state, an argument or a result, it is stored as the type and name of its actor. So most options are refused then [options-never-travel].

import { OPTIONS, Reference, type Referent } from '../../../checkpoint/records/reference.ts'
import { type ActorKey, actorKey } from '../../../mesh/ids.ts'
import type { AnyRef } from '../../api/actor.ts'
import type { CallOptions } from '../../api/call-options.ts'
import type { ActorSocket, ConnectOptions } from '../../api/connections.ts'
import { MeshError } from '../../api/errors.ts'
import type { ActorHistory, HistoryOptions } from '../../api/history.ts'
import { checkDefined, checkOptions, FLAG, type OptionRule, SIGNAL, TIMEOUT } from '../../api/option-names.ts'
import type { ActorStatus } from '../../api/status.ts'
import type { Watch } from '../../api/watch.ts'
import { withExecuted } from './executed.ts'
import { refuseKey } from './keys.ts'
import type { OwnerScope } from './through.ts'

/** The operations behind a reference. */
export interface Invoke {
  call(method: string, args: readonly unknown[], options: CallOptions): Promise<unknown>
  send(method: string, args: readonly unknown[], options: CallOptions): Promise<void>
  watch(method: string, args: readonly unknown[], options: CallOptions): Watch<unknown>
  connect(given: ConnectOptions | undefined, options: CallOptions): ActorSocket
  /** These two serve `node.admin` and `hostOf` of a test mesh, and are missing in a worker. */
  status?(): ActorStatus | undefined
  history?(options?: HistoryOptions): Promise<ActorHistory>
}

/**
 * Names that JavaScript itself looks up when an object is awaited or printed, which must not make a call. So references
 * cannot call methods with these names.
 */
export const NOT_METHODS: ReadonlySet<string> = new Set([
  'then',
  'toJSON',
  'constructor',
  'prototype',
  '__proto__',
])

const THROUGH = Symbol('through')
const INVOKE = Symbol('invoke')

/** A symbol gives access, because each name that a reference reserves is lost to the actor's methods. */
export const invokeOf = (ref: object): Invoke => Reflect.get(ref, INVOKE)

/** The same reference, whose calls, sends and watches start inside `through`. */
export const madeThrough = (ref: AnyRef, through: OwnerScope): AnyRef => Reflect.get(ref, THROUGH)(through)

function cancelledBy(lifetime: AbortSignal | undefined, options: CallOptions): CallOptions {
  if (lifetime === undefined) return options
  return { ...options, signal: options.signal ? AbortSignal.any([options.signal, lifetime]) : lifetime }
}

const passing = (invoke: Invoke, key: ActorKey, through: OwnerScope): Invoke => ({
  ...invoke,
  call: (method, args, options) =>
    through.request(() => invoke.call(method, args, cancelledBy(through.lifetimeFor?.(key), options)), key),
  send: (...send) =>
    through.request(() => {
      through.lifetimeFor?.(key)
      return invoke.send(...send)
    }) as Promise<void>,
  watch: (...watch) => through.watch(() => invoke.watch(...watch), key),
})

export const makeRef = (referent: Referent, invoke: Invoke, options: CallOptions = {}): AnyRef =>
  new Proxy(new Reference(referent), new RefHandler(referent, invoke, options)) as unknown as AnyRef

/** Most references serve one call, so each member is made when it is first used. */
class RefHandler implements ProxyHandler<Reference> {
  readonly #referent: Referent
  readonly #invoke: Invoke
  readonly #options: CallOptions
  readonly #members = new Map<string, unknown>()

  constructor(referent: Referent, invoke: Invoke, options: CallOptions) {
    this.#referent = referent
    this.#invoke = invoke
    this.#options = options
  }

  get #key(): ActorKey {
    return actorKey(this.#referent.type, this.#referent.name)
  }

  get(target: Reference, name: string | symbol): unknown {
    if (name === Symbol.toStringTag) return `actor ${this.#key}`
    if (name === Symbol.toPrimitive) return this.#make('toString')
    if (name === THROUGH)
      return (through: OwnerScope) =>
        makeRef(this.#referent, passing(this.#invoke, this.#key, through), this.#options)
    if (name === INVOKE) return this.#invoke
    if (name === OPTIONS) return this.#options
    if (typeof name === 'symbol') return Reflect.get(target, name)
    if (NOT_METHODS.has(name)) return undefined
    if (!this.#members.has(name)) this.#members.set(name, this.#make(name))
    return this.#members.get(name)
  }

  set(_target: Reference, name: string | symbol): never {
    throw new TypeError(
      `${String(name)} can't be set on a reference to ${this.#key}. Call a method that sets it`,
    )
  }

  #make(name: string): unknown {
    const [invoke, options] = [this.#invoke, this.#options]
    if (name === 'with')
      return (more?: CallOptions) => makeRef(this.#referent, invoke, { ...options, ...checkedOptions(more) })
    if (name === 'connect') return (given?: ConnectOptions) => invoke.connect(given, options)
    if (name === 'toString') return () => `[actor ${this.#key}]`
    if (name === 'send' || name === 'watch') return makeWay(name, invoke, options)
    return (...args: unknown[]) => invoke.call(name, args, options)
  }
}

export const CALL_OPTIONS: Readonly<Record<keyof CallOptions, OptionRule | true>> = {
  timeoutMs: TIMEOUT,
  maxRetries: [
    (value) => value === Infinity || (Number.isInteger(value) && (value as number) >= -1),
    'a whole number, or -1 to retry until the timeout',
  ],
  signal: SIGNAL,
  durability: true,
  idempotencyKey: true,
  keyOwner: true,
  mustExist: FLAG,
}

/** Finds options that would otherwise be ignored, or fail with an unclear error. Throws BAD_INPUT. */
export function checkedOptions(options: CallOptions = {}): CallOptions {
  try {
    checkOptions(options, CALL_OPTIONS, 'options')
    checkDefined(options, ['keyOwner'], 'options', 'for keys that all callers share')
  } catch (error) {
    throw withExecuted(error, 'no')
  }
  return options
}

export function checkSendOptions(options: CallOptions, method: string): void {
  if (options.mustExist)
    throw new MeshError(
      'BAD_INPUT',
      `${method} was called by send, which takes no mustExist: give the methods that may create the actor creates: true in options.methods`,
    )
  if (options.durability !== undefined)
    throw new MeshError(
      'BAD_INPUT',
      `${method} was called by send, which returns nothing: call it without durability`,
    )
  refuseKey(
    options,
    `${method} was called by send, which could not tell you of a refusal`,
    'Call the method with it, and await the answer',
  )
}

export function checkDurability(value: unknown): void {
  if (value === undefined || value === 'synced') return
  throw new MeshError(
    'BAD_INPUT',
    `durability is ${JSON.stringify(value)}, but the only durability is 'synced': on the disks of a majority. Write that, or leave it out. To answer before the disks have a change, give the class a relaxed one, such as durability: { everyMs: 100 }`,
  )
}

/** Makes `ref.send` or `ref.watch`. The result can be called too, in case the actor has a method of that name. */
function makeWay(way: 'send' | 'watch', invoke: Invoke, options: CallOptions): unknown {
  return new Proxy((...args: unknown[]) => invoke.call(way, args, options), {
    get(_target, name) {
      if (typeof name === 'symbol' || NOT_METHODS.has(name)) return undefined
      return (...args: unknown[]) => invoke[way](name, args, options)
    },
  })
}
