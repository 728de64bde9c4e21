// Finds out whether a checkpoint has been returned through a second method of the class.
//
//     buy(steps)   { this.state.credits -= 1; return this.train(steps) }
//     train(steps) { …; return this.checkpoint() }
//
// The author of `train` expects `train` to go on. But the call is one of `buy`, which would take a credit at every checkpoint
// [checkpoint-repeats-no-caller]. Nothing in JavaScript tells a function who has called it, so each method of the class gets a
// wrapper that looks at the method's result.
//
// - [wrapper-changes-nothing] A wrapper returns the method's own result, and adds no reaction to a promise. A reaction would
//   shift the order of microtasks, cut asynchronous stack traces, or hide an unhandled rejection. So promises are only noted,
//   and looked into after a checkpoint. The wrapper takes the method's place in its prototype, where `super.train()` finds it too.
//
// `#private` methods and functions in fields have no place in a prototype. They count as part of the method that calls them.

import { inspect, types } from 'node:util'
import { Actor } from '../../api/actor.ts'
import { Checkpoint, currentScope, type InnerPromise } from '../call/scope.ts'
import type { TypeInfo } from '../type/type-info.ts'

type Method = (...args: unknown[]) => unknown

/** By wrapper, the method that it calls. */
const originals = new WeakMap<Method, Method>()
/** Each node describes its types anew. So a method that a test has replaced between two meshes gets a new wrapper. */
const watched = new WeakSet<TypeInfo>()
/** How many promises all wrappers have noted. A method that began at a higher count began later. */
let noted = 0

/** The method behind a wrapper. The called method needs no wrapper, so a plain call has no further frame in its stack. */
export const unwrapped = (method: Method): Method => originals.get(method) ?? method

/** Wraps the methods of the class and of its bases. Call it before the constructor, which may bind them. */
export function watchMethods(info: TypeInfo): void {
  if (watched.has(info)) return
  watched.add(info)
  for (let owner = info.type.prototype; owner !== Actor.prototype; owner = Object.getPrototypeOf(owner))
    for (const name of Object.getOwnPropertyNames(owner)) {
      const method: unknown = Object.getOwnPropertyDescriptor(owner, name)?.value
      // An override of `checkpoint` returns every checkpoint, and is no second method.
      if (typeof method !== 'function' || !info.allMethods.has(name) || name === 'checkpoint') continue
      if (!originals.has(method as Method))
        Reflect.defineProperty(owner, name, { value: wrapperOf(name, method as Method) })
    }
}

function wrapperOf(name: string, method: Method): Method {
  const { wrapper } = {
    wrapper(this: unknown, ...args: unknown[]): unknown {
      const began = noted
      const result: unknown = Reflect.apply(method, this, args)
      if (typeof result !== 'object' || result === null) return result
      if (Checkpoint.is(result)) result.returnedBy.push(name)
      else if (types.isPromise(result)) note(this, { method: name, promise: result, began })
      return result
    },
  }
  // The wrapper inherits the method's name and length, and whatever a decorator or a spy has put on the method.
  Reflect.deleteProperty(wrapper, 'name')
  Reflect.deleteProperty(wrapper, 'length')
  Object.setPrototypeOf(wrapper, method)
  Object.defineProperty(wrapper, 'toString', {
    value: () => String(method),
    configurable: true,
    writable: true,
  })
  originals.set(wrapper, method)
  return wrapper
}

/**
 * A loop may call a helper millions of times, and each promise holds its result. So a run keeps only two promises of each method:
 * that of the latest call, and that of the earliest, which is the outermost of a recursion.
 */
function note(actor: unknown, inner: InnerPromise): void {
  const scope = currentScope()
  if (scope?.checkpointer === undefined || scope.owner !== actor) return
  noted++
  scope.innerPromises ??= new Map()
  const known = scope.innerPromises.get(inner.method)
  if (known === undefined) scope.innerPromises.set(inner.method, { earliest: inner, latest: inner })
  else if (inner.began <= known.earliest.began) known.earliest = inner
  else known.latest = inner
}

/** The innermost method, other than `running`, that has returned `checkpoint`. Call it once `running` has returned it. */
export function innerMethodOf(
  checkpoint: Checkpoint,
  running: string,
  promises: Iterable<{ readonly earliest: InnerPromise; readonly latest: InnerPromise }> = [],
): string | undefined {
  const candidates = [...promises].flatMap(({ earliest, latest }) => [earliest, latest])
  const carriers = candidates.filter(({ promise }) => isFulfilledWith(promise, checkpoint))
  const innermostFirst = carriers.toSorted((a, b) => b.began - a.began).map(({ method }) => method)
  return [...checkpoint.returnedBy, ...innermostFirst].find((method) => method !== running)
}

/** `inspect` is the only way to the value of a promise that adds no reaction [wrapper-changes-nothing]. */
function isFulfilledWith(promise: Promise<unknown>, checkpoint: Checkpoint): boolean {
  let isShown = false
  const show = (): string => {
    isShown = true
    return ''
  }
  Reflect.set(checkpoint, inspect.custom, show)
  try {
    inspect(promise, { depth: 0, maxStringLength: 0, customInspect: true })
  } catch {} // The promise has a value of the app, whose own `inspect` has thrown.
  return isShown
}
