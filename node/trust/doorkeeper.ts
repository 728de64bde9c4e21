// Connects the credentials to the registry and the network: cuts the links of outsiders, accepts invites, and passes a new
// secret from member to member.
//
// D1 A secret travels only over a direct link, and only to a member. Its sender has applied the command that named it,
//    so it knows of the expulsion that came with it.
// D2 When the secret changes, links to all who are no members end.
// D3 Until its admission, a peer does not believe states of the registry that may be older than its secret. They list
//    peers that were expelled since.

import { isBytes } from '../../checkpoint/realms.ts'
import { list, object, optional, text, tryRead, where } from '../../checkpoint/shapes.ts'
import type { PeerId } from '../../mesh/ids.ts'
import type { RegistryState, RejectReason } from '../../mesh/registry/types.ts'
import { WrongSecretError } from '../api/errors.ts'
import type { MeshDriver } from '../driver/driver.ts'
import { type RefusalCode, refusalText } from '../transport/errors.ts'
import type { LibP2pNetwork } from '../transport/network.ts'
import { SECRET_BYTES } from '../transport/secret.ts'
import type { Standing, Trust } from '../transport/trust.ts'
import type { Credentials } from './credentials.ts'

const SECRET_SERVICE = 'secret'
const ASK_EVERY_MS = 500
/** Less than the joining peer waits for its handshake. */
const REDEEM_MS = 4000

/** A question has the ID of the secret in `want`, which is empty if the peer knows none. An answer has `secrets`. */
interface SecretFrame {
  readonly want?: string
  readonly secrets?: readonly Uint8Array[]
}

const secretFrame = object<SecretFrame>({
  want: optional(text(64)),
  secrets: optional(list(where((value) => isBytes(value) && value.length === SECRET_BYTES, 'a secret'))),
})

const REFUSALS: Partial<Record<RejectReason, RefusalCode>> = {
  'unknown-invite': 'INVITE_WITHDRAWN',
  'invite-used': 'INVITE_USED',
  'invite-expired': 'INVITE_EXPIRED',
}

export class Doorkeeper implements Trust {
  readonly credentials: Credentials
  readonly #driver: MeshDriver
  #network: LibP2pNetwork | undefined
  #asking: NodeJS.Timeout | undefined
  /** For each member, the secret that it last got from this peer. */
  readonly #given = new Map<PeerId, string>()

  constructor(credentials: Credentials, driver: MeshDriver) {
    this.credentials = credentials
    this.#driver = driver
  }

  /** Before the driver starts. */
  start(network: LibP2pNetwork): void {
    this.#network = network
    this.#driver.onRegistry((state) => this.#follow(state))
    this.#driver.onService(SECRET_SERVICE, (from, _boot, body) => this.#received(from, body))
    this.#driver.onWay((peer, way) => {
      if (way === 'link' && this.present === undefined) this.#ask([peer])
    })
    this.#asking = setInterval(() => {
      if (this.present === undefined) this.#ask()
    }, ASK_EVERY_MS).unref()
  }

  async stop(): Promise<void> {
    clearInterval(this.#asking)
    await this.credentials.idle()
  }

  get secrets(): readonly Uint8Array[] {
    return this.credentials.secrets
  }
  get present(): Uint8Array | undefined {
    return this.credentials.present
  }
  get invite(): Trust['invite'] {
    return this.credentials.invite
  }
  standing(peer: PeerId): Standing {
    return this.credentials.standing(peer)
  }

  async redeem(id: string, peer: PeerId, name: string): Promise<RefusalCode | undefined> {
    const result = await this.#driver.command({ kind: 'redeem', id, peer, name, at: Date.now() }, REDEEM_MS)
    const refusal = result.ok ? undefined : REFUSALS[result.why]
    if (!result.ok && refusal === undefined) throw new Error(result.detail)
    return refusal
  }

  expelledBy(peer: PeerId): void {
    if (this.standing(peer) === 'member') this.#end()
  }

  /** Whether the member got the present secret from this peer, and so knows all that came with it. */
  hasGiven(peer: PeerId): boolean {
    return this.#given.get(peer) === this.credentials.wanted?.id
  }

  #end(): void {
    this.#driver.fail(new WrongSecretError(refusalText.EXPELLED))
  }

  #follow(state: RegistryState): void {
    const { credentials } = this
    const before = credentials.wanted
    const mayBeOld =
      this.standing(this.#driver.self) === 'stranger' || (state.access.secret?.n ?? 0) < (before?.n ?? 0)
    if (mayBeOld && !this.#driver.admitted) return // D3
    credentials.follow(state)
    if (credentials.wanted === before) return
    if (this.standing(this.#driver.self) === 'expelled') return this.#end()
    this.#network?.cutOutsiders() // D2
    this.#network?.useSecret()
    this.#ask() // A peer that was given the present secret still lacks the earlier ones.
  }

  #ask(peers?: readonly PeerId[]): void {
    const want = this.credentials.wanted?.id ?? ''
    for (const peer of peers ?? this.#network?.connected().map((link) => link.peer) ?? [])
      this.#send(peer, { want })
  }

  #received(from: PeerId, body: unknown): void {
    const { credentials } = this
    const { want, secrets } = tryRead(secretFrame, body) ?? {}
    if (secrets !== undefined) {
      credentials.receive(secrets)
      this.#network?.useSecret()
    }
    if (want === undefined || this.present === undefined || this.standing(from) !== 'member') return // D1
    if (this.#send(from, { secrets: credentials.shared }) && credentials.wanted)
      this.#given.set(from, credentials.wanted.id)
  }

  /** Not through the driver, which would take a detour (D1). */
  #send(to: PeerId, body: SecretFrame): boolean {
    return this.#network?.sendService(to, { service: SECRET_SERVICE, body }) === true
  }
}
