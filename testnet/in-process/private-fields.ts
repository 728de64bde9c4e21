// Reads `#private` fields as a debugger does, so that a test mesh finds the parts of a state in them [kept-part-is-loud].
// That takes some 0.2 ms for an object, which is too long for a real peer. The session is in this thread, and opens no port.

import type { Runtime, Session } from 'node:inspector'
import { types } from 'node:util'
import { runInThisContext } from 'node:vm'
import type { PrivateFields } from '../../node/kernel/draft/kept-parts.ts'

/** The prototypes of the objects that have no private fields. All instances of a class have the same ones. */
const withoutFields = new WeakSet<object>([Object.prototype, Array.prototype, Map.prototype, Set.prototype])

/** Null if this process may not be inspected. */
let reader: FieldReader | null | undefined

export const privateFields: PrivateFields = (holder) => {
  const prototype: object | null = types.isProxy(holder) ? null : Object.getPrototypeOf(holder)
  // The inspector would describe each item of a list.
  if (
    prototype === null ||
    withoutFields.has(prototype) ||
    Array.isArray(holder) ||
    ArrayBuffer.isView(holder)
  )
    return []
  if (reader === undefined)
    reader = process.features.inspector && process.permission === undefined ? new FieldReader() : null
  const fields = reader?.read(holder)
  if (fields === undefined) withoutFields.add(prototype)
  return fields ?? []
}

const GROUP = 'private fields'

interface Properties {
  readonly privateProperties?: readonly { readonly name: string; readonly value?: Runtime.RemoteObject }[]
}

class FieldReader {
  readonly #session: Session = new (process.getBuiltinModule('node:inspector').Session)()
  /** Carries objects to the inspector and back. */
  readonly #box: { holder?: object | undefined; values?: object[] | undefined } = {}
  readonly #boxId: string | undefined

  constructor() {
    this.#session.connect()
    // The inspector evaluates in the main context, and a test runner may run this file in another one.
    const main: object = runInThisContext('globalThis')
    const name = 'actor-mesh: private fields'
    Reflect.set(main, name, this.#box)
    this.#boxId = this.#idFrom('Runtime.evaluate', { expression: `globalThis['${name}']` })
    Reflect.deleteProperty(main, name)
  }

  /** Undefined if the object has no private fields at all. */
  read(holder: object): ReturnType<PrivateFields> | undefined {
    this.#box.holder = holder
    try {
      const objectId = this.#onBox('function () { return this.holder }', [])
      const { privateProperties } = this.#post<Properties>('Runtime.getProperties', {
        objectId,
        ownProperties: true,
      })
      if (!privateProperties?.length) return undefined
      const fields = privateProperties.filter(({ value }) => value?.type === 'object' && value.objectId)
      const ids = fields.map(({ value }) => ({ objectId: value?.objectId }))
      if (ids.length > 0) this.#onBox('function (...values) { this.values = values }', ids)
      return fields.map(({ name }, at) => [name, this.#box.values![at]!])
    } finally {
      this.#box.holder = undefined
      this.#box.values = undefined
      this.#post('Runtime.releaseObjectGroup', { objectGroup: GROUP })
    }
  }

  #onBox(functionDeclaration: string, args: readonly object[]): string | undefined {
    const params = { objectId: this.#boxId, functionDeclaration, arguments: args, objectGroup: GROUP }
    return this.#idFrom('Runtime.callFunctionOn', params)
  }

  #idFrom(method: string, params: object): string | undefined {
    return this.#post<{ readonly result: Runtime.RemoteObject }>(method, params).result.objectId
  }

  /** A session in the same thread answers before `post` returns. */
  #post<Answer>(method: string, params: object): Answer {
    const outcome: { error?: Error | null; answer?: unknown } = {}
    this.#session.post(method, params, (error, answer) => Object.assign(outcome, { error, answer }))
    if (outcome.error) throw outcome.error
    return outcome.answer as Answer
  }
}
