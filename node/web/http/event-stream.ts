// A watch as server-sent events. An event is made only when the client can take it, from the newest state: nothing queues.

import type { Watch, WatchState } from '../../api/watch.ts'
import type { Encoding } from './decode.ts'
import { wholeText } from './encode.ts'
import type { Guard } from './guard.ts'
import { BEAT_MS } from './protocol.ts'
import type { Seat } from './seats.ts'

type State = WatchState<unknown>

interface Watcher {
  readonly encoding: Encoding
  /** Rejects if the user may not watch any more. */
  readonly renew: () => Promise<void>
  /** The text of the problem. */
  readonly explain: (error: unknown) => string
}

const utf8 = new TextEncoder()

/** Waits for the first value, so that a watch that fails at once gets its status. The stream frees the seat. */
export async function eventStream(
  { seats, settings: { limits } }: Guard,
  seat: Seat,
  watch: Watch<unknown>,
  { encoding, renew, explain }: Watcher,
): Promise<ReadableStream<Uint8Array>> {
  seats.checkOpen()
  let newest: State
  let sent: State | undefined
  let failure: { readonly error: unknown } | undefined
  let isWanted = false
  let stream: ReadableStreamDefaultController<Uint8Array>

  const fail = (error: unknown): void => {
    failure ??= { error }
    watch.close()
    flush()
  }
  const send = (events: string): void => {
    if (!isWanted || events === '') return
    isWanted = false
    stream.enqueue(utf8.encode(events))
  }
  const flush = (): void => {
    if (!isWanted) return
    if (failure !== undefined) {
      send(`event: problem\ndata: ${explain(failure.error)}\n\n`)
      stop()
      stream.close()
      return
    }
    try {
      const events = eventsBetween(sent, newest, encoding)
      sent = newest
      send(events)
    } catch (error) {
      fail(error)
    }
  }

  seat.end = fail
  const first = watch.fresh()
  watch.subscribe((state) => {
    newest = state
    if (state.isOver) fail(state.error)
    else flush()
  })
  await first.catch((error: unknown) => {
    watch.close()
    throw error
  })

  const beats = setInterval(() => send(':\n\n'), BEAT_MS)
  const renewals = setInterval(() => renew().catch(fail), limits.renewMs)
  const stalled = setInterval(() => {
    if (isWanted) return
    stop()
    stream.error(new Error('the client reads nothing'))
  }, limits.readTimeoutMs)
  const timers = [beats, renewals, stalled].map((timer) => timer.unref())
  const stop = (): void => {
    isWanted = false
    for (const timer of timers) clearInterval(timer)
    watch.close()
    seats.free(seat)
  }
  return new ReadableStream(
    {
      start(controller) {
        stream = controller
      },
      pull() {
        isWanted = true
        stalled.refresh()
        flush()
      },
      cancel: stop,
    },
    { highWaterMark: 0 },
  )
}

/** The status comes first, because it says whether the value may have gone back. */
function eventsBetween(sent: State | undefined, state: State, encoding: Encoding): string {
  const { live, restarts, value } = state
  const isAsBefore = live === (sent?.live ?? true) && restarts === (sent?.restarts ?? 0)
  const status = isAsBefore ? '' : `event: status\ndata: ${JSON.stringify({ live, restarts })}\n\n`
  return sent !== undefined && Object.is(sent.value, value)
    ? status
    : `${status}data: ${wholeText(state, encoding)}\n\n`
}
