// Decides with whom this peer has links, and which role each has. A peer is *in touch* while it is admitted and
// hears the head, so that it can ask the registry. Out of touch, it has only its list, which may be old or empty.
//
// - [link-only-listed-keys] In touch, a link opens only for a listed key. A peer with the secret or an invite is listed
//   first.
// - [guests-only-without-head] Out of touch, an unlisted peer can be a guest: one that proves the secret, or one that
//   knows the mesh and answers at a configured address. Otherwise no mesh could be founded, joined, or found
//   again with new members.
// - [recheck-guests] Back in touch, every guest is checked as by [link-only-listed-keys]. Links to peers that are not
//   listed any more end.
// - [member-list-never-goes-back] The list never follows an older state of the registry, such as those that a peer
//   reads after its start. Otherwise an expelled peer is a member again for a moment.
// - [expelled-peer-stops] A peer ends when its registry says that it was expelled. Without a link to any host, the report
//   of two hosts is enough, or that of an admin who is the only other one.

import { createHash } from 'node:crypto'
import { publicKeyFromRaw } from '@libp2p/crypto/keys'
import type { Door } from '../../../mesh/door.ts'
import { machineOf, type PeerId } from '../../../mesh/ids.ts'
import { hasSecret, isExpelled, isOpenInvite, memberOf, roleIn } from '../../../mesh/registry/access.ts'
import { HOSTS, isAmong, isPromotion, type Role } from '../../../mesh/registry/roles.ts'
import type { Command, MeshAccess, RegistryState, RejectReason } from '../../../mesh/registry/types.ts'
import { MeshError } from '../../api/errors.ts'
import type { MeshDriver } from '../../driver/driver.ts'
import { until } from '../../ports/real-world.ts'
import { type RefusalCode, refusalText } from '../transport/errors.ts'
import { type PeerPrivateKey, peerIdOf } from '../transport/identity.ts'
import type { LibP2pNetwork } from '../transport/network.ts'
import { isProof, isSigned, markOf, SECRET_BYTES, SigningKey } from '../transport/secret.ts'
import type { Applicant, PeerCredentials, PeerStanding, Trust } from '../transport/trust.ts'
import type { Credentials } from './credentials.ts'

const LOOK_EVERY_MS = 500
/** Less than the other peer waits for its handshake. */
const ASK_MS = 4000
/** A peer that has just started is in touch within this time, if it reaches the members that it knows. */
const TOUCH_MS = 2000

const REFUSALS: Partial<Record<RejectReason, RefusalCode>> = {
  'unknown-invite': 'INVITE_WITHDRAWN',
  'invite-used': 'INVITE_USED',
  'invite-expired': 'INVITE_EXPIRED',
}

export class Authorizer implements Trust, Door {
  readonly credentials: Credentials
  readonly isProof = isProof
  readonly isSignedBy = isSignedBy
  readonly digest = digest
  readonly #self: PeerId
  readonly #ownKey: SigningKey
  #running: { readonly driver: MeshDriver; readonly network: LibP2pNetwork } | undefined
  #isStopped = false
  #looking: NodeJS.Timeout | undefined
  #followed: MeshAccess | undefined
  readonly #guests = new Map<PeerId, Applicant & { readonly role: Role }>()
  /** Peers about which the head is being asked. */
  readonly #asking = new Set<PeerId>()
  /** Hosts that have called this peer expelled. */
  readonly #witnesses = new Set<PeerId>()

  constructor(credentials: Credentials, identity: PeerPrivateKey) {
    this.credentials = credentials
    this.#self = peerIdOf(identity)
    this.#ownKey = new SigningKey(identity.raw.subarray(0, SECRET_BYTES))
  }

  /** Before the driver starts. */
  start(driver: MeshDriver, network: LibP2pNetwork): void {
    this.#running = { driver, network }
    driver.onRegistry((state) => {
      this.#follow(state)
      this.#look()
    })
    driver.onWay((peer, way) => way === 'link' && this.#witnesses.delete(peer))
    this.#lookAgain()
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    clearTimeout(this.#looking)
    await this.credentials.idle()
  }

  get meshKey(): string {
    return this.credentials.meshKey
  }

  standing(peer: PeerId): PeerStanding {
    if (this.credentials.roles.has(peer)) return 'member'
    return this.credentials.isExpelled(peer) ? 'expelled' : 'stranger'
  }

  roleOf(given: PeerId): Role | undefined {
    const peer = machineOf(given)
    const { roles, secret, version } = this.credentials
    const role = this.#guests.get(peer)?.role ?? roles.get(peer)
    if (peer !== this.#self || role === 'admin') return role
    if (secret !== undefined && secret.publicKey === this.meshKey) return 'admin'
    return version === 0 ? 'host' : role // Without a list it may try. The others know what it is.
  }

  isExpelled(peer: PeerId): boolean {
    return this.credentials.isExpelled(machineOf(peer))
  }

  sign(text: string): string {
    return `${this.#ownKey.publicKey}.${this.#ownKey.sign(text)}`
  }

  credentialsFor(self: PeerId, other: PeerId): PeerCredentials {
    const { ownKeys, knownKeys, inviteId } = this.credentials
    return {
      proofs: ownKeys.map((key) => key.proofFor(self)),
      marks: knownKeys.map((key) => markOf(key, self, other)),
      ...(inviteId !== undefined && { invite: inviteId }),
    }
  }

  async refusalOf(applicant: Applicant): Promise<RefusalCode | undefined> {
    const { credentials } = this
    const { peer, marks, approach } = applicant
    if (credentials.isExpelled(peer)) return 'EXPELLED'
    if (this.#isInTouch) return this.#askRegistry(applicant) // [link-only-listed-keys]
    if (this.#isNewAdmin(applicant)) return this.#welcome(applicant, 'admin') // [guests-only-without-head]
    if (credentials.roles.has(peer)) return undefined
    const keys = credentials.knownKeys.filter((key) => !credentials.isEarlier(key))
    if (keys.length > 0 && !keys.some((key) => marks.includes(markOf(key, peer, this.#self))))
      return (applicant.invite ?? credentials.inviteId) ? 'INVITE_WITHDRAWN' : 'WRONG_SECRET'
    // By enabling mDNS, the operator has agreed to trust the first peer found on this network.
    const isSought = approach === 'given' || (approach === 'found' && !this.#hasHost)
    if (isSought && credentials.roles.size === 0 && !credentials.isSpare(peer))
      return this.#welcome(applicant, 'host') // [guests-only-without-head]
    if (await until(() => this.#isInTouch || this.standing(peer) !== 'stranger', TOUCH_MS))
      return this.refusalOf(applicant)
    const hasBetter = credentials.isSpare(peer) && this.#hasHost
    if (approach === 'given' && keys.length > 0 && !hasBetter) return this.#welcome(applicant, 'host') // [guests-only-without-head]
    throw new Error('there is no head to ask')
  }

  expelledBy(peer: PeerId): void {
    if (isAmong(this.credentials.roles.get(peer), HOSTS)) this.#witnesses.add(peer)
    this.#look()
  }

  get #isInTouch(): boolean {
    const driver = this.#running?.driver
    return driver?.admitted === true && hasSecret(driver.registry!) && driver.hearsHead
  }

  get #hasHost(): boolean {
    return this.#running?.network.connected().some(({ peer }) => isAmong(this.roleOf(peer), HOSTS)) === true
  }

  #isNewAdmin(applicant: Applicant): boolean {
    return (
      this.credentials.roles.get(applicant.peer) !== 'admin' && proofOf(applicant, this.meshKey) !== undefined
    )
  }

  #welcome(applicant: Applicant, role: Role): undefined {
    this.#guests.set(applicant.peer, { ...applicant, role })
    this.#lookAgain()
  }

  /** Rejects without a head. */
  async #askRegistry(applicant: Applicant): Promise<RefusalCode | undefined> {
    const { driver } = this.#running!
    const { peer, name, invite } = applicant
    const ticket = (): { key: string; proof: string } | undefined => {
      const ofInvite = driver.registry!.access.invites.find(({ id }) => id === invite)
      return proofOf(applicant, this.meshKey) ?? (ofInvite && proofOf(applicant, ofInvite.key))
    }
    // This peer's registry may not have the applicant's entry, invite or secret yet.
    if (this.standing(peer) === 'stranger' && !ticket()) await driver.catchUp(ASK_MS)
    if (this.standing(peer) === 'expelled') return 'EXPELLED'
    if (this.standing(peer) === 'member' && !this.#isNewAdmin(applicant)) return undefined
    const shown = ticket()
    if (!shown) return invite === undefined ? 'WRONG_SECRET' : 'INVITE_WITHDRAWN'
    const result = await driver.command({ kind: 'redeem', ...shown, peer, name, at: 0 }, ASK_MS)
    if (result.ok) return undefined
    return (invite !== undefined && REFUSALS[result.why]) || 'WRONG_SECRET'
  }

  #follow(state: RegistryState): void {
    const { credentials } = this
    const { driver, network } = this.#running!
    const { access } = state
    if (access === this.#followed || !hasSecret(state)) return
    const { roles, meshKey, version } = credentials
    const isNewer = version === 0 ? memberOf(state, this.#self) !== undefined : access.version > version
    if (!isNewer && !driver.admitted) return // [member-list-never-goes-back]
    this.#followed = access
    credentials.follow(access)
    const known = [...roles.keys(), ...this.#guests.keys()]
    // A guest with the secret may be about to become an admin. For other guests, the list's role wins.
    for (const [peer, { role }] of this.#guests)
      if (this.standing(peer) === 'expelled' || (role !== 'admin' && this.standing(peer) === 'member'))
        this.#guests.delete(peer)
    network.cut(known.filter((peer) => this.roleOf(peer) === undefined)) // [recheck-guests]
    if (credentials.meshKey !== meshKey) network.useMeshKey()
  }

  /** Only open matters need a timer. Whatever else `#look` depends on changes with the registry. */
  #lookAgain(): void {
    if (this.#isStopped) return
    this.#looking ??= setTimeout(() => this.#look(), LOOK_EVERY_MS).unref()
    this.#looking.refresh()
  }

  #look(): void {
    if (this.#running === undefined) return
    const { driver, network } = this.#running
    if (this.#isExpelled) return driver.fail(new MeshError('WRONG_SECRET', refusalText.EXPELLED))
    const command = driver.registry && this.#ownCommand(driver.registry, driver.admitted)
    if (command || this.#guests.size + this.#witnesses.size > 0) this.#lookAgain()
    if (command) this.#ask(this.#self, () => driver.command(command, ASK_MS))
    for (const [peer, guest] of this.#isInTouch ? this.#guests : [])
      this.#ask(peer, async () => {
        const refusal = await this.#askRegistry(guest)
        this.#guests.delete(peer)
        if (refusal !== undefined) network.cut([peer]) // [recheck-guests]
      })
  }

  /** [expelled-peer-stops] */
  get #isExpelled(): boolean {
    const { credentials } = this
    if (credentials.isExpelled(this.#self)) return true
    if (this.#witnesses.size === 0 || this.#hasHost) return false
    const hosts = [...credentials.roles].filter(([peer, role]) => peer !== this.#self && isAmong(role, HOSTS))
    const witnesses = hosts.filter(([peer]) => this.#witnesses.has(peer))
    return witnesses.length >= 2 || (hosts.length === 1 && witnesses[0]?.[1] === 'admin')
  }

  /**
   * Names the first secret of a mesh [first-admin-sets-secret], or asks for the role that this peer's secret or invite
   * gives.
   */
  #ownCommand(state: RegistryState, isAdmitted: boolean): Command | undefined {
    const { secret, ownKeys, meshKey } = this.credentials
    if (!hasSecret(state)) return secret && isAdmitted ? { kind: 'rotate', key: secret.publicKey } : undefined
    const peer = this.#self
    const { role, name = '' } = memberOf(state, peer) ?? {}
    if (role === 'admin') return undefined
    const { secrets, invites } = state.access
    const isBetter = (key: string): boolean =>
      (key === meshKey && key === secrets[0]) ||
      invites.some(
        (each) =>
          each.key === key && isPromotion(role, each.role) && isOpenInvite(each, this.#running!.driver.wall),
      )
    const own = ownKeys.find(({ publicKey }) => isBetter(publicKey))
    return own && { kind: 'redeem', key: own.publicKey, proof: own.proofFor(peer), peer, name, at: 0 }
  }

  /** One request at a time about each peer. If it fails, the next look retries. */
  #ask(peer: PeerId, request: () => Promise<unknown>): void {
    if (this.#asking.has(peer)) return
    this.#asking.add(peer)
    void request()
      .catch(() => {})
      .then(() => this.#asking.delete(peer))
  }
}

function isSignedBy(peer: PeerId, text: string, signed: string): boolean {
  const [key = '', signature = ''] = signed.split('.')
  return isSigned(signature, key, text) && publicKeyFromRaw(Buffer.from(key, 'base64url')).toString() === peer
}

function digest(before: string, next: Uint8Array | string): string {
  return createHash('sha256').update(before).update(next).digest('hex')
}

/** The door of a process that is attached to `machine`. Until it has the registry from its holder, it knows no other machine. */
export const attachedDoor = (machine: PeerId, registry: () => RegistryState | undefined): Door => ({
  roleOf: (peer) => {
    const state = registry()
    return (state && roleIn(state, peer)) ?? (machineOf(peer) === machine ? 'host' : undefined)
  },
  isExpelled: (peer) => {
    const state = registry()
    return state !== undefined && isExpelled(state, peer)
  },
  isProof,
  sign: () => '', // Only a head signs, and an attached process never leads.
  isSignedBy,
  digest,
})

function proofOf({ proofs, peer }: Applicant, key: string): { key: string; proof: string } | undefined {
  const proof = proofs.find((each) => isProof(each, key, peer))
  return proof === undefined ? undefined : { key, proof }
}
