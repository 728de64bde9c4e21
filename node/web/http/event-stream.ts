// A watch as server-sent events. An event is made only when the client can take it, from the newest state: nothing queues.

import { hasCode } from '../../api/errors.ts'
import type { WatchState } from '../../api/watch.ts'
import { ClientCopy } from './encode.ts'
import type { Admitted, GatewayGuard } from './guard.ts'
import { BEAT_MS } from './protocol.ts'
import type { Seat } from './seats.ts'

type State = WatchState<unknown>

const utf8 = new TextEncoder()

/** Waits for the first value, so that a watch that fails at once gets its status. The stream frees the seat. */
export async function eventStream(
  guard: GatewayGuard,
  seat: Seat,
  admitted: Admitted,
  explain: (error: unknown) => string,
): Promise<ReadableStream<Uint8Array>> {
  const {
    seats,
    settings: { limits },
  } = guard
  const { budget, encoding } = admitted
  seats.checkOpen()
  guard.cutOff.check()
  if (seat.evicted) throw seat.evicted
  const unread = budget.hold(0)
  let newest: State
  const copy = new ClientCopy()
  const heard = Promise.withResolvers<void>()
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
    const bytes = utf8.encode(events)
    unread(bytes.length)
    stream.enqueue(bytes)
  }
  const flush = (): void => {
    if (!isWanted) return
    if (failure !== undefined) {
      send(`event: problem\ndata: ${explain(failure.error)}\n\n`)
      stop()
      stream.close()
      return
    }
    const sent = copy.state
    if (sent === newest || (sent === undefined && !newest.hasValue)) return
    if (newest.hasValue && budget.holdings.refusalOf('underWay')) return watch.dropValue()
    try {
      budget.rateForValue(sent).time(() => {
        const { body } = copy.changeTo(newest, encoding)
        send(statusEvent(sent, newest) + (body === undefined ? '' : `data: ${body}\n\n`))
      })
    } catch (error) {
      if (hasCode(error, 'OVERLOADED'))
        watch.dropValue() // [large-watch-rests]
      else fail(error)
    }
  }

  const hear = (state: State): void => {
    newest = state
    heard.resolve()
    if (!state.hasValue) copy.dropValue()
    if (!state.isOver) return flush()
    dropLogin()
    leave?.()
    fail(state.error)
  }
  const watch = guard.watch(admitted, hear, () => isWanted)
  const dropLogin = guard.keepRenewing(admitted, fail)
  let leave: (() => void) | undefined
  seat.end = fail
  try {
    leave = guard.keep(admitted, fail)
    await Promise.race([watch.fresh(), heard.promise])
  } catch (error) {
    fail(error)
  }
  if (failure !== undefined) throw failure.error

  const beats = setInterval(() => send(':\n\n'), BEAT_MS)
  const stalled = setInterval(() => {
    if (isWanted) return
    stop()
    stream.error(new Error('the client reads nothing'))
  }, limits.readTimeoutMs)
  const timers = [beats, stalled].map((timer) => timer.unref())
  const stop = (): void => {
    isWanted = false
    for (const timer of timers) clearInterval(timer)
    watch.close()
    unread(0)
    seats.free(seat)
  }
  return new ReadableStream(
    {
      start(controller) {
        stream = controller
      },
      pull() {
        isWanted = true
        unread(0)
        stalled.refresh()
        flush()
      },
      cancel: stop,
    },
    { highWaterMark: 0 },
  )
}

/** The status comes first, because it says whether the value may have gone back. */
function statusEvent(sent: State | undefined, { live, restarts }: State): string {
  const isAsBefore = live === (sent?.live ?? true) && restarts === (sent?.restarts ?? 0)
  return isAsBefore ? '' : `event: status\ndata: ${JSON.stringify({ live, restarts })}\n\n`
}
