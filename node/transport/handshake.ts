// The handshake that opens every link: each side shows that it belongs to the mesh, then says who it is, then the
// peer with the lower ID decides whether this stream becomes the link. Both scripts are pure: messages in, messages
// out.
//
//   dialler  → hello      version, nonce, perhaps the ID of an invite
//   listener → challenge  version, nonce, proofs of its secrets
//   dialler  → proof      proofs of its secrets, introduction
//   listener → welcome    introduction
//   lower ID → open       this stream is the link now (or `reject DUPLICATE`: another one is)
//
// H1 A proof covers both peer IDs (already proven by the secure channel), both nonces and the role, so that it can be
//    neither replayed nor reflected, nor used towards a third peer.
// H2 Until the other side has shown that it belongs, this peer reveals nothing but its ID.
// H3 A refusal names its reason, so that people on both sides read the same.
// H4 The lower ID alone decides between two streams, and the higher one follows the newest `open`. So both keep the
//    same stream.
// H5 The other side belongs if its key is that of a member, or if it proves the present secret, or an invite that the
//    registry accepts. An expelled key never belongs. Earlier secrets are proven for those who were away, and not accepted.

import { randomBytes } from 'node:crypto'
import {
  integer,
  list,
  object,
  oneOf,
  optional,
  text,
  tryRead,
  variants,
  where,
} from '../../checkpoint/shapes.ts'
import { whyTooOld } from '../../mesh/features.ts'
import { type BootId, compareIds, type PeerId, peerOfBoot } from '../../mesh/ids.ts'
import { type RefusalCode, refusalText } from './errors.ts'
import { MAX_ADDRESSES, MAX_INVITE_ID, MAX_PROVEN_SECRETS, MAX_TEXT } from './limits.ts'
import { handshakeKey, mac, sameBytes, secretOfInvite } from './secret.ts'
import type { Trust } from './trust.ts'

/**
 * The version of the handshake itself. Peers of two versions refuse each other, so anything else that is new is a
 * feature (mesh/features.ts). `hello` and `reject` never change their shape.
 */
export const PROTOCOL_VERSION = 2

/** A peer's description of itself, for a trusted side. */
export interface Introduction {
  readonly boot: BootId
  /** Absent while the peer has not joined a mesh yet. */
  readonly meshId?: string
  readonly name: string
  readonly addresses: readonly string[]
  /** What its release can do: mesh/features.ts. */
  readonly features?: readonly string[]
}

type RejectCode = RefusalCode | 'DUPLICATE' | 'MALFORMED' | 'NO_HEAD'

interface Proofs {
  readonly proof: string
  readonly more?: readonly string[]
}

/** Nonces and proofs are 32 bytes in hex. */
export type HandshakeMessage =
  | { readonly kind: 'hello'; readonly version: number; readonly nonce: string; readonly invite?: string }
  | ({ readonly kind: 'challenge'; readonly version: number; readonly nonce: string } & Proofs)
  | ({ readonly kind: 'proof'; readonly self: Introduction } & Proofs)
  | { readonly kind: 'welcome'; readonly self: Introduction }
  | { readonly kind: 'open' }
  | { readonly kind: 'reject'; readonly code: RejectCode }

const version = integer(Number.MIN_SAFE_INTEGER)
const hex32 = where<string>(
  (value) => typeof value === 'string' && /^[0-9a-f]{64}$/.test(value),
  '32 bytes in hex',
)
const self = object<Introduction>({
  boot: text(256),
  meshId: optional(text(MAX_TEXT)),
  name: text(MAX_TEXT),
  addresses: list(text(MAX_TEXT), MAX_ADDRESSES),
  features: optional(list(text(MAX_TEXT))),
})
const more = optional(list(hex32, MAX_PROVEN_SECRETS))
const refusals = Object.keys(refusalText) as RefusalCode[]
const message = variants<HandshakeMessage, 'kind'>('kind', {
  hello: { version, nonce: hex32, invite: optional(text(MAX_INVITE_ID, 1)) },
  challenge: { version, nonce: hex32, proof: hex32, more },
  proof: { proof: hex32, more, self },
  welcome: { self },
  open: {},
  reject: { code: oneOf(...refusals, 'DUPLICATE', 'MALFORMED', 'NO_HEAD') },
})

export const encodeHandshake = (value: HandshakeMessage): Uint8Array => Buffer.from(JSON.stringify(value))
/** Returns undefined for garbage. JSON, because these are the first bytes of a stranger. */
export const decodeHandshake = (bytes: Uint8Array): HandshakeMessage | undefined => {
  try {
    return tryRead(message, JSON.parse(Buffer.from(bytes).toString('utf8')))
  } catch {
    return undefined
  }
}

export interface HandshakeSide {
  readonly self: PeerId
  /** As proven by the secure channel. */
  readonly remote: PeerId
  readonly trust: Trust
  introduce(): Introduction
  /** The features that the mesh has used. A peer that lacks one is refused. */
  usedFeatures?(): readonly string[]
  /** Called only on the lower ID, once it trusts the other side: should this stream be the link? */
  decide(remote: Introduction): Promise<boolean>
}

export type Verdict =
  | { readonly kind: 'open'; readonly remote: Introduction }
  | { readonly kind: 'duplicate' }
  /** `by`: the side that refused. */
  | { readonly kind: 'refused'; readonly code: RefusalCode; readonly by: 'us' | 'them' }
  | { readonly kind: 'failed'; readonly detail: string }

type Script = AsyncGenerator<HandshakeMessage, void>
type Incoming = AsyncIterable<HandshakeMessage | undefined>

/** Ends a script with a verdict, after a last message to the other side. */
class Stop extends Error {
  readonly verdict: Verdict
  readonly reply: RejectCode | undefined
  constructor(verdict: Verdict, reply?: RejectCode) {
    super(verdict.kind)
    this.verdict = verdict
    this.reply = reply
  }
}

const refuse = (code: RefusalCode): Stop => new Stop({ kind: 'refused', code, by: 'us' }, code)

const NO_HEAD: Verdict = {
  kind: 'failed',
  detail: 'the member there cannot check the invite now ("mesh status" on it says why)',
}
const cannotRedeem = (): Stop => new Stop(NO_HEAD, 'NO_HEAD')

/** One run of the handshake. `verdict` is set when the script has ended. */
export class Handshake {
  readonly #side: HandshakeSide
  readonly #nonce = randomBytes(32).toString('hex')
  #verdict: Verdict = { kind: 'failed', detail: 'the peer closed the stream during the handshake' }

  constructor(side: HandshakeSide) {
    this.#side = side
  }

  get verdict(): Verdict {
    return this.#verdict
  }

  dial(incoming: Incoming): Script {
    return this.#run(incoming, (next) => this.#dial(next))
  }

  listen(incoming: Incoming): Script {
    return this.#run(incoming, (next) => this.#listen(next))
  }

  async *#dial(next: Next): AsyncGenerator<HandshakeMessage, Introduction> {
    const { self, remote, trust } = this.#side
    const { invite } = trust
    yield {
      kind: 'hello',
      version: PROTOCOL_VERSION,
      nonce: this.#nonce,
      ...(invite && { invite: invite.id }),
    }
    const challenge = await next('challenge')
    if (challenge.version !== PROTOCOL_VERSION) throw refuse('INCOMPATIBLE_VERSION')
    const meeting = [self, remote, this.#nonce, challenge.nonce]
    const proves = (secret?: Uint8Array): boolean => isProven(challenge, secret, ['listener', ...meeting])
    if (!this.#belongs(proves) && !proves(invite?.secret))
      throw refuse(invite ? 'INVITE_WITHDRAWN' : 'WRONG_SECRET')
    const proofs = this.#proofs(invite?.secret, ['dialler', ...meeting])
    yield { kind: 'proof', ...proofs, self: this.#introduce() }
    return this.#checked((await next('welcome')).self)
  }

  async *#listen(next: Next): AsyncGenerator<HandshakeMessage, Introduction> {
    const { self, remote, trust } = this.#side
    const { version, nonce, invite } = await next('hello')
    if (version !== PROTOCOL_VERSION) throw refuse('INCOMPATIBLE_VERSION')
    const meeting = [remote, self, nonce, this.#nonce]
    const ofInvite = (): Uint8Array | undefined =>
      invite === undefined ? undefined : trust.present && secretOfInvite(trust.present, invite)
    if (invite !== undefined && trust.present === undefined) throw cannotRedeem()
    const proofs = this.#proofs(ofInvite(), ['listener', ...meeting])
    yield { kind: 'challenge', version: PROTOCOL_VERSION, nonce: this.#nonce, ...proofs }
    const answer = await next('proof')
    const proves = (secret?: Uint8Array): boolean => isProven(answer, secret, ['dialler', ...meeting])
    if (!this.#belongs(proves)) {
      if (invite === undefined || !proves(ofInvite())) throw refuse('WRONG_SECRET')
      const refusal = await trust.redeem(invite, remote, answer.self.name).catch(() => {
        throw cannotRedeem()
      })
      if (refusal !== undefined) throw refuse(refusal)
    }
    const introduction = this.#checked(answer.self)
    yield { kind: 'welcome', self: this.#introduce() } // H2
    return introduction
  }

  async *#run(
    incoming: Incoming,
    script: (next: Next) => AsyncGenerator<HandshakeMessage, Introduction>,
  ): Script {
    const next = reader(incoming)
    try {
      const remote = yield* script(next)
      if (compareIds(this.#side.self, this.#side.remote) > 0) await next('open')
      else if (!(await this.#side.decide(remote)))
        throw new Stop({ kind: 'duplicate' }, 'DUPLICATE') // H4
      else yield { kind: 'open' }
      this.#verdict = { kind: 'open', remote }
    } catch (error) {
      if (!(error instanceof Stop)) throw error
      this.#verdict = error.verdict
      if (error.reply !== undefined) yield { kind: 'reject', code: error.reply } // H3
    }
  }

  #introduce(): Introduction {
    const { name, addresses, ...rest } = this.#side.introduce()
    return { ...rest, name: name.slice(0, MAX_TEXT), addresses: addresses.slice(0, MAX_ADDRESSES) }
  }

  /** H5 */
  #belongs(proves: (secret?: Uint8Array) => boolean): boolean {
    const { remote, trust } = this.#side
    const standing = trust.standing(remote)
    if (standing === 'expelled') throw refuse('EXPELLED')
    return standing === 'member' || proves(trust.present)
  }

  #proofs(ofInvite: Uint8Array | undefined, about: readonly string[]): Proofs {
    const secrets = [
      ...this.#side.trust.secrets.slice(0, MAX_PROVEN_SECRETS),
      ...(ofInvite ? [ofInvite] : []),
    ]
    // A peer that has only an invite proves nothing as a listener, but may be known by its key.
    const [proof = this.#nonce, ...more] = secrets.map((secret) => proofOf(secret, about))
    return { proof, ...(more.length > 0 && { more }) }
  }

  #checked(stated: Introduction): Introduction {
    if (peerOfBoot(stated.boot) !== this.#side.remote)
      throw new Stop({ kind: 'failed', detail: 'the peer introduced itself as another' }, 'MALFORMED')
    const own = this.#side.introduce().meshId
    if (own !== undefined && stated.meshId !== undefined && own !== stated.meshId) throw refuse('OTHER_MESH')
    if (whyTooOld(stated, this.#side.usedFeatures?.() ?? [])) throw refuse('INCOMPATIBLE_VERSION')
    return stated
  }
}

/** `about`: the role, both peer IDs and both nonces (H1). */
const proofOf = (secret: Uint8Array, about: readonly string[]): string =>
  Buffer.from(mac(handshakeKey(secret), ...about)).toString('hex')

function isProven(
  { proof, more = [] }: Proofs,
  secret: Uint8Array | undefined,
  about: readonly string[],
): boolean {
  if (secret === undefined) return false
  const expected = Buffer.from(proofOf(secret, about))
  return [proof, ...more].some((given) => sameBytes(Buffer.from(given), expected))
}

type Next = <Kind extends HandshakeMessage['kind']>(kind: Kind) => Promise<HandshakeMessage & { kind: Kind }>

const reader = (incoming: Incoming): Next => {
  const iterator = incoming[Symbol.asyncIterator]()
  return async <Kind extends HandshakeMessage['kind']>(
    kind: Kind,
  ): Promise<HandshakeMessage & { kind: Kind }> => {
    const { value, done } = await iterator.next()
    if (done === true)
      throw new Stop({ kind: 'failed', detail: 'the peer closed the stream during the handshake' })
    if (value === undefined)
      throw new Stop({ kind: 'failed', detail: 'the peer sent garbage instead of a handshake' }, 'MALFORMED')
    if (value.kind === 'reject') throw new Stop(rejected(value.code))
    if (value.kind !== kind)
      throw new Stop(
        { kind: 'failed', detail: `the peer sent "${value.kind}" where "${kind}" was due` },
        'MALFORMED',
      )
    return value as HandshakeMessage & { kind: Kind }
  }
}

const rejected = (code: RejectCode): Verdict => {
  if (code === 'DUPLICATE') return { kind: 'duplicate' }
  if (code === 'NO_HEAD') return NO_HEAD
  if (code === 'MALFORMED') return { kind: 'failed', detail: 'the peer could not read our handshake' }
  return { kind: 'refused', code, by: 'them' }
}
