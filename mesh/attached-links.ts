// The links that no network reports, because they pass through a holder (membership/attached.ts): those to attached processes,
// and those of an attached process to other machines. They follow from the view.
//
// They only tell callers when to send again. A frame for an attached process goes to its machine whether or not the view lists
// the process, so an answer never waits for gossip.

import { type BootId, isAttached, machineOf, type PeerId, peerOfBoot } from './ids.ts'
import { processesOf } from './membership/attached.ts'
import type { Member } from './membership/types.ts'
import type { MeshParts } from './parts.ts'
import type { RegistryState } from './registry/types.ts'

export class AttachedLinks {
  readonly #parts: MeshParts
  readonly #changed: (peer: PeerId, boot: BootId, isOpen: boolean) => void
  #members: readonly Member[] = []
  #access: RegistryState['access'] | undefined
  #open: ReadonlySet<BootId> = new Set()

  constructor(parts: MeshParts, changed: (peer: PeerId, boot: BootId, isOpen: boolean) => void) {
    this.#parts = parts
    this.#changed = changed
  }

  /** Called after each step. */
  follow(): void {
    const { env, membership, follower } = this.#parts
    const [members, access] = [membership.members(), follower.state?.access]
    if (members === this.#members && access === this.#access) return
    this.#members = members
    this.#access = access // An attached process knows the roles of other machines only from the registry.
    const machines = members.filter(({ peer, connected }) => connected && env.door.roleOf(peer) !== undefined)
    const before = this.#open
    this.#open = new Set(machines.flatMap((machine) => this.#linksTo(machine)))
    for (const boot of before) if (!this.#open.has(boot)) this.#changed(peerOfBoot(boot), boot, false)
    for (const boot of this.#open) if (!before.has(boot)) this.#changed(peerOfBoot(boot), boot, true)
  }

  #linksTo(machine: Member): readonly BootId[] {
    const { self } = this.#parts.env
    const processes = processesOf(machine).flatMap(({ peer, boot }) => (boot && peer !== self ? boot : []))
    return isAttached(self) && machine.peer !== machineOf(self) ? [machine.boot, ...processes] : processes
  }
}
