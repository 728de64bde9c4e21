// Clients outside the mesh, which repeat their calls through any peer: while they run, after errors, and after answers.
// Each call has a key or a number in a session, and adds its token to one actor; most add it to a second one, too. In
// the end all are repeated until they are answered. Then each token must be there once, where all its answers said.

import { actorKey } from '../../mesh/ids.ts'
import { Actor } from '../../node/api/actor.ts'
import { ActorError, CodedError } from '../../node/api/errors.ts'
import { SESSION } from '../../node/kernel/call/internal-options.ts'
import { sleep } from '../../node/ports/timing.ts'
import type { Runtime } from '../../node/runtime.ts'
import type { SimMesh, SimPeer } from '../../testnet/in-process/mesh.ts'
import { lastCall } from './last-calls.ts'
import type { Named } from './looking-back.ts'
import type { Profile } from './profile.ts'

export const KEYED_TYPE = 'Keyed'
/** The longest pause of a method, in which faults can find it half done. */
const PAUSE_MS = 60
/** These clients pause this many times as long as those of ledgers, so that they add little to the cost of a seed. */
const SLOWER = 4
/** With more unanswered calls, the clients only repeat them. */
const MOST_OPEN = 4

interface Request {
  readonly token: number
  readonly isInSession: boolean
  readonly does: 'calls' | 'returns' | 'throws'
}

/** The token's index at each of the two actors; -1 if it is not there, and undefined if it may be there once. */
type Places = readonly [number, number | undefined]

export class KeyedWork {
  readonly wrong: string[] = []
  readonly actors: readonly Named[] = ['front', 'back'].map((name) => ({
    type: KEYED_TYPE,
    name,
    key: actorKey(KEYED_TYPE, name),
  }))
  readonly #profile: Profile
  readonly #random: () => number
  readonly #requests: Request[] = []
  /** Those without an answer, the oldest first. */
  readonly #open = new Set<Request>()
  readonly #answers: (readonly [Request, Places])[] = []
  running = true

  constructor(profile: Profile, random: () => number) {
    this.#profile = profile
    this.#random = random
  }

  /** The classes for a new process. */
  classes({ clock }: SimPeer) {
    const pause = (): Promise<void> => sleep(clock, this.#random() * PAUSE_MS)
    class Keyed extends Actor<{ tokens: number[] }> {
      override state = { tokens: [] as number[] }

      async order(token: number, does: Request['does']): Promise<Places> {
        const there = does === 'calls' ? await this.context.actor(KEYED_TYPE, 'back').add!(token) : -1
        const here = this.add(token)
        await pause()
        if (does === 'throws') throw new Error('boom')
        return [here, there as number]
      }
      add(token: number): number {
        return this.state.tokens.push(token) - 1
      }
      all(): number[] {
        return this.state.tokens
      }
    }
    return [Keyed]
  }

  start(mesh: SimMesh, peer: SimPeer, runtime: Runtime): void {
    const isAlive = (): boolean => mesh.peers.get(peer.id) === peer
    const later = (): void =>
      void mesh.clock.set(this.#profile.paceMs * SLOWER * 2 * this.#random(), async () => {
        if (!isAlive() || !this.running) return
        await this.#call(runtime, this.#next(), isAlive)
        later()
      })
    later()
  }

  /** Gets the missing answers, and compares all answers with the last states. */
  async finish(mesh: SimMesh, peer: SimPeer, runtime: Runtime, ms: number): Promise<void> {
    const answer = async (request: Request): Promise<void> => {
      await this.#call(runtime, request, () => true)
      if (this.#open.has(request)) await sleep(peer.clock, 1000).then(() => answer(request))
    }
    const read = ({ type, name }: Named): Promise<number[]> =>
      lastCall(mesh, peer, () => runtime.call(type, name, 'all', [], { timeoutMs: ms })) as Promise<number[]>
    await mesh.await(Promise.all([...this.#open].map(answer)), ms)
    const states = await mesh.await(Promise.all(this.actors.map(read)), 2 * ms)
    for (const [{ token }, places] of this.#answers)
      for (const [index, tokens] of states.entries()) {
        const [first, last] = [tokens.indexOf(token), tokens.lastIndexOf(token)]
        if (first === (places[index] ?? first) && last === first) continue
        const where = `${this.actors[index]!.key} has it first at ${first} and last at ${last}`
        this.wrong.push(
          `[exactly-once-in-state]: an answer had keyed call ${token} at ${places[index]}, but ${where}`,
        )
      }
  }

  #next(): Request {
    const draw = this.#random()
    const among =
      draw < 0.15 ? this.#requests : draw < 0.5 || this.#open.size >= MOST_OPEN ? [...this.#open] : []
    const repeated = among[Math.floor(this.#random() * among.length)]
    if (repeated !== undefined) return repeated
    const kind = this.#random()
    const does = kind < 0.7 ? 'calls' : kind < 0.9 ? 'returns' : 'throws'
    const request: Request = { token: this.#requests.length, isInSession: this.#random() < 0.5, does }
    this.#requests.push(request)
    this.#open.add(request)
    return request
  }

  async #call(runtime: Runtime, request: Request, isAlive: () => boolean): Promise<void> {
    const { token, isInSession, does } = request
    const floor = Math.min(token, ...[...this.#open].map((open) => open.token))
    const options = {
      timeoutMs: this.#profile.callTimeoutMs,
      ...(isInSession ? { [SESSION]: { id: 'one', n: token, floor } } : { idempotencyKey: String(token) }),
    }
    let places: Places = [-1, -1]
    try {
      places = (await runtime.call(KEYED_TYPE, 'front', 'order', [token, does], options)) as Places
    } catch (error) {
      const hasThrown = error instanceof ActorError && error.message === 'boom'
      const isFault =
        error instanceof CodedError && !(error instanceof ActorError) && error.code !== 'KEY_REUSED'
      // Three kills in a row can quarantine the second actor's work, so that the call to it fails [quarantine-is-a-pause].
      const isHeldUp = error instanceof ActorError && /its own call failed.* quarantined/.test(error.message)
      if (!hasThrown && !isFault && !isHeldUp && isAlive()) this.wrong.push(`keyed call ${token}: ${error}`)
      // A session keeps that error, and a key runs again [throw-frees-key], [interrupted-call-keeps-number].
      if (isHeldUp && isInSession) places = [-1, undefined]
      else if (!hasThrown) return
    }
    if (!isAlive()) return
    this.#answers.push([request, places])
    this.#open.delete(request)
  }
}
