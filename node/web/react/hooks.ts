// Each render makes new references and watches. So the hooks go by their keys, and not by the objects.

// biome-ignore-all lint/correctness/useExhaustiveDependencies: a key stands for its object

import { useMemo, useSyncExternalStore } from 'react'
import type { ClientWatch, ClientWatchState } from '../client/types.ts'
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
