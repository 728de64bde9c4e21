// The lists `allow` and `deny`, which say with which addresses this peer has connections, whoever dials.

import { BlockList, isIP, isIPv6, type LookupFunction } from 'node:net'
import type { Multiaddr } from '@multiformats/multiaddr'
import { rethrowUnless } from '../../../checkpoint/expected-errors.ts'
import { hostOf, isPlainTcp } from './addresses.ts'
import { EXCLUDED, TransportError } from './errors.ts'
import { addressesOf, lookUpWith } from './names.ts'

/** Each entry is an IP address, or a network such as `10.0.0.0/8`. */
export interface AddressLists {
  /** Default: every address. An empty list allows none. */
  readonly allow?: readonly string[] | undefined
  /** Excluded even if `allow` has them. */
  readonly deny?: readonly string[] | undefined
}

const familyOf = (host: string): 'ipv4' | 'ipv6' => (isIPv6(host) ? 'ipv6' : 'ipv4')

/** A connection to a wildcard address goes to this machine. */
const WILDCARDS: Readonly<Record<string, string>> = { '0.0.0.0': '127.0.0.1', '::': '::1' }

const excluded = (): Error => new Error(EXCLUDED)

export class AddressFilter {
  readonly #allowed: BlockList | undefined
  readonly #denied: BlockList | undefined

  /** Throws BAD_ADDRESS for a wrong entry. */
  constructor({ allow, deny }: AddressLists) {
    this.#allowed = allow && listOf('allow', allow)
    this.#denied = deny && listOf('deny', deny)
  }

  /** A name passes, because {@link lookUp} checks its addresses. */
  readonly allows = (host: string): boolean => {
    if (isIP(host) === 0) return true
    const ip = WILDCARDS[host] ?? host
    return this.#allowed?.check(ip, familyOf(ip)) !== false && this.#denied?.check(ip, familyOf(ip)) !== true
  }

  /** For `net.connect`: gives only the allowed addresses of a name. */
  readonly lookUp: LookupFunction = lookUpWith(async (name) => {
    const allowed = (await addressesOf(name)).filter(({ address }) => this.allows(address))
    if (allowed.length === 0) throw excluded()
    return allowed
  })

  /** Rejects if it is excluded. Other transports than TCP look names up themselves, and may take any of the addresses. */
  async checkDial(target: Multiaddr): Promise<void> {
    const host = hostOf(target)
    if (host === undefined || (this.#allowed ?? this.#denied) === undefined) return
    const hosts =
      isPlainTcp(target) || isIP(host) ? [host] : (await addressesOf(host)).map(({ address }) => address)
    if (!hosts.every(this.allows)) throw excluded()
  }
}

function listOf(name: string, entries: readonly string[]): BlockList {
  const list = new BlockList()
  for (const entry of entries) {
    const [, host = '', bits] = /^([^/]+)(?:\/(\d+))?$/.exec(entry) ?? []
    try {
      if (bits === undefined) list.addAddress(host, familyOf(host))
      else list.addSubnet(host, Number(bits), familyOf(host))
    } catch (cause) {
      rethrowUnless(cause, 'ERR_INVALID_ADDRESS', 'ERR_OUT_OF_RANGE')
      throw new TransportError(
        'BAD_ADDRESS',
        `${name} has "${entry}": give an IP address without a port, or a network such as 10.0.0.0/8`,
        { cause },
      )
    }
  }
  return list
}

const PRIVATE = listOf('private', [
  '10.0.0.0/8',
  '172.16.0.0/12',
  '192.168.0.0/16',
  '100.64.0.0/10',
  '127.0.0.0/8',
  'fc00::/7',
  '::1',
])

/** Whether other networks may have the same IP address. False for a name. */
export const isPrivate = (host: string): boolean => PRIVATE.check(host, familyOf(host))
