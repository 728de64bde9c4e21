// The built-in actor that keeps the cursors of all consumers, and knows which boot runs each (ADR 0071).
//
// - [one-consumer-at-a-time] A lease belongs to a boot until that gives it back, or the registry has the boot as dead. No
//   clock takes part. The holder reports here after each call of the app's code, and makes no other without the answer.
// - [token-only-rises] Each answer has a higher fencing token than all before. Tokens begin at the time, so that they also
//   rise in a mesh that was restored, whose last token is that of its backup.

import type { BootId } from '../../../mesh/ids.ts'
import { Actor, type ActorClass } from '../../api/actor.ts'
import type { MeshHandle } from '../../driver/mesh-handle.ts'
import type { Clock } from '../../ports/ports.ts'
import { isOver } from '../activation/callers.ts'
import { BUILT_IN, CONSUMERS_TYPE } from '../type/reserved.ts'
import { chosenOffer } from './declaration.ts'

export interface Position {
  /** Without one, the consumer begins with `reset`. */
  readonly cursor: string | undefined
  /** In wall-clock milliseconds, so that its lag outlasts a change of host. Undefined if it had handled all. */
  readonly behindSince: number | undefined
}

export interface Lease extends Position {
  readonly token: number
  /** How often an operator has had the consumer begin anew. */
  readonly resets: number
}

interface Entry extends Lease {
  /** The type and the consumer's version, to which the cursor belongs. */
  readonly source: string
  readonly holder: BootId | undefined
}

const BEGINNING: Position = { cursor: undefined, behindSince: undefined }
const TOKENS_PER_MS = 1000

export const leasesOn = (mesh: MeshHandle, clock: Clock): ActorClass =>
  class Leases extends Actor {
    static readonly actorName = CONSUMERS_TYPE
    static readonly [BUILT_IN] = true
    static readonly options = { readOnly: ['resetsOf'] }
    /** A consumer that no release declares any more stays, so that it goes on after a rollback. */
    override state = { consumers: new Map<string, Entry>() }

    /** Undefined if it is not that boot's turn yet. */
    acquire(name: string, boot: BootId): Lease | undefined {
      const known = this.state.consumers.get(name)
      const { holder = boot, token = 0, resets = 0 } = known ?? {}
      const offer = chosenOffer(mesh.registry!, name)
      if (offer?.peer.boot !== boot) return undefined
      if (holder !== boot && !isOver(mesh.registry, holder)) return undefined // [one-consumer-at-a-time]
      const source = `${offer.type} ${offer.version}`
      const position = known?.source === source ? known : BEGINNING
      return this.#renew(name, { ...position, source, holder: boot, token, resets })
    }

    /** Undefined if the lease is over. */
    save(name: string, boot: BootId, resets: number, position: Position): Lease | undefined {
      const known = this.state.consumers.get(name)
      if (known?.holder !== boot || known.resets !== resets) return undefined
      return this.#renew(name, { ...known, ...position })
    }

    giveUp(name: string, boot: BootId): void {
      const known = this.state.consumers.get(name)
      if (known?.holder === boot) this.state.consumers.set(name, { ...known, holder: undefined })
    }

    /** The holder stays, because it may be in the middle of a call. */
    reset(name: string): void {
      const known = this.state.consumers.get(name)
      if (known) this.state.consumers.set(name, { ...known, ...BEGINNING, resets: known.resets + 1 })
    }

    resetsOf(name: string): number {
      return this.state.consumers.get(name)?.resets ?? 0
    }

    #renew(name: string, entry: Entry): Lease {
      const token = Math.max(entry.token + 1, Math.floor(clock.wall()) * TOKENS_PER_MS) // [token-only-rises]
      this.state.consumers.set(name, { ...entry, token })
      return { ...entry, token }
    }
  }
