// The calls and sends that a method or a transaction makes through references of the node. api/bypass.ts has the rules.
//
// - [node-send-is-named] The log names a send through the node that `this.context` would have taken back at a throw. It is not
//   refused: a plain method may call a library whose callback sends a mail, and that would swallow the refusal.

import { capabilityAt, hasWrite } from '../../../mesh/capabilities.ts'
import { typeOfActor } from '../../../mesh/ids.ts'
import type { RegistryState } from '../../../mesh/registry/types.ts'
import type { AnyRef } from '../../api/actor.ts'
import { Bypass } from '../../api/bypass.ts'
import { isBookkeeping, KV_TYPE } from '../type/reserved.ts'
import { BoundedMap } from './cancellation.ts'
import { withWriters } from './nested-calls.ts'
import { madeThrough } from './ref.ts'
import { asNode, type CallScope, currentScope, withoutScope } from './scope.ts'
import { NO_ARGUMENTS, type Target } from './target.ts'
import { through } from './through.ts'
import { untracked } from './untracked.ts'

/** A caller by a type's name can make up any number of method names. */
const MOST_NAMED_SENDS = 1000

/**
 * Whether a call has to count as a write. A peer without the class or the method asks the `registry`, and a method that no peer has
 * may write.
 */
export function isWriteThroughNode(
  target: Target,
  method: string,
  registry: RegistryState | undefined,
): boolean {
  const { info, type } = target
  if (isBookkeeping(type)) return false
  if (type === KV_TYPE) return method !== 'get' && method !== 'keys' // The node of a process has no built-in classes.
  if (info?.readOnly.has(method))
    return withWriters({ target, method, args: NO_ARGUMENTS }, registry).target.writers !== undefined
  if (info?.allMethods.has(method)) return true
  const classes = [...(registry?.peers.values() ?? [])]
    .flatMap((peer) => capabilityAt(peer, type) ?? [])
    .filter(({ methods }) => methods.includes(method))
  return classes.length === 0 || classes.some((each) => hasWrite(each, method))
}

/** Warns once for each pair of a sending method and a target [node-send-is-named]. */
export class NodeSendWarnings {
  readonly #warn: (text: string) => void
  readonly #named = new BoundedMap(MOST_NAMED_SENDS)

  constructor(warn: (text: string) => void) {
    this.#warn = warn
  }

  /** `target`: the type, with the method if that is known. */
  note(scope: CallScope | undefined, target: string): void {
    if (!scope?.maySend || scope.origin === undefined) return
    const sender = `${typeOfActor(scope.origin.actor)}.${scope.origin.method || 'onActivate'}`
    const pair = `${sender} has sent to ${target}`
    if (this.#named.has(pair)) return
    this.#named.add(pair, true)
    this.#warn(
      `${pair} through the node, so the send is delivered even if the method throws. Send through this.context, in a helper through (currentCall()?.context ?? node). If that is meant, send in outside(() => …)`,
    )
  }
}

/**
 * A reference that the app has got in a result is like one from `node.actor` [node-is-never-undone]. `onSend` runs in the scope
 * of each send that is not refused.
 */
export const ofNode = (ref: AnyRef, onSend?: () => void): AnyRef =>
  madeThrough(
    ref,
    through((start, awaited) => {
      if (awaited !== undefined) return asCallOfNode(start)
      if (Bypass.refusing === undefined) onSend?.()
      return untracked(`a send to ${ref}`, true, () => withoutScope(start)) as never
    }),
  )

/** The target of such a reference lacks `isOfNode`. So in a read, a `Bypass` tells the client that the call goes through the node. */
function asCallOfNode<T>(start: () => T): T {
  const scope = currentScope()
  if (!scope?.isRead || scope.transaction) return asNode(start)
  const bypass = new Bypass()
  bypass.call = scope
  return bypass.watch(start)
}
