// The object in a reader (reader.ts) of a class that keeps its state in `this.state`. Its constructor does not run: `onActivate`
// and methods may have changed the fields of the actor's real object since, so the constructor's values would be wrong.

import type { ActorContext, AnyActor } from '../../api/actor.ts'
import { type Instance, withState } from '../../kernel/execute/instance.ts'
import type { TypeInfo } from '../../kernel/type/type-info.ts'

/** Calls `needsObject` at each use of a public field. The use of a private member throws a TypeError by itself. */
export function readingObject({ type }: TypeInfo, context: ActorContext, needsObject: () => never): Instance {
  const members: AnyActor = withState(Object.create(type.prototype, { context: { value: context } }))
  const actor = new Proxy(members, {
    get: (target, key, receiver) => (key in target ? Reflect.get(target, key, receiver) : needsObject()),
    has: (target, key) => key in target || needsObject(),
    getOwnPropertyDescriptor: needsObject,
    ownKeys: needsObject,
    defineProperty: needsObject,
    deleteProperty: needsObject,
  })
  return { actor, initial: () => new Uint8Array() }
}
