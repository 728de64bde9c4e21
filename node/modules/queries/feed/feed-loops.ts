// The change feed that an app gets. Inside a method, a loop over it is like a call that the method makes: it begins when
// the state that the method has seen is durable [output-gate], and it does not outlast the method.
//
// - [finite-pass-names-once] With `follow: false`, each name comes at most once, so that a loop can count or add up. A pass meets
//   a name again if its actor was changed, copied or migrated meanwhile. All that is beyond the cut, and left to the next pass.

import { parseActorKey } from '../../../../mesh/ids.ts'
import { CallCancelledError, MeshUnavailableError, StateError } from '../../../api/errors.ts'
import type { Change, ChangesOptions } from '../../../api/indexes.ts'
import { checkNames } from '../../../api/option-names.ts'
import { outside } from '../../../api/running-call.ts'
import { about } from '../../../kernel/call/call-errors.ts'
import { anySignal, unlessAborted } from '../../../kernel/call/cancellation.ts'
import { currentScope } from '../../../kernel/call/scope.ts'

/** Begins a reader, which lasts until the signal. Returns the function that gives its next change, or undefined at the end. */
export type OpenFeed = (signal: AbortSignal) => ReadNextChange

type ReadNextChange = () => Promise<Change | undefined>

const OVER = { done: true, value: undefined } as const

/** Throws BadInputError. Each loop over the result is a reader of its own. */
export function feedLoops(type: string, options: ChangesOptions, open: OpenFeed): AsyncIterable<Change> {
  checkNames(options, { after: true, follow: true, signal: true }, 'options')
  return { [Symbol.asyncIterator]: () => loop(type, options, open) }
}

/** Drops repeated names [finite-pass-names-once]. Reads one ahead, so the last change gets the cursor of the repeats after it. */
export function onceEach(next: ReadNextChange): ReadNextChange {
  const seen = new Set<string>()
  let held: Change | undefined
  return async () => {
    for (;;) {
      const [before, change] = [held, await next()]
      const isRepeat = change !== undefined && seen.has(change.name)
      held = isRepeat ? { ...before!, cursor: change.cursor } : change
      if (change !== undefined) seen.add(change.name)
      if (change === undefined || (before !== undefined && !isRepeat)) return before
    }
  }
}

function loop(type: string, options: ChangesOptions, open: OpenFeed): AsyncIterator<Change> {
  const scope = currentScope()
  const left = new AbortController()
  const signal = anySignal(anySignal(options.signal, scope?.signal), left.signal)!
  const cancelled = (): Error => new CallCancelledError(`the feed of ${type} was cancelled by its signal`)
  let fetch: ReturnType<OpenFeed> | undefined
  const leave = (): typeof OVER => {
    left.abort()
    return OVER
  }
  const next = async (): Promise<IteratorResult<Change>> => {
    if (scope?.open) await scope.pass()
    if (signal.aborted) throw cancelled()
    fetch ??= open(left.signal)
    const value = await unlessAborted(signal, outside(fetch), cancelled)
    if (scope?.open === false)
      throw new StateError(
        `a feed of ${type} was still read when the method that began it had returned. Keep the cursor in the state, and read on from it with this.schedule.every`,
      )
    return value === undefined ? leave() : { done: false, value }
  }
  return {
    next: () =>
      next().catch((error: unknown) => {
        if (left.signal.aborted) return OVER
        leave()
        throw error instanceof MeshUnavailableError ? about(parseActorKey(`${type}.changes`), error) : error
      }),
    // A generator's own `return` would wait for the next change.
    return: async () => leave(),
  }
}
