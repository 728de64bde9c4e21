// Addresses as people write them (host:port), as libp2p writes them (multiaddrs), and as a bare socket needs them.

import { isIPv6 } from 'node:net'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import { type PeerId, peerId } from '../../../mesh/ids.ts'
import { hostPortOf } from '../host-port.ts'
import { messageOf, TransportError } from './errors.ts'
import { MAX_TEXT } from './limits.ts'
import { addressesOf } from './names.ts'

export interface TcpTarget {
  readonly host: string
  readonly port: number
}

const HOSTS: readonly string[] = ['ip4', 'ip6', 'dns', 'dns4', 'dns6']

const bad = (text: string, why: string): TransportError =>
  new TransportError(
    'BAD_ADDRESS',
    `"${text}" is not an address: ${why}; write host:port or /ip4/127.0.0.1/tcp/4001`,
  )

/** Accepts `host:port`, `[ipv6]:port`, `ws://host:port`, `wss://host`, and multiaddrs with or without a peer ID. Throws BAD_ADDRESS. */
export const parseAddress = (text: string): Multiaddr => {
  if (text.length > MAX_TEXT) throw bad(`${text.slice(0, 32)}…`, 'it is far too long')
  const trimmed = text.trim()
  const path = trimmed.startsWith('/') ? trimmed : fromWords(trimmed, text)
  let parsed: Multiaddr
  try {
    parsed = multiaddr(path)
  } catch (error) {
    throw bad(text, messageOf(error)) // The library's refusals share no class.
  }
  const names = protocolsOf(parsed)
  if (names.includes('p2p-circuit')) throw bad(text, 'peers find their relays themselves')
  if (names.every((name) => HOSTS.includes(name)) || names[0] === 'tcp')
    throw bad(text, 'host and port are needed')
  return parsed
}

const fromWords = (trimmed: string, text: string): string => {
  const [, scheme, place = '', path] = /^(wss?):\/\/([^/]*)\/?(.*)$/.exec(trimmed) ?? []
  if (scheme === undefined) return fromHostPort(trimmed, text)
  if (path !== '')
    throw bad(text, 'the WebSocket of a peer has no path, so it needs a host name or a port of its own')
  const [port, protocols] = scheme === 'ws' ? [80, '/ws'] : [443, '/tls/ws']
  return fromHostPort(/:\d+$/.test(place) ? place : `${place}:${port}`, text) + protocols
}

const fromHostPort = (trimmed: string, text: string): string => {
  const place = hostPortOf(trimmed)
  if (place === undefined) throw bad(text, 'host and port are needed, and a port is at most 65535')
  const { host, port } = place
  if (trimmed.startsWith('[')) return `/ip6/${host}/tcp/${port}`
  if (/^\d+\.\d+\.\d+\.\d+$/.test(host)) return `/ip4/${host}/tcp/${port}`
  return host === 'localhost' ? `/ip4/127.0.0.1/tcp/${port}` : `/dns/${host}/tcp/${port}`
}

/**
 * The address that this peer announces: as in {@link parseAddress}, or only a host, which means that host with `port`,
 * and with the protocols that follow the port in `like`. Throws BAD_ADDRESS, also for an address to which nobody can connect.
 */
export const parseAnnounced = (text: string, port: number, like?: Multiaddr): Multiaddr => {
  const trimmed = text.trim()
  const isHostAlone = isIPv6(trimmed) || /^(\[[^\]]*\]|[^:/\s]+)$/.test(trimmed)
  const host = isIPv6(trimmed) ? `[${trimmed}]` : trimmed
  const address = parseAddress(isHostAlone ? `${host}:${port}` : text)
  const target = tcpTarget(address)
  const wrong = (why: string) => new TransportError('BAD_ADDRESS', `cannot announce "${text}": ${why}`)
  if (target?.host === '0.0.0.0' || target?.host === '::')
    throw wrong(
      'it means every address of a machine, and others need one; write the name or address under which they reach this one',
    )
  if (target?.port === 0)
    throw wrong(
      'others need the port that they are to dial; leave it out where that is the port this peer listens on',
    )
  return isHostAlone && like
    ? multiaddr([...address.getComponents(), ...like.getComponents().slice(2)])
    : address
}

/** The same for addresses from other peers: undefined instead of an error. */
export const readAddress = (text: string): Multiaddr | undefined => {
  try {
    return parseAddress(text)
  } catch {
    return undefined
  }
}

const part = (address: Multiaddr, ...names: readonly string[]): string | undefined =>
  address.getComponents().find((component) => names.includes(component.name))?.value

const protocolsOf = (address: Multiaddr): readonly string[] =>
  address.getComponents().flatMap(({ name }) => (name === 'p2p' ? [] : name))

/** The peer at the far end. */
export const peerOfAddress = (address: Multiaddr): string | undefined =>
  address.getComponents().findLast(({ name }) => name === 'p2p')?.value

export const circuitTo = (peer: PeerId, relay: PeerId): Multiaddr =>
  multiaddr(`/p2p/${relay}/p2p-circuit/p2p/${peer}`)

/** The peer in the middle, if the address is that of a circuit. */
export const relayOf = (address: Multiaddr): PeerId | undefined =>
  protocolsOf(address).includes('p2p-circuit') ? peerId(part(address, 'p2p') ?? '') : undefined

/** Nothing lies between TCP and libp2p: no WebSocket and no circuit. */
export const isPlainTcp = (address: Multiaddr): boolean => protocolsOf(address).at(-1) === 'tcp'

export const hostOf = (address: Multiaddr): string | undefined => part(address, ...HOSTS)

export const tcpTarget = (address: Multiaddr): TcpTarget | undefined => {
  const host = hostOf(address)
  const port = part(address, 'tcp')
  return host === undefined || port === undefined ? undefined : { host, port: Number(port) }
}

/**
 * Replaces the name in an address by each of its current IP addresses. Returns the address unchanged if it has no name,
 * or the name does not resolve. Other transports than TCP keep it, because proxies and certificates go by the name.
 */
export const placesOf = async (address: Multiaddr): Promise<readonly Multiaddr[]> => {
  const [host, ...rest] = address.getComponents()
  const family = { dns: [4, 6], dns4: [4], dns6: [6] }[host?.name ?? '']
  if (family === undefined || host?.value === undefined || !isPlainTcp(address)) return [address]
  const found = await addressesOf(host.value).catch(() => [])
  const behind = found.filter((each) => family.includes(each.family))
  const end = multiaddr(rest)
  return behind.length === 0
    ? [address]
    : behind.map((each) => multiaddr(`/ip${each.family}/${each.address}`).encapsulate(end))
}

/** The address as people write it. */
export const inWords = (address: Multiaddr): string => {
  const { host, port } = tcpTarget(address) ?? {}
  if (host === undefined || !isPlainTcp(address)) return address.toString().replace(/\/p2p\/\w+$/, '')
  return `${host.includes(':') ? `[${host}]` : host}:${port}`
}

/** The usable addresses of a known peer, each with its ID. Malformed ones and those of other peers are left out. */
export const dialable = (peer: PeerId, addresses: readonly string[]): Multiaddr[] => {
  const found = new Map<string, Multiaddr>()
  for (const text of addresses) {
    const address = readAddress(text)
    if (address === undefined) continue
    const named = peerOfAddress(address)
    if (named !== undefined && named !== peer) continue
    const full = named === undefined ? address.encapsulate(`/p2p/${peer}`) : address
    found.set(full.toString(), full)
  }
  return [...found.values()]
}

export const isLoopback = (host: string): boolean =>
  host === '::1' || host === 'localhost' || /^127\./.test(host)

/** Whether this is a loopback address. */
export const isOfOneMachine = (text: string): boolean => {
  const address = readAddress(text)
  return address !== undefined && isLoopback(hostOf(address) ?? '')
}

/**
 * The addresses of a peer that was met at `host`. If that is an address of this machine (`own`), its loopback address
 * is added, so that the peers on a laptop reach each other without a network.
 */
export const withLoopback = (
  addresses: readonly string[],
  host: string | undefined,
  own: readonly Multiaddr[],
): readonly string[] => {
  if (host === undefined || !own.some((address) => tcpTarget(address)?.host === host)) return addresses
  const ports = new Set(addresses.flatMap((text) => /\/tcp\/(\d+)(?:\/p2p\/|$)/.exec(text)?.[1] ?? []))
  return [...addresses, ...[...ports].map((port) => `127.0.0.1:${port}`)]
}

/**
 * The ports of a process that this peer never had a link to. A loopback address only says something about peers on this
 * machine, so it counts only if the whole mesh is `local`.
 */
export const probeTargets = (addresses: readonly string[], local: boolean): TcpTarget[] => {
  const targets = new Map<string, TcpTarget>()
  for (const text of addresses) {
    const address = readAddress(text)
    const target = address && isPlainTcp(address) ? tcpTarget(address) : undefined
    if (target === undefined || target.port === 0) continue
    if (isLoopback(target.host) && !local) continue
    targets.set(`${target.host} ${target.port}`, target)
  }
  return [...targets.values()]
}

/** More addresses in one network hardly help: a newcomer reaches all of them or none. */
const PER_NETWORK = 4

/** Orders addresses so that each network has its first one before any has its second. */
export const acrossNetworks = (addresses: readonly string[]): readonly string[] => {
  const networkOf = (text: string): string => /^\/(ip4\/(\d+\.){3}|ip6\/(\w*:){2}|\w+)/.exec(text)?.[0] ?? ''
  const usable = [...new Set(addresses)].filter(readAddress)
  const networks = [...Map.groupBy(usable, networkOf).values()]
  return Array.from({ length: PER_NETWORK }, (_, turn) => networks.flatMap((each) => each[turn] ?? [])).flat()
}

/** A server for IPv6 sees IPv4 addresses in this form. */
export const unmapped = (host: string): string => host.replace(/^::ffff:(?=\d+\.)/, '')
