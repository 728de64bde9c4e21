// Each render makes new references and watches. So the hooks go by their keys, and not by the objects.

// biome-ignore-all lint/correctness/useExhaustiveDependencies: a key stands for its object

import { useInsertionEffect, useMemo, useRef, useSyncExternalStore } from 'react'
import { NOT_CONNECTED } from '../client/actor-connection.ts'
import type {
  ClientConnection,
  ClientConnectionStatus,
  ClientWatch,
  ClientWatchState,
} from '../client/types.ts'
import { NOTHING_YET } from '../client/watches.ts'

/**
 * Renders again whenever the watch changes. Write it inline: `useWatch(room.watch.view())`. With another actor or other
 * arguments it begins anew, without a value. On a server, and for `undefined`, it has no value and connects to nothing.
 */
export function useWatch<T>(watch: ClientWatch<T> | undefined): ClientWatchState<T> {
  const store = useMemo(() => storeOf(watch), [watch?.key])
  return useSyncExternalStore(store.subscribe, store.state, () => NOTHING_YET)
}

/** Not `watch.state`, which at first is that of other components [sharing-is-unseen]. */
function storeOf<T>(watch: ClientWatch<T> | undefined) {
  let state: ClientWatchState<T> = NOTHING_YET
  return {
    state: () => state,
    subscribe: (onChange: () => void) =>
      watch?.subscribe((next) => {
        state = next
        onChange()
      }) ?? (() => {}),
  }
}

/**
 * Is connected to the actor while the component is shown, and renders again when the status changes, but not for a message.
 * `onMessage` may be a new function in each render. `send` stays the same for one actor, and returns false before the component
 * has mounted. On a server, and for `undefined`, it connects to nothing.
 */
export function useConnection<Input, Output>(
  actor: { readonly '~key': string; connect(): ClientConnection<Input, Output> } | undefined,
  onMessage?: (message: Output) => void,
): ClientConnectionStatus & { readonly send: (message: Input) => boolean } {
  const key = actor?.['~key']
  // Between a render for another actor and its subscription, the old connection must not reach the new `onMessage`.
  const listener = useRef({ key, onMessage })
  useInsertionEffect(() => {
    listener.current = { key, onMessage }
  })
  const store = useMemo(() => {
    let connection: ClientConnection<Input, Output> | undefined
    return {
      send: (message: Input) => connection?.send(message) ?? false,
      status: () => connection?.status ?? NOT_CONNECTED,
      subscribe(onChange: () => void) {
        const own = actor?.connect()
        connection = own
        own?.subscribe((message) => listener.current.key === key && listener.current.onMessage?.(message))
        own?.onStatus(onChange)
        return () => {
          connection = undefined
          own?.close()
        }
      },
    }
  }, [key])
  return { ...useSyncExternalStore(store.subscribe, store.status, () => NOT_CONNECTED), send: store.send }
}
