// This peer's list of who belongs to the mesh, and its secret if it has one. The list follows the registry. It is also on
// disk, because a peer needs links, and has to know whom to believe, before it can read the registry.
//
// - [revocations-are-kept] An expulsion is never forgotten, and an earlier secret never becomes the current one again.
//   A rescue may lose the newest states of the registry.
// - [secret-never-sent] No secret is ever sent. A peer has one only if it has made it, or was started with it.
// - [secret-stored-before-proposed] A new secret is on disk before the registry hears of it, and becomes the peer's own once the
//   registry names it, also after a restart. Otherwise a crash in between leaves the mesh with a secret that nobody has.

import { count, list, object, optional, text } from '../../../checkpoint/shapes.ts'
import type { PeerId } from '../../../mesh/ids.ts'
import type { Role } from '../../../mesh/registry/roles.ts'
import type { MemberEntry, MeshAccess } from '../../../mesh/registry/types.ts'
import { MeshError } from '../../api/errors.ts'
import { role } from '../../driver/registry-shapes.ts'
import { DAMAGED, readOrDiscard, writeCheckedFile } from '../transport/checked-file.ts'
import { messageOf } from '../transport/errors.ts'
import type { Invite } from '../transport/invite.ts'
import {
  createSecret,
  formatSecret,
  parseSecret,
  readSecretFile,
  SigningKey,
  writeSecretFile,
} from '../transport/secret.ts'

export interface CredentialsFiles {
  /** Has the secret alone, so that people can give it to a new peer. */
  readonly secret: string
  readonly access: string
}

type MemberRole = Pick<MemberEntry, 'peer' | 'role'>

/** The content of the file `access`. */
interface AccessFile extends Pick<MeshAccess, 'version' | 'secrets'> {
  readonly members: readonly MemberRole[]
  readonly expelled: readonly PeerId[]
  /** The second copy of the file `secret`. */
  readonly secret?: string
  /** Secrets that the registry may name yet [secret-stored-before-proposed]. */
  readonly proposed?: readonly string[]
}

export const storedAccess = object<AccessFile>({
  version: count,
  members: list(object<MemberRole>({ peer: text(), role })),
  expelled: list(text()),
  secrets: list(text()),
  secret: optional(text()),
  proposed: optional(list(text())),
})

/** A proposal stays until the registry names it, because a command without an answer may still commit. The oldest go first. */
const MOST_PROPOSED = 64

const NOBODY: AccessFile = { version: 0, members: [], expelled: [], secrets: [] }

export class Credentials {
  readonly #files: CredentialsFiles
  readonly #warn: (text: string) => void
  #list = NOBODY
  #roles: ReadonlyMap<PeerId, Role> = new Map()
  #secret: SigningKey | undefined
  /** The secret from the options. It, or a proposed one, replaces the one on disk once the registry names it. */
  #given: SigningKey | undefined
  #proposed: readonly SigningKey[]
  #invite: (Invite & { readonly key: SigningKey }) | undefined
  #written: { readonly secret?: string | undefined; readonly access?: string }
  #writing = Promise.resolve()

  /** `neighbours` count as hosts if the directory has no list. Throws FILE_UNREADABLE. */
  static async open(
    files: CredentialsFiles,
    neighbours: readonly PeerId[],
    warn: (text: string) => void,
  ): Promise<Credentials> {
    const members = neighbours.map((peer): MemberRole => ({ peer, role: 'host' }))
    const access = (await readOrDiscard(files.access, storedAccess, warn)) ?? { ...NOBODY, members }
    const inFile = await readSecretFile(files.secret, warn)
    const copy = copyToUse(inFile, access)
    if (copy) {
      warn(
        `${files.secret} was ${inFile ? 'damaged' : 'missing'}, and is restored from ${files.access}. Check the disk`,
      )
      await writeSecretFile(files.secret, copy)
      return new Credentials(files, copy, access, warn)
    }
    if (inFile === DAMAGED) throw lostSecret(files.secret)
    return new Credentials(files, inFile, access, warn)
  }

  private constructor(
    files: CredentialsFiles,
    secret: Uint8Array | undefined,
    access: AccessFile,
    warn: (text: string) => void,
  ) {
    this.#files = files
    this.#warn = warn
    this.#secret = secret && new SigningKey(secret)
    this.#written = { secret: secret && formatSecret(secret) }
    this.#proposed = (access.proposed ?? []).map((each) => new SigningKey(parseSecret(each)))
    this.#use(access)
  }

  /** The version of the registry's table from which the list comes; 0 if this peer has not read one. */
  get version(): number {
    return this.#list.version
  }
  get roles(): ReadonlyMap<PeerId, Role> {
    return this.#roles
  }
  /** The secret in the data directory, which the mesh may have replaced since. */
  get secret(): SigningKey | undefined {
    return this.#secret
  }
  get inviteId(): string | undefined {
    return this.#invite?.id
  }
  /** With these, this peer can ask for a role. */
  get ownKeys(): readonly SigningKey[] {
    return [this.#secret, this.#given, this.#invite?.key].filter((key) => key !== undefined)
  }
  /** The public key of the current secret, as far as this peer knows; empty if it knows none. */
  get meshKey(): string {
    return this.knownKeys[0] ?? ''
  }
  /** The public keys of all secrets that this peer has heard of. What it was started with may be newer than its list. */
  get knownKeys(): readonly string[] {
    const own = [this.#invite?.meshKey, this.#secret?.publicKey, this.#given?.publicKey]
    return [...new Set([...this.#list.secrets, ...own.filter((key) => key !== undefined)])]
  }

  isEarlier(key: string): boolean {
    return this.#list.secrets.indexOf(key) > 0
  }

  /** The invite says that the peer is no host. */
  isSpare(peer: PeerId): boolean {
    return this.#invite?.spare?.some((address) => address.endsWith(peer)) === true
  }

  isExpelled(peer: PeerId): boolean {
    return this.#list.expelled.includes(peer)
  }

  /** Forgets the mesh that the directory belonged to, if any. */
  clear(): void {
    this.#secret = undefined
    this.#proposed = []
    this.#use(NOBODY)
  }

  /** Takes what the peer was started with. */
  give(secret: Uint8Array | undefined, invite?: Invite): void {
    this.#invite = invite && { ...invite, key: new SigningKey(invite.secret) }
    this.#given = secret && new SigningKey(secret)
    this.#adoptSecret()
  }

  /** Makes a secret, and resolves with its public key. Rejects if the disk refuses it. */
  async propose(): Promise<string> {
    const secret = new SigningKey(createSecret())
    this.#proposed = [...this.#proposed, secret].slice(-MOST_PROPOSED)
    await this.save() // [secret-stored-before-proposed]
    return secret.publicKey
  }

  follow(access: MeshAccess): void {
    const expelled = new Set([...this.#list.expelled, ...access.expelled.map(({ peer }) => peer)]) // [revocations-are-kept]
    const { secrets } = this.isEarlier(access.secrets[0]!) ? this.#list : access // [revocations-are-kept]
    const members = access.members.flatMap((each) =>
      expelled.has(each.peer) ? [] : { peer: each.peer, role: each.role },
    )
    this.#use({ version: access.version, members, expelled: [...expelled], secrets })
    this.#adoptSecret()
    this.save().catch((error: unknown) =>
      this.#warn(`cannot write ${this.#files.access}: ${messageOf(error)}`),
    )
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

  #use({ secret: _secret, proposed: _proposed, ...access }: AccessFile): void {
    this.#list = access
    this.#roles = new Map(access.members.map((each) => [each.peer, each.role]))
  }

  #adoptSecret(): void {
    const { meshKey } = this
    this.#secret = [this.#given, ...this.#proposed].find((key) => key?.publicKey === meshKey) ?? this.#secret
    if (this.#given === this.#secret) this.#given = undefined
    this.#proposed = this.#proposed.filter(({ publicKey }) => !this.#list.secrets.includes(publicKey))
  }

  /** The secret comes first, because this may be its only copy. */
  async #write(): Promise<void> {
    const secret = this.#secret?.secret
    const text = secret && formatSecret(secret)
    const proposed = this.#proposed.map((key) => formatSecret(key.secret))
    const stored: AccessFile = {
      ...this.#list,
      ...(text && { secret: text }),
      ...(proposed.length > 0 && { proposed }),
    }
    const access = JSON.stringify(stored)
    if (secret && text !== this.#written.secret) await writeSecretFile(this.#files.secret, secret)
    if (access !== this.#written.access) await writeCheckedFile(this.#files.access, stored)
    this.#written = { secret: text, access }
  }
}

/**
 * The secret in `access`, if the file of the secret is damaged or missing. That file has no checksum, because people
 * copy and write it. A person's new secret has next to nothing in common with the old one, and a corrupted one has much.
 */
export function copyToUse(
  inFile: Uint8Array | typeof DAMAGED | undefined,
  { secret }: Pick<AccessFile, 'secret'>,
): Uint8Array | undefined {
  const copy = secret === undefined ? undefined : parseSecret(secret)
  if (copy === undefined || inFile === undefined || inFile === DAMAGED) return copy
  const same = copy.filter((byte, index) => byte === inFile[index]).length
  return same < copy.length && same >= copy.length / 4 ? copy : undefined
}

export const lostSecret = (file: string): MeshError =>
  new MeshError(
    'DATA_DIR_UNREADABLE',
    `${file} is damaged. Put a copy back, or move it away: a member does not need the secret, and "mesh members rotate-secret" makes a new one`,
  )
