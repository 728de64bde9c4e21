// Branded identifiers of the protocol. Each has one meaning (docs/internals/glossary.md) and is made only here, so that nobody
// can pass a store ID where a peer ID is expected.

declare const brand: unique symbol
type Brand<Base, Name extends string> = Base & { readonly [brand]: Name }

/** A peer: its libp2p peer ID in canonical string form, or an {@link attachedPeer}. Ordered by code units, never by locale. */
export type PeerId = Brand<string, 'PeerId'>
/** The 128-bit identity of one disk, in hex. A wiped disk gets a new one, and so does a copy that is older than what the mesh knows. */
export type StoreId = Brand<string, 'StoreId'>
/** One start of a peer: `<peer>/<128-bit nonce in hex>`. */
export type BootId = Brand<string, 'BootId'>
/** The public key of a hypercore log, in hex. */
export type LogKey = Brand<string, 'LogKey'>
/** `<type>/<name>` of an actor. In the registry it can also be `<type> shard <n>`: no type has a space or a slash. */
export type ActorKey = Brand<string, 'ActorKey'>
/** One incarnation of an actor as a caller: its sends and alarms outlive the boots that run it. */
export type ActorCaller = Brand<string, 'ActorCaller'>
/** The caller of a root call. */
export type CallerId = BootId | ActorCaller

export const peerId = (text: string): PeerId => text as PeerId
export const storeId = (text: string): StoreId => text as StoreId
export const logKey = (text: string): LogKey => text as LogKey
export const bootId = (peer: PeerId, nonce: string): BootId => `${peer}/${nonce}` as BootId
export const nonceOfBoot = (boot: BootId): string => boot.slice(boot.indexOf('/') + 1)
export const parseBootId = (text: string): BootId => text as BootId
export const peerOfBoot = (boot: BootId): PeerId => boot.slice(0, boot.indexOf('/')) as PeerId
/**
 * A process that is attached to the data directory of `machine`: `<machine>.<nonce>`. It has no key, no port and no copies. So its
 * ID says whose role it has, and through whom it is reached.
 */
export const attachedPeer = (machine: PeerId, nonce: string): PeerId => `${machine}.${nonce}` as PeerId
export const isAttached = (peer: PeerId): boolean => peer.includes('.')
export const nonceOfAttached = (peer: PeerId): string => peer.slice(peer.indexOf('.') + 1)
/** The peer of the data directory to which `peer` is attached, or else `peer` itself. */
export const machineOf = (peer: PeerId): PeerId =>
  isAttached(peer) ? (peer.slice(0, peer.indexOf('.')) as PeerId) : peer
export const actorKey = (type: string, name: string): ActorKey => `${type}/${name}` as ActorKey
export const parseActorKey = (text: string): ActorKey => text as ActorKey
export const shardKey = (type: string, n: number): ActorKey => `${type} shard ${n}` as ActorKey
export const numberOfShard = (key: ActorKey): number => Number(key.slice(key.lastIndexOf(' ')))
export const isHashed = (key: ActorKey): boolean => !key.includes('/')
export const typeOfActor = (key: ActorKey): string => key.slice(0, key.indexOf(isHashed(key) ? ' ' : '/'))
export const nameOfActor = (key: ActorKey): string => key.slice(key.indexOf('/') + 1)

/** The caller ID of an actor's task queue: `actor:<incarnation>:<key>`. No peer ID contains a colon. */
export const actorCaller = (actor: ActorKey, incarnation: number): ActorCaller =>
  `actor:${incarnation}:${actor}` as ActorCaller
/** The actor and incarnation behind a caller ID; undefined for a boot. */
export function actorOfCaller(caller: CallerId): { actor: ActorKey; incarnation: number } | undefined {
  if (!caller.startsWith('actor:')) return undefined
  const [, incarnation, ...key] = caller.split(':')
  return { actor: parseActorKey(key.join(':')), incarnation: Number(incarnation) }
}
export const isBoot = (caller: CallerId): caller is BootId => !caller.startsWith('actor:')

/** Code-unit order: the same on every machine, whatever its locale. */
export const compareIds = (a: string, b: string): number => (a < b ? -1 : a > b ? 1 : 0)
