// Creates an actor in the registry, or its shard. The options come from its class, so a peer without the class asks
// another one. So does a peer that may not host.

import { isError } from '../../../checkpoint/realms.ts'
import type { Keyring } from '../../../checkpoint/records/keyring.ts'
import type { Referent } from '../../../checkpoint/records/reference.ts'
import { bytes, flag, object, text } from '../../../checkpoint/shapes.ts'
import type { ActorKey } from '../../../mesh/ids.ts'
import { peerId } from '../../../mesh/ids.ts'
import type { Member } from '../../../mesh/membership/types.ts'
import { knownNames } from '../../../mesh/peer-names.ts'
import { hasKey } from '../../../mesh/placement/candidates.ts'
import type { CommandResult, GroupOptions, RegistryState } from '../../../mesh/registry/types.ts'
import { BadInputError, UnknownTypeError } from '../../api/errors.ts'
import { type MeshHandle, question, SilentPeer } from '../../driver/mesh-handle.ts'
import { live } from '../../driver/presence.ts'
import { isHost } from '../../driver/rights.ts'
import type { Clock } from '../../ports.ts'
import { encrypted } from '../messages/encryption.ts'
import { isReserved } from '../type/reserved.ts'
import { isSharded, type TypeInfo } from '../type/type-info.ts'
import type { Target } from './target.ts'

/** Time for one attempt. The caller keeps trying until its own time is up. */
const ATTEMPT_MS = 5000
/** Within this time, a peer that has just joined knows the types of the others. */
const TYPE_GRACE_MS = 2000

export interface Created {
  /** Empty if the actor exists now. */
  readonly why: string
  /** Its name or its arguments are at fault, so another attempt is of no use. */
  readonly isBadInput: boolean
}

/** To a peer that has the class. */
export const CREATE = question(
  'create',
  object<Referent>({ type: text(), name: text(), init: bytes }),
  object<Created>({ why: text(), isBadInput: flag }),
  'call',
)

export interface CreationParts {
  readonly mesh: MeshHandle
  readonly clock: Clock
  readonly cipher: Keyring | undefined
}

export class Creation {
  readonly #mesh: MeshHandle
  readonly #clock: Clock
  readonly #running = new Map<ActorKey, { readonly init: Uint8Array; readonly why: Promise<string> }>()
  readonly #waiting = new Map<ActorKey, Set<() => void>>()
  readonly #cipher: Keyring | undefined
  readonly #startedAt: number

  constructor({ mesh, clock, cipher }: CreationParts) {
    this.#mesh = mesh
    this.#clock = clock
    this.#cipher = cipher
    this.#startedAt = clock.now()
  }

  /**
   * Makes one attempt. Resolves with the reason why it failed, or an empty text. Throws errors that no further attempt
   * can avoid.
   */
  create(target: Target): Promise<string> {
    const { key, init } = target
    const running = this.#running.get(key) ?? {
      init,
      why: this.#attempt(target).finally(() => this.#running.delete(key)),
    }
    this.#running.set(key, running)
    // All callers take the same number of steps from here, which keeps their order.
    return running.why.catch((error) => {
      if (!(error instanceof BadInputError) || Buffer.compare(running.init, init) === 0) throw error
      return 'an attempt with the arguments of another caller has failed'
    })
  }

  /** Makes an attempt for another peer. */
  async createFor(target: Target): Promise<Created> {
    try {
      return { why: await this.create(target), isBadInput: false }
    } catch (error) {
      if (error instanceof BadInputError) return { why: error.message, isBadInput: true }
      throw error
    }
  }

  /** Puts a call in line for its actor (outgoing-call C13). Returns the function that takes it out. */
  wait(actor: ActorKey, send: () => void): () => void {
    const line = this.#waiting.get(actor) ?? new Set()
    this.#waiting.set(actor, line.add(send))
    return () => {
      line.delete(send)
      if (this.#waiting.get(actor)?.size === 0) this.#waiting.delete(actor)
    }
  }

  /** Sends the calls in line, if the actor has a home by now. */
  sendWaiting(actor: ActorKey): void {
    const line = this.#waiting.get(actor)
    if (line === undefined || !this.#mesh.registry?.actors.groupOf(actor)?.home) return
    this.#waiting.delete(actor)
    for (const send of line) send()
  }

  isRunning(actor: ActorKey): boolean {
    return this.#running.has(actor)
  }

  /** Throws UnknownTypeError if no other peer has the class. */
  checkKnown(type: string): void {
    if (this.#othersWith(type).length > 0 || this.#clock.now() - this.#startedAt <= TYPE_GRACE_MS) return
    const andKey = this.#mesh.registry?.keyId === undefined ? '' : ' and the key of the mesh'
    throw new UnknownTypeError(
      `no peer of the mesh has the class ${type}${andKey}. Start one with that class (${this.#knownTypes()})`,
    )
  }

  async #attempt(target: Target): Promise<string> {
    const isAble = isHost(this.#mesh) && this.#mesh.registry?.keyId === this.#cipher?.keyId
    const { info } = target
    const why = info !== undefined && isAble ? await this.#command(target, info) : await this.#ask(target)
    if (why === '') await this.#mesh.catchUp(ATTEMPT_MS).catch(() => {})
    return why
  }

  async #command({ key, name, init }: Target, info: TypeInfo): Promise<string> {
    // The daemon's peer may be joining right now. A refusal is final, so it must not rest on an old registry.
    if (info.daemon && this.#mesh.registry?.peers.has(peerId(name)) !== true) {
      if (live(this.#mesh).some(({ peer }) => peer === name)) return 'its peer is just joining the mesh'
      try {
        await this.#mesh.catchUp(ATTEMPT_MS)
      } catch {
        return 'its peer is unknown here, and there is no head to ask'
      }
    }
    const options = optionsFor(info, name, this.#mesh.registry)
    const made = encrypted(key, { options, init }, this.#cipher)
    let result: CommandResult
    try {
      result = await this.#mesh.command(
        isSharded(info)
          ? { kind: 'shard', actor: key, options: made.options, home: null }
          : { kind: 'create', again: false, actor: key, ...made, home: null },
        ATTEMPT_MS,
      )
      // This peer refuses by itself, and may not have heard of the actor yet.
      if (!result.ok && result.why === 'not-storable') await this.#mesh.catchUp(ATTEMPT_MS)
    } catch (error) {
      return `creating it failed: ${isError(error) ? error.message : String(error)}`
    }
    if (result.ok || result.why === 'name-taken' || result.why === 'in-shard') return ''
    if (result.why !== 'not-storable') return `the head refused to create it: ${result.detail}`
    if (this.#mesh.registry?.actors.groupOf(key)) return ''
    throw new BadInputError(
      `${key} can't be created: ${result.detail}. Give large data to a method, and not to the constructor`,
    )
  }

  #othersWith(type: string): readonly Member[] {
    const keyId = this.#mesh.registry?.keyId
    return this.#mesh
      .members()
      .filter(
        (member) =>
          member.liveness === 'alive' &&
          member.peer !== this.#mesh.self &&
          member.description.types.includes(type) &&
          hasKey(member.description, keyId),
      )
  }

  async #ask({ type, name, init }: Target): Promise<string> {
    this.checkKnown(type)
    for (const { peer } of this.#othersWith(type)) {
      try {
        const { why, isBadInput } = await this.#mesh.ask(peer, CREATE, { type, name, init }, ATTEMPT_MS)
        return isBadInput ? Promise.reject(new BadInputError(why)) : why
      } catch (error) {
        const { message } = error as Error
        if (!(error instanceof SilentPeer)) return message
        if (error.wasAsked) return `${knownNames(this.#mesh)(peer)} ${message}`
      }
    }
    return `no connected peer has the class ${type}`
  }

  #knownTypes(): string {
    const types = new Set(
      this.#mesh
        .members()
        .flatMap((member) => member.description.types)
        .filter((type) => !isReserved(type)),
    )
    return types.size === 0 ? 'no classes are known' : `known are ${[...types].sort().join(', ')}`
  }
}

/**
 * The registry's options for an actor with that name (daemons D1). Throws BadInputError if a daemon's name is not the
 * ID of a peer in the mesh.
 */
export function optionsFor(
  { name: type, options, daemon }: TypeInfo,
  name: string,
  registry: RegistryState | undefined,
): GroupOptions {
  if (!daemon) return options
  if (registry?.peers.has(peerId(name)) !== true)
    throw new BadInputError(
      `${type} is a daemon, so each peer has one, which is named by the peer's ID. ${JSON.stringify(name)} is not the ID of a peer in this mesh: node.daemons(${type}) lists all`,
    )
  return { ...options, placement: { ...options.placement, peer: peerId(name) } }
}
