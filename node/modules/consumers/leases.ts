// The built-in actor that keeps the cursors of all consumers, and knows which boot runs each (ADR 0071).
//
// - [one-consumer-at-a-time] A lease belongs to a boot until the boot gives it back, or the registry has the boot as dead. No
//   clock takes part. The holder calls `save` after each call of the app's code, and waits for the answer before the next.
// - [token-only-rises] Each answer has a higher fencing token than all before. Tokens begin at the time, so that they also
//   rise in a mesh that was restored, whose last token is that of its backup.
// - [lease-counts-crashes] A lease is the poison check of its consumer. A holder that dies before it has tried all that was
//   waiting adds to the blame, and the next one waits as for any other quarantined work (../../kernel/activation/culprits.ts).

import { type ActorKey, actorKey, type BootId } from '../../../mesh/ids.ts'
import { RELAPSED_LOST } from '../../../mesh/registry/poison-checks.ts'
import { Actor, type ActorClass } from '../../api/actor.ts'
import type { MeshHandle } from '../../driver/mesh-handle.ts'
import { isOver } from '../../kernel/activation/callers.ts'
import { type Culprits, isHeldBack, WHY_QUARANTINED } from '../../kernel/activation/culprits.ts'
import { BUILT_IN, CONSUMERS_TYPE } from '../../kernel/type/reserved.ts'
import type { Clock } from '../../ports/ports.ts'
import { chosenOffer } from './declaration.ts'

export interface ConsumerPosition {
  /** Without a cursor, the consumer begins with `reset`. */
  readonly cursor: string | undefined
  /** In wall-clock milliseconds, so that the lag outlasts a change of host. Undefined if the consumer had handled all changes. */
  readonly behindSince: number | undefined
}

interface Blame {
  /** The number of holders that have crashed in a row, without the first, as in a poison check. */
  readonly lost: number
  /** Wall-clock milliseconds. */
  readonly lostAt: number
  /** The digest of the batch that a crashed holder has reported as the cause. */
  readonly culprit: string | undefined
}

export interface ConsumerLease extends ConsumerPosition {
  readonly blame?: Blame | undefined
  readonly token: number
  /** How often an operator has had the consumer begin anew. */
  readonly resets: number
}

interface LeaseEntry extends ConsumerLease {
  /** The actor type and the consumer's version. If either changes, the cursor is void. */
  readonly source: string
  readonly holder: BootId | undefined
}

const BEGINNING = { cursor: undefined, behindSince: undefined, blame: undefined }
const TOKENS_PER_MS = 1000

/** Stands for the consumer in an `Origin`. Its `method` is the boot of the holder, and its `args` are the batch. */
export const keyOfConsumer = (name: string): ActorKey => actorKey(CONSUMERS_TYPE, name)

export const leasesOn = (mesh: MeshHandle, clock: Clock, culprits: Culprits): ActorClass =>
  class Leases extends Actor {
    static readonly actorName = CONSUMERS_TYPE
    static readonly [BUILT_IN] = true
    static readonly options = { methods: { resetsOf: { read: true } } }
    /** The entry of a consumer that no release declares any more stays, so that the consumer continues after a rollback. */
    override state = { consumers: new Map<string, LeaseEntry>() }

    /** Undefined if `boot` is not the chosen host, or another has the lease. A text says why the consumer must not run. */
    acquire(name: string, boot: BootId): ConsumerLease | string | undefined {
      this.#blameLostHolder(name)
      const known = this.state.consumers.get(name)
      const { holder = boot, token = 0, resets = 0 } = known ?? {}
      const offer = chosenOffer(mesh.registry!, name)
      if (offer?.peer.boot !== boot) return undefined
      if (holder !== boot) return undefined // [one-consumer-at-a-time]
      const source = `${offer.type} ${offer.version}`
      const position = known?.source === source ? known : BEGINNING
      const { blame } = position
      // `Math.abs`: a `lostAt` in the future is from a wrong clock, and must not stop the consumer until then.
      if (blame && isHeldBack(mesh, blame.lost, Math.abs(clock.wall() - blame.lostAt)))
        return `it is quarantined: ${WHY_QUARANTINED}. It runs again after a pause, or at once after "mesh consumers reset ${name}" or with another version`
      return this.#renew(name, { ...position, source, holder: boot, token, resets })
    }

    /** Undefined if the lease is over. `hasTriedAll`: the holder has survived all waiting changes, which clears the blame. */
    save(
      name: string,
      boot: BootId,
      resets: number,
      position: ConsumerPosition,
      hasTriedAll: boolean,
    ): ConsumerLease | undefined {
      const known = this.state.consumers.get(name)
      if (known?.holder !== boot || known.resets !== resets) return undefined
      return this.#renew(name, { ...known, ...position, blame: hasTriedAll ? undefined : known.blame })
    }

    giveUp(name: string, boot: BootId): void {
      const known = this.state.consumers.get(name)
      if (known?.holder === boot) this.state.consumers.set(name, { ...known, holder: undefined })
    }

    /** Keeps the holder, which may be in the middle of a call. It learns of the reset from `resets`. */
    reset(name: string): void {
      const known = this.state.consumers.get(name)
      if (known) this.state.consumers.set(name, { ...known, ...BEGINNING, resets: known.resets + 1 })
    }

    resetsOf(name: string): number {
      return this.state.consumers.get(name)?.resets ?? 0
    }

    /** If the holder has died, frees the lease, and counts the crash against the consumer [lease-counts-crashes]. */
    #blameLostHolder(name: string): void {
      const known = this.state.consumers.get(name)
      if (known?.holder === undefined || !isOver(mesh.registry, known.holder)) return
      const named = culprits.reportedArgs(keyOfConsumer(name), known.holder) // [culprit-ends-one-host]
      const counted = known.blame ? known.blame.lost + 1 : 0
      const lost = named === undefined ? counted : Math.max(RELAPSED_LOST, counted)
      const blame = { lost, lostAt: clock.wall(), culprit: named ?? known.blame?.culprit }
      this.state.consumers.set(name, { ...known, holder: undefined, blame })
    }

    #renew(name: string, entry: LeaseEntry): ConsumerLease {
      const token = Math.max(entry.token + 1, Math.floor(clock.wall()) * TOKENS_PER_MS) // [token-only-rises]
      this.state.consumers.set(name, { ...entry, token })
      return { ...entry, token }
    }
  }
