// Keeps the stored state of one actor fresh for live queries (watches/inputs.ts), and never starts that actor.
//
// Its owner only says that something may have changed, in a stream for which no method runs. The state then comes like any
// other read of states, so the same rules hold for its version and for who may see it.

import type { ActorKey } from '../../../../mesh/ids.ts'
import { hasCode } from '../../../api/errors.ts'
import type { WatchState } from '../../../api/watch.ts'
import { ON_COST } from '../../../kernel/call/internal-options.ts'
import { Backoff, Debounce, sleep } from '../../../ports/timing.ts'
import type { FollowedInput, WatchRelay } from '../../watches/reader.ts'
import { NO_COMMITS, NOT_BEGUN } from '../../watches/subscription.ts'
import type { Followed } from '../feed/changes.ts'
import { type QueryParts, RETRY_MS, STALE_MS } from '../parts.ts'
import { attemptStates } from './state-reads.ts'

type Listener = (state: WatchState<unknown>) => void

export interface WatchedState {
  readonly followed: Followed
  readonly actor: ActorKey
  readonly cut: number | undefined
  /** Begins a watch that gets a new value whenever the actor may have changed. */
  readonly followChanges: (listener: Listener) => FollowedInput
}

/** A state of a newer version is unavailable only until the deployment has reached this host. An error would end the watch. */
const whyToWait = (error: unknown): string | Promise<never> =>
  hasCode(error, 'ACTOR_UNAVAILABLE') ? error.message : Promise.reject(error)

/** Follows one stored state. The listener's values are `{ state, unfit }`. */
export function followState(
  parts: QueryParts,
  { followed, actor, cut, followChanges }: WatchedState,
  listener: Listener,
  { onCost }: WatchRelay,
): FollowedInput {
  const { clock, readers } = parts
  const awaitingFresh: (() => void)[] = []
  let state: WatchState<unknown> = NOT_BEGUN
  /** `heard` is the last state of `followChanges`. `loaded` is the value that it had when the newest read began. */
  let heard: WatchState<unknown> = NOT_BEGUN
  let loaded: unknown
  let phase: 'idle' | 'loading' | 'stopped' = 'idle'
  let why = ''
  let commits = NO_COMMITS
  const tell = (changes: Partial<WatchState<unknown>>): void => {
    state = { ...state, ...changes }
    if (phase !== 'stopped') listener(state)
  }
  const stale = new Debounce(clock, STALE_MS, () => state.live && tell({ live: false }))

  const loadAll = async (): Promise<void> => {
    const pause = new Backoff(...RETRY_MS)
    while (phase === 'loading' && (loaded !== heard.value || awaitingFresh.length > 0)) {
      const [change, awaited] = [heard.value, awaitingFresh.length]
      const found = await attemptStates(
        parts,
        { ...followed, cut },
        [actor],
        onCost ? { [ON_COST]: onCost } : {},
      ).catch(whyToWait)
      why = typeof found === 'string' ? found : ''
      if (typeof found === 'string') {
        if (phase === 'loading') stale.ask()
        await sleep(clock, pause.next())
        continue
      }
      loaded = change
      commits = { committed: found[0]!.committed!, by: changes.commits().by }
      stale.stop()
      tell({ value: { state: found[0]!.state, unfit: found[0]!.unfit }, hasValue: true, live: heard.live })
      for (const resolve of awaitingFresh.splice(0, awaited)) resolve()
    }
    if (phase === 'loading') phase = 'idle'
  }
  const load = (): void => {
    if (phase !== 'idle') return
    phase = 'loading'
    readers.reading(loadAll()).catch((error: Error) => tell({ isOver: true, error }))
  }
  const changes = followChanges((next) => {
    heard = next
    if (next.isOver) commits = changes.commits()
    if (next.isOver) return tell({ isOver: true, error: next.error })
    if (next.value !== loaded) load()
    if (state.hasValue && next.live !== state.live && why === '') tell({ live: next.live })
  })
  return {
    why: () => why || changes.why(),
    commits: () => commits,
    fresh: async () => {
      await changes.fresh()
      if (loaded !== heard.value) await new Promise<void>((resolve) => awaitingFresh.push(resolve))
    },
    stop: () => {
      phase = 'stopped'
      stale.stop()
      changes.stop()
    },
  }
}
