// This peer's secrets, and its list of who belongs to the mesh. Both follow the registry. They are also on disk, because
// a peer needs them for the links over which it reads the registry.
//
// K1 An expulsion is never forgotten, and an earlier secret never becomes the present one again. A peer that starts reads
//    older states of the registry first, and a rescue may lose the newest.
// K2 A peer that knows of a new secret lets no stranger in until it has that secret.

import { count, list, number, object, optional, text } from '../../checkpoint/shapes.ts'
import type { PeerId } from '../../mesh/ids.ts'
import type { Access, RegistryState, SecretId } from '../../mesh/registry/types.ts'
import { DataDirectoryError } from '../api/errors.ts'
import { DAMAGED, readOrDiscard, writeCheckedFile } from '../transport/checked-file.ts'
import { messageOf } from '../transport/errors.ts'
import {
  createSecret,
  formatSecret,
  idOfSecret,
  parseSecret,
  readSecretFile,
  sameBytes,
  secretOfInvite,
  writeSecretFile,
} from '../transport/secret.ts'
import type { Standing, Trust } from '../transport/trust.ts'

export interface CredentialsFiles {
  /** Has the newest secret alone, so that people can give it to a new peer. */
  readonly secret: string
  readonly access: string
}

interface Member {
  readonly peer: PeerId
  /** Wall-clock milliseconds. */
  readonly until?: number
}

/** The content of the file `access`. */
interface Stored {
  readonly members: readonly Member[]
  readonly expelled: readonly PeerId[]
  readonly present?: SecretId
  /** The second copy of the file `secret`. */
  readonly secret?: string
  readonly earlier: readonly string[]
}

export const storedAccess = object<Stored>({
  members: list(object<Member>({ peer: text(), until: optional(number) })),
  expelled: list(text()),
  present: optional(object<SecretId>({ id: text(), n: count })),
  secret: optional(text()),
  earlier: list(text()),
})

export class Credentials {
  readonly #files: CredentialsFiles
  readonly #warn: (text: string) => void
  /** Newest first. */
  #secrets: readonly Uint8Array[]
  /** A secret that may be the present one: this peer has made it, or was started with it. */
  #candidates: readonly Uint8Array[] = []
  #invite: Trust['invite']
  #members: ReadonlyMap<PeerId, Member>
  readonly #expelled: Set<PeerId>
  #wanted: SecretId | undefined
  #followed: { readonly access: Access; readonly peers: number } | undefined
  #written: { readonly secret?: string | undefined; readonly access?: string }
  #writing = Promise.resolve()

  /** `neighbours` are the members if the directory has no list. Throws DataDirectoryError or FILE_UNREADABLE. */
  static async open(
    files: CredentialsFiles,
    neighbours: readonly PeerId[],
    warn: (text: string) => void,
  ): Promise<Credentials> {
    const members = neighbours.map((peer) => ({ peer }))
    const access: Stored = (await readOrDiscard(files.access, storedAccess, warn)) ?? {
      members,
      expelled: [],
      earlier: [],
    }
    const inFile = await readSecretFile(files.secret, warn)
    const copy = copyToUse(inFile, access)
    if (copy) {
      warn(
        `${files.secret} was ${inFile ? 'damaged' : 'missing'}, and is restored from ${files.access}. Check the disk`,
      )
      await writeSecretFile(files.secret, copy)
      return new Credentials(files, copy, access, warn)
    }
    if (inFile === DAMAGED) throw lostSecret(files.secret, 'damaged')
    return new Credentials(files, inFile, access, warn)
  }

  private constructor(
    files: CredentialsFiles,
    secret: Uint8Array | undefined,
    { members, expelled, present, earlier }: Stored,
    warn: (text: string) => void,
  ) {
    this.#files = files
    this.#warn = warn
    this.#secrets = secret ? distinct([secret, ...earlier.map(parseSecret)]) : []
    this.#members = new Map(members.map((member) => [member.peer, member]))
    this.#expelled = new Set(expelled)
    this.#wanted = present
    this.#written = { secret: secret && formatSecret(secret) }
  }

  get secrets(): readonly Uint8Array[] {
    return distinct([...this.#secrets.slice(0, 1), ...this.#candidates, ...this.#secrets])
  }
  /** Names the present secret; undefined while the mesh has its first. */
  get wanted(): SecretId | undefined {
    return this.#wanted
  }
  /** The newest secret that this peer has. */
  get newest(): Uint8Array | undefined {
    return this.#secrets[0]
  }
  get present(): Uint8Array | undefined {
    const { newest } = this
    return newest && (this.#wanted === undefined || this.#isWanted(newest)) ? newest : undefined // K2
  }
  /** It counts only until this peer has the secret from which it comes: an expelled peer may have that too. */
  get invite(): Trust['invite'] {
    return this.#secrets.some((secret) => this.#isOfInvite(secret)) ? undefined : this.#invite
  }
  /** Some other peer belongs to the mesh, so the secret may have changed without this one. */
  get hasOthers(): boolean {
    return this.#members.size > 1
  }

  standing(peer: PeerId): Standing {
    if (this.#expelled.has(peer)) return 'expelled'
    const member = this.#members.get(peer)
    return member && Date.now() < (member.until ?? Number.POSITIVE_INFINITY) ? 'member' : 'stranger'
  }

  has(secret: Uint8Array): boolean {
    return this.#secrets.some((each) => sameBytes(each, secret))
  }

  /** Forgets the mesh that the directory belonged to, if any. */
  clear(): void {
    this.#secrets = []
    this.#members = new Map()
    this.#expelled.clear()
    this.#wanted = undefined
  }

  /** Takes the invite or the secret with which the peer was started. */
  give(secret: Uint8Array, invite?: string): void {
    if (invite !== undefined) this.#invite = { id: invite, secret }
    else if (this.newest === undefined) this.#secrets = [secret]
    else if (!this.has(secret)) this.#candidates = [secret]
  }

  /** Makes a secret, which becomes the present one when the registry says so. */
  propose(): SecretId {
    const secret = createSecret()
    this.#candidates = [...this.#candidates, secret]
    // The time also puts it after a change that a rescue has lost, and that only other peers remember.
    return { id: idOfSecret(secret), n: Math.max((this.#wanted?.n ?? 0) + 1, Date.now()) }
  }

  /** Takes the secrets of a member, newest first, if the first is the present one. */
  receive(secrets: readonly Uint8Array[]): void {
    const [first] = secrets
    if (first === undefined) return
    if (this.#wanted ? this.#isWanted(first) : !this.present && this.#isOfInvite(first)) this.#adopt(secrets)
  }

  /** The secrets that a member may get from this peer. */
  get shared(): readonly Uint8Array[] {
    return this.present ? this.#secrets : []
  }

  follow({ access, peers }: Pick<RegistryState, 'access' | 'peers'>): void {
    if (this.#followed?.access === access && this.#followed.peers === peers.size) return
    this.#followed = { access, peers: peers.size }
    const known = access.known.map(({ peer, until }) => ({ peer, ...(until !== undefined && { until }) }))
    const admitted = [...peers.keys()].map((peer) => ({ peer }))
    this.#members = new Map([...known, ...admitted].map((member) => [member.peer, member]))
    for (const { peer } of access.expelled) this.#expelled.add(peer) // K1
    if (access.secret && access.secret.n > (this.#wanted?.n ?? 0)) this.#wanted = access.secret // K1
    this.#adopt(this.secrets.filter((secret) => this.#isWanted(secret)))
  }

  /** Writes what has changed. Rejects if the disk refuses that. */
  save(): Promise<void> {
    const writing = this.#writing.then(() => this.#write())
    this.#writing = writing.catch(() => {})
    return writing
  }

  /** Resolves when nothing is being written. */
  idle(): Promise<void> {
    return this.#writing
  }

  #adopt(newer: readonly Uint8Array[]): void {
    this.#secrets = distinct([...newer, ...this.#secrets])
    this.#candidates = this.#candidates.filter((secret) => !this.has(secret))
    this.save().catch((error: unknown) =>
      this.#warn(`cannot write ${this.#files.access}: ${messageOf(error)}`),
    )
  }

  #isWanted(secret: Uint8Array): boolean {
    return idOfSecret(secret) === this.#wanted?.id
  }

  #isOfInvite(secret: Uint8Array): boolean {
    const invite = this.#invite
    return invite !== undefined && sameBytes(secretOfInvite(secret, invite.id), invite.secret)
  }

  /** The list comes first: after a crash between the two, the peer asks for the new secret again. */
  async #write(): Promise<void> {
    const [secret, ...earlier] = this.#secrets
    const text = secret && formatSecret(secret)
    const stored: Stored = {
      members: [...this.#members.values()],
      expelled: [...this.#expelled],
      ...(this.#wanted && { present: this.#wanted }),
      ...(text && { secret: text }),
      earlier: earlier.map(formatSecret),
    }
    const access = JSON.stringify(stored)
    if (access !== this.#written.access) await writeCheckedFile(this.#files.access, stored)
    if (secret && text !== this.#written.secret) await writeSecretFile(this.#files.secret, secret)
    this.#written = { secret: text, access }
  }
}

/**
 * The secret in `access`, if the file of the secret is damaged or missing. That file has no checksum, because people
 * copy and write it. A person's new secret has next to nothing in common with the old one, and a rotten one has much.
 */
export function copyToUse(
  inFile: Uint8Array | typeof DAMAGED | undefined,
  { secret }: Pick<Stored, 'secret'>,
): Uint8Array | undefined {
  const copy = secret === undefined ? undefined : parseSecret(secret)
  if (copy === undefined || inFile === undefined || inFile === DAMAGED) return copy
  const same = copy.filter((byte, index) => byte === inFile[index]).length
  return same < copy.length && same >= copy.length / 4 ? copy : undefined
}

export const lostSecret = (file: string, how: 'damaged' | 'missing'): DataDirectoryError =>
  new DataDirectoryError(
    'DATA_DIR_UNREADABLE',
    `${file} is ${how}. Replace it by that of another member. If there is none, write a new secret into it ("openssl rand -hex 32")`,
  )

const distinct = (secrets: readonly Uint8Array[]): readonly Uint8Array[] => [
  ...new Map(secrets.map((secret) => [formatSecret(secret), secret])).values(),
]
