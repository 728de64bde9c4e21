// Moves the shards of rooms to the peer that holds their sockets, which spares each message a hop. A shard that was never used
// begins at that peer anyway (host-path.ts). For the others, their host decides here, whenever another peer sends it a frame.
//
//     the shard has        it moves
//     no connections       at once, and new sockets wait for the next host
//     connections          if one peer has had most of its sockets at two looks in a row
//
// - [following-closes-no-socket] A move closes the sockets of a class without `onResume`. So such a shard moves only while it has no
//   connections, and takes none until it has left.
// - [following-rests] A shard that has come from another host stays for `REST_MS`, whatever has moved it. So following cannot flap,
//   nor undo a failover or a step of a rollout. A host also gives away only one shard a second on average.
// - [following-spreads-rooms] No shard goes to a peer that has far more rooms in use than its host. The balancer counts shards, most
//   of which sleep, and would not notice that all running rooms have gathered at a single gateway.
// - [following-yields] Only a shard that the balancer could move follows, only between equal classes, and only while none of their hosts
//   is stopping. The target meets [owner-meets-constraints], and [affinity-keeps-balance] holds.

import { capabilityAt } from '../../../mesh/capabilities.ts'
import { type ActorKey, isHashed, type PeerId, typeOfActor } from '../../../mesh/ids.ts'
import { must } from '../../../mesh/invariant.ts'
import { staysEven } from '../../../mesh/placement/affinity.ts'
import { hasLabels } from '../../../mesh/placement/candidates.ts'
import { liveHostsOf } from '../../../mesh/registry/migrations.ts'
import type { PeerEntry, ShardEntry } from '../../../mesh/registry/types.ts'
import { registryOf } from '../../driver/mesh-handle.ts'
import type { Host } from '../../kernel/host/host.ts'
import type { HostParts } from '../../kernel/host/residents.ts'
import { takesConnections } from '../../kernel/type/type-info.ts'
import type { ConnectedActor } from './connected-actor.ts'
import type { UpFrame } from './stream-frames.ts'

/** Longer than a step of a rollout usually takes. */
const REST_MS = 120_000
const LOOK_EVERY_MS = 10_000
/** The share of a shard's sockets that one peer needs. Far above half, so that a few players who come and go change nothing. */
const MOST_SOCKETS = 2 / 3
const MOVE_EVERY_MS = 1000
const MOVES_AT_ONCE = 32
/** [following-spreads-rooms]: the target may have this many times the host's rooms, and a few more. */
const ROOMS_FACTOR = 1.5
const EXTRA_ROOMS = 4
/** How long new sockets wait for a head that does not answer. */
const COMMAND_MS = 2000

/** A shard of a class that takes connections, for one epoch at this host. */
interface RoomShard {
  readonly epoch: number
  /** The actors with connections or streams. */
  readonly rooms: Set<ConnectedActor>
  /** [following-rests] */
  restsUntil: number
  lookedAt: number
  /** The peer that had most sockets at the last look. */
  favourite?: PeerId | undefined
  /** The `favourite` of the last two looks, until its next frame. */
  wanted?: PeerId | undefined
}

export class Following {
  readonly #parts: HostParts
  readonly #host: Host
  readonly #shards = new Map<ActorKey, RoomShard>()
  /** The shards that this host has asked to move and still has, with their targets. */
  readonly #leaving = new Map<RoomShard, PeerId>()
  readonly #shardOfRoom = new Map<ConnectedActor, RoomShard>()
  /** When the earlier moves would have ended at one for each `MOVE_EVERY_MS`. */
  #pacedUntil = Number.NEGATIVE_INFINITY

  constructor(parts: HostParts, host: Host) {
    this.#parts = parts
    this.#host = host
  }

  add(room: ConnectedActor, shard: ShardEntry): void {
    const known = this.#note(shard)
    known.rooms.add(room)
    this.#shardOfRoom.set(room, known)
  }

  remove(room: ConnectedActor): void {
    this.#shardOfRoom.get(room)?.rooms.delete(room)
    this.#shardOfRoom.delete(room)
  }

  shardsChanged(): void {
    const { residents } = this.#parts
    for (const [key, known] of this.#shards) {
      if (residents.shardOf(key)?.epoch === known.epoch) continue
      this.#shards.delete(key)
      this.#leaving.delete(known)
    }
    for (const shard of residents.running())
      if (takesConnections(residents.typeOf(shard.key))) this.#note(shard)
  }

  /** For a frame that would begin a stream in an open shard. True if the stream has to wait for the next host. */
  leavesFirst(from: PeerId, frame: UpFrame): boolean {
    const shard = must(this.#parts.residents.shardOf(frame.actor), 'an open shard')
    if (!takesConnections(this.#parts.residents.typeOf(shard.key))) return false
    const known = this.#note(shard)
    if (known.rooms.size === 0) this.#moveIfAllowed(known, from, frame)
    return this.#leaving.has(known) // [following-closes-no-socket]
  }

  /** For each frame of a stream. A quiet room sends none, and costs nothing where it is. */
  heard(from: PeerId, frame: UpFrame, room: ConnectedActor): void {
    const { clock, mesh, residents } = this.#parts
    const known = from === mesh.self ? undefined : this.#shardOfRoom.get(room)
    if (known === undefined) return
    if (clock.now() - known.lookedAt >= LOOK_EVERY_MS) {
      const favourite = favouriteOf(known.rooms)
      known.wanted = favourite === known.favourite ? favourite : undefined
      known.favourite = favourite
      known.lookedAt = clock.now()
    }
    if (known.wanted !== from) return
    known.wanted = undefined
    if (residents.typeOf(room.key).hooks.has('onResume')) this.#moveIfAllowed(known, from, frame) // [following-closes-no-socket]
  }

  #note({ key, epoch, segments }: ShardEntry): RoomShard {
    const known = this.#shards.get(key)
    if (known?.epoch === epoch) return known
    if (known) this.#leaving.delete(known)
    const never = Number.NEGATIVE_INFINITY
    const restsUntil = segments.length > 0 ? this.#parts.clock.now() + REST_MS : never
    const fresh: RoomShard = { epoch, rooms: new Set(), restsUntil, lookedAt: never }
    this.#shards.set(key, fresh)
    return fresh
  }

  #moveIfAllowed(known: RoomShard, to: PeerId, { actor, rooms }: UpFrame): void {
    const { mesh, clock } = this.#parts
    const isResting = clock.now() < known.restsUntil || this.#leaving.has(known)
    const isPaced = this.#pacedUntil - clock.now() >= MOVES_AT_ONCE * MOVE_EVERY_MS
    if (to === mesh.self || isResting || isPaced) return // [following-rests]
    const shard = this.#host.openShard(actor, known.epoch)
    if (shard && rooms !== undefined && this.#hasFewRooms(to, rooms) && this.#mayGo(shard, to))
      this.#move(shard, known, to)
  }

  /** [following-spreads-rooms]. `rooms` is the peer's own count, which lacks the shards that are on their way there. */
  #hasFewRooms(peer: PeerId, rooms: number): boolean {
    const coming = [...this.#leaving.values()].filter((to) => to === peer).length
    return rooms + coming < ROOMS_FACTOR * this.#shardOfRoom.size + EXTRA_ROOMS
  }

  /** [following-yields] */
  #mayGo({ key, options, status }: ShardEntry, to: PeerId): boolean {
    const { mesh } = this.#parts
    if (mesh.settings.rebalanceMoves === 0 || status.kind !== 'running' || !isHashed(key)) return false
    const registry = registryOf(mesh)
    const type = typeOfActor(key)
    const known = registry.shards.types.get(type)
    if (options.isolated || known?.downgradeTo !== undefined) return false
    // A shard with a placement key would take its group along, whose other types may lack `onResume`.
    if (known?.keySeparator !== undefined || known?.rekeying) return false
    const hosts = liveHostsOf(registry, type).filter(({ labels }) => hasLabels(labels, options.labels))
    const here = hosts.find(({ peer }) => peer === mesh.self)
    const there = hosts.find(({ peer }) => peer === to)
    if (!here || !there || hosts.some(({ leaving }) => leaving) || !haveOneClass(here, there, type))
      return false
    const loads = new Map(hosts.map((host) => [host, registry.shards.at(host.boot)]))
    return (
      staysEven(type, [...loads.values()], loads.get(there)!, loads.get(here)) &&
      mesh.ownerWith(key, ({ peer, shaky, hasWrongClock }) => peer === to && !shaky && !hasWrongClock) ===
        to &&
      this.#host.mayMove(key)
    )
  }

  #move({ key: shard, epoch }: ShardEntry, known: RoomShard, to: PeerId): void {
    const { mesh, clock } = this.#parts
    const stay = (): void => void this.#leaving.delete(known)
    this.#pacedUntil = Math.max(this.#pacedUntil, clock.now()) + MOVE_EVERY_MS
    this.#leaving.set(known, to)
    known.restsUntil = clock.now() + REST_MS // If the move fails, the waiting sockets must not begin another.
    mesh.command({ kind: 'move', shard, epoch, to }, COMMAND_MS).then(({ ok }) => ok || stay(), stay)
  }
}

function favouriteOf(rooms: Iterable<ConnectedActor>): PeerId | undefined {
  const byPeer = new Map<PeerId, number>()
  let all = 0
  for (const { streams } of rooms)
    for (const { peer, sockets } of streams) {
      byPeer.set(peer, (byPeer.get(peer) ?? 0) + sockets.size)
      all += sockets.size
    }
  return [...byPeer].find(([, count]) => count > 0 && count >= MOST_SOCKETS * all)?.[0]
}

/** Otherwise the move could migrate states, or a method or an index that only the former host has would bring the shard back. */
function haveOneClass(one: PeerEntry, other: PeerEntry, type: string): boolean {
  const describe = (peer: PeerEntry): string => {
    const { version, methods, indexes, takesConnections } = capabilityAt(peer, type) ?? {}
    return JSON.stringify([version, methods, indexes, takesConnections])
  }
  return describe(one) === describe(other)
}
