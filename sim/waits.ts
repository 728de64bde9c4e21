// Clients that repeat a request, one at a time, and record how long they have to wait.

import type { PeerId } from '../mesh/ids.ts'
import type { VirtualClock } from '../testnet/in-process/clock.ts'
import type { ActorMesh } from './actor-mesh.ts'

/** The pause between an answer and the next request. Also after a failure. */
const PAUSE_MS = 50

interface Client {
  readonly ask: () => Promise<unknown>
  /** The time since which the client waits for an answer. */
  since: number
  isWaiting: boolean
  longestMs: number
}

class WaitTimes {
  readonly #clock: VirtualClock
  readonly #clients: readonly Client[]

  constructor(clock: VirtualClock, asks: readonly (() => Promise<unknown>)[]) {
    this.#clock = clock
    this.#clients = asks.map((ask) => ({ ask, since: clock.now, isWaiting: true, longestMs: 0 }))
    for (const client of this.#clients) this.#ask(client)
  }

  /** The longest wait of any client so far, including the current ones. */
  get longestMs(): number {
    const waits = this.#clients.map(({ longestMs, isWaiting, since }) =>
      isWaiting ? Math.max(longestMs, this.#clock.now - since) : longestMs,
    )
    return Math.max(...waits)
  }

  #ask(client: Client): void {
    const { now } = this.#clock
    if (!client.isWaiting) client.since = now
    client.isWaiting = true
    const again = (): void => void this.#clock.set(PAUSE_MS, () => this.#ask(client))
    client.ask().then(() => {
      client.longestMs = Math.max(client.longestMs, this.#clock.now - client.since)
      client.isWaiting = false
      again()
    }, again) // A failed request was not served, so the wait continues.
  }
}

/** Each of these peers calls each of the actors. */
export const calls = (at: ActorMesh, from: readonly PeerId[], actors: readonly string[]): WaitTimes =>
  new WaitTimes(
    at.mesh.clock,
    from.flatMap((id) => actors.map((actor) => () => at.send(id, actor, 'size'))),
  )

/** Each of these peers changes the actor that is named after the next one. */
export const writes = (at: ActorMesh, from: readonly PeerId[]): WaitTimes =>
  new WaitTimes(
    at.mesh.clock,
    from.map(
      (id, n) => () => at.send(id, from[(n + 1) % from.length]!, 'add', [`${id}#${at.mesh.clock.now}`]),
    ),
  )

/** Each of these peers issues commands to the head. */
export const commands = (at: ActorMesh, from: readonly PeerId[]): WaitTimes =>
  new WaitTimes(
    at.mesh.clock,
    from.map((id) => () => at.mesh.peers.get(id)!.driver.command({ kind: 'noop' })),
  )
