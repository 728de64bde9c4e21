// Keeps the states that pages have shown at a peer with a replica of their index. That replica hears of every record of the type
// before it answers a query. So it knows which of these states are still the newest, and a page asks only the owners of the others.
//
// - [shown-state-is-current] A state is dropped when an index's feed mentions any record of its actor, also while the state is
//   still on its way here. The vote of a transaction is such a record, so a page waits for the outcome as a read does.

import { kept } from '../../../../checkpoint/records/kept.ts'
import type { ActorKey } from '../../../../mesh/ids.ts'
import type { MeshHandle } from '../../../driver/mesh-handle.ts'
import { Lru } from '../../../kernel/storage/read/lru.ts'
import type { Latest } from '../feed/states-answer.ts'

/** What the objects around a state's bytes take, and each name of a field. */
const OVERHEAD = { state: 650, field: 40 }
/** No state takes more than this share of the cache. */
const LARGEST_SHARE = 1 / 256

interface ShownState {
  readonly epoch: number | undefined
  /** Undefined while the owner is being asked. `position` is that of the cache when the state arrived. */
  arrived?: { readonly latest: Latest; readonly position: number }
}

export class ShownStates {
  /** Counts the states that have arrived. */
  position = 0
  readonly #mesh: MeshHandle
  readonly #maxBytes: number
  readonly #actors = new Map<ActorKey, ShownState>()
  readonly #lru = new Lru<ActorKey>()

  constructor(mesh: MeshHandle, maxBytes: number) {
    this.#mesh = mesh
    this.#maxBytes = maxBytes
  }

  /**
   * For a query that this peer's replica has answered, and that began at `position`: the state of which the actor's rows were made.
   * A state that has arrived during the query does not count, because it may be newer than the rows [states-fit-rows].
   */
  get(actor: ActorKey, position: number): Latest | undefined {
    const { epoch, arrived } = this.#actors.get(actor) ?? {}
    // The next owner may have another class, and would convert the state.
    if (!arrived || arrived.position >= position || epoch !== this.#epochOf(actor)) return undefined
    this.#lru.use(actor, weightOf(arrived.latest), 0)
    return arrived.latest
  }

  /** Call it before the owner is asked, and the returned function with the answer [shown-state-is-current]. */
  expect(actor: ActorKey): (latest: Latest) => void {
    const [known, epoch] = [this.#actors.get(actor), this.#epochOf(actor)]
    const shown: ShownState = known && known.epoch === epoch ? known : { epoch }
    if (shown !== known) this.#set(actor, shown, OVERHEAD.state)
    return (answer) => {
      const [incarnation, sequence, content, committed = 0] = answer
      if (
        this.#actors.get(actor) !== shown ||
        shown.arrived ||
        weightOf(answer) > this.#maxBytes * LARGEST_SHARE
      )
        return
      if (!content?.state || !content.owner || content.unfit !== undefined || content.wasConverted) return
      const [state, fields, init] = content.state
      const latest: Latest = [
        incarnation,
        sequence,
        { ...content, state: [kept(state), fields, init && kept(init)] },
        committed,
      ]
      shown.arrived = { latest, position: this.position++ }
      this.#set(actor, shown, weightOf(latest))
    }
  }

  drop(actor: ActorKey): void {
    if (this.#actors.delete(actor)) this.#lru.delete(actor)
  }

  #set(actor: ActorKey, shown: ShownState, weight: number): void {
    this.#actors.set(actor, shown)
    this.#lru.use(actor, weight, 0)
    while (this.#lru.weight > this.#maxBytes) this.drop(this.#lru.oldest!.item)
  }

  #epochOf(actor: ActorKey): number | undefined {
    return this.#mesh.registry!.shards.of(actor)?.epoch
  }
}

function weightOf([, , content]: Latest): number {
  const [state = [], fields = [], init = []] = content?.state ?? []
  return OVERHEAD.state + state.length + OVERHEAD.field * fields.length + init.length
}
