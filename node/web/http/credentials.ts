// Guesses whose request this is before the app's `user` has said so, because `user` may cost more than the call.
//
// - [known-credentials-pay-first] A request with the `Authorization` and `Cookie` of an earlier one waits in the lane of
//   that account, and is refused by its budget, without a run of `user`. The guess grants nothing: `user` still decides.
// - [strangers-take-turns] All other requests share one lane, in which addresses take turns, and the credentials of each
//   address. So a flood with one cookie, or with none, delays a newcomer by one request. A flood with ever new cookies
//   cannot be told from newcomers, and delays only them.

import { hash } from 'node:crypto'
import { groupOf } from './accounts.ts'
import { type FairQueue, FairQueueLane } from './fair-queue.ts'
import { gatewayFull, RequestRefused } from './problems.ts'

/** How many credentials are remembered. One account must not push out those of the others. */
const KNOWN = { ofUser: 16, ofGroup: 10_000, ofAll: 50_000 } as const
/** Strangers pause like a user with this use and rate. At full pressure, two hundred of them begin in a second. */
const STRANGERS = { use: 0.25, requestsPerSecond: 6000 } as const
/** The part of the strangers' room beyond which an address, or a credential, that has a request in it gets no further one. */
const ROOM_SHARES = [0.75, 0.5] as const

export const credentialsOf = ({ headers }: Request) => [headers.get('authorization'), headers.get('cookie')]

/** Empty without credentials. */
export function digestOf(request: Request): string {
  const credentials = credentialsOf(request)
  return credentials.some(Boolean) ? hash('sha256', credentials.join('\n'), 'base64url') : ''
}

export class KnownCredentials {
  /** By digest, the least recently used first. `isShared`: several accounts had it, so `user` reads something else. */
  readonly #entries = new Map<string, { readonly account: string; isShared: boolean }>()
  /** The digests of each group and each user without one, in the same order. */
  readonly #ofOwners = new Map<string, Set<string>>()

  accountOf(digest: string): string | undefined {
    const entry = this.#entries.get(digest)
    return entry?.isShared ? undefined : entry?.account
  }

  remember(digest: string, account: string): void {
    if (digest === '') return
    const before = this.#entries.get(digest)
    this.#drop(digest)
    const isShared = before !== undefined && (before.isShared || before.account !== account)
    this.#entries.set(digest, { account, isShared })
    const group = groupOf(account)
    const own = this.#ofOwners.get(group || account) ?? new Set()
    this.#ofOwners.set(group || account, own.add(digest))
    if (own.size > (group ? KNOWN.ofGroup : KNOWN.ofUser)) this.#drop(own.values().next().value!)
    if (this.#entries.size > KNOWN.ofAll) this.#drop(this.#entries.keys().next().value!)
  }

  /** `user` has found nobody for these credentials. */
  forget(digest: string): void {
    if (this.accountOf(digest) !== undefined) this.#drop(digest)
  }

  #drop(digest: string): void {
    const account = this.#entries.get(digest)?.account
    if (account === undefined) return
    this.#entries.delete(digest)
    const owner = groupOf(account) || account
    const own = this.#ofOwners.get(owner)!
    if (own.delete(digest) && own.size === 0) this.#ofOwners.delete(owner)
  }
}

export class StrangersLane extends FairQueueLane {
  override readonly isUser = false

  override get use(): number {
    return STRANGERS.use
  }
}

/** [strangers-take-turns] */
export class Strangers {
  readonly #queue: FairQueue
  readonly #root: FairQueueLane
  readonly #room: number
  /** Of each address, and of each credential at an address, while it has requests. */
  readonly #lanes = new Map<string, { readonly lane: FairQueueLane; requests: number }>()
  #requests = 0

  /** `room`: how many requests may wait for their turn or for `user`. */
  constructor(queue: FairQueue, room: number) {
    this.#queue = queue
    this.#root = new StrangersLane(queue, STRANGERS.requestsPerSecond)
    this.#room = room
  }

  /** Runs `identify` in its turn. Undefined if there was no turn. Rejects with RequestRefused if there is no room. */
  async inTurn<Result>(
    network: string,
    digest: string,
    timeoutMs: number,
    identify: () => Promise<Result>,
  ): Promise<Result | undefined> {
    const names = [network, `${network} ${digest}`]
    if (this.#requests >= this.#room) throw gatewayFull()
    if (names.some((name, at) => this.#lanes.has(name) && this.#requests >= this.#room * ROOM_SHARES[at]!))
      throw crowded()
    let lane = this.#root
    for (const name of names) {
      const used = this.#lanes.get(name) ?? {
        lane: new FairQueueLane(this.#queue, Infinity, lane),
        requests: 0,
      }
      this.#lanes.set(name, used)
      used.requests++
      lane = used.lane
    }
    this.#requests++
    try {
      return (await lane.turn(timeoutMs)) ? await identify() : undefined
    } finally {
      this.#requests--
      for (const name of names) if (--this.#lanes.get(name)!.requests === 0) this.#lanes.delete(name)
    }
  }

  /** These credentials are known now. A page's other requests must not each wait for a round of the flood. */
  dismiss(network: string, digest: string): void {
    this.#lanes.get(`${network} ${digest}`)?.lane.dismiss()
  }
}

export const crowded = (): RequestRefused =>
  new RequestRefused('TOO_MANY_REQUESTS', 'Too many connections are waiting for their login.')
