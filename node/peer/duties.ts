// Whether a peer runs actors and keeps copies (docs/adr/0047). A cron script often has the classes and the environment of
// its server. If two of them became replicas, they would take the majority with them when they exit.
//
// - [replicas-are-declared] A peer keeps copies only if somebody has said so: it has founded the mesh, has `keep: true` or
//   the role `keep`, or is itself at one of its addresses to join. Its directory remembers that. A peer of which nothing
//   was said is a visitor, and only calls.

import type { PeerDescription } from '../../mesh/membership/types.ts'
import { roleIn } from '../../mesh/registry/access.ts'
import type { Role } from '../../mesh/registry/roles.ts'
import type { RegistryState } from '../../mesh/registry/types.ts'
import type { NodeOptions } from '../api/node.ts'
import type { MeshDriver } from '../driver/driver.ts'
import type { DataDirectory } from './directory/data-directory.ts'

export class Duties {
  readonly #options: NodeOptions
  #isDeclared: boolean
  #role: Role | undefined

  constructor(options: NodeOptions, { record, store, wasMember }: DataDirectory, founds: boolean) {
    const { pointer, storeId } = store.hardState
    // A restore makes a replica of any directory, whatever an earlier start has left there.
    const hasRegistry = pointer?.replicas.some((replica) => replica.store === storeId) === true
    const wasDeclared = (wasMember || pointer !== undefined) && !record?.neverKept
    this.#options = options
    this.#isDeclared = founds || options.keep === true || hasRegistry || wasDeclared // [replicas-are-declared]
  }

  get neverKept(): boolean {
    return !this.#isDeclared
  }

  get isVisitor(): boolean {
    return !this.#isDeclared && this.#options.keep === undefined && this.#role !== 'call'
  }

  /** It may yet find itself at an address to join. Without `listen`, it has no port that anybody could have listed. */
  get mayBeListed(): boolean {
    const { listen = [], join = [] } = this.#options
    return this.isVisitor && listen.length > 0 && join.length > 0
  }

  get offer(): Pick<PeerDescription, 'canHost' | 'canKeep' | 'visitor'> {
    const { host = this.#isDeclared || this.#options.keep === false, keep = this.#isDeclared } = this.#options
    return { canHost: host, canKeep: keep, visitor: this.isVisitor }
  }

  /** The peer has found itself at an address to join. A DNS name may list a new machine only after its start. */
  listed(driver: MeshDriver): void {
    if (this.mayBeListed) this.#declare(driver)
  }

  /** The roles `call` and `keep` say what a peer is for. Higher ones do not, because scripts need them, too. */
  followRole(driver: MeshDriver, state: RegistryState): void {
    const role = roleIn(state, driver.self)
    if (this.#isDeclared || this.#options.keep === false || role === this.#role) return
    this.#role = role
    if (role === 'keep') this.#declare(driver)
    else driver.describe(this.offer)
  }

  #declare(driver: MeshDriver): void {
    this.#isDeclared = true
    driver.describe(this.offer)
  }
}
