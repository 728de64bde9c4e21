// The lists `allow` and `deny`, which say from where others may connect.

import { BlockList, isIPv6 } from 'node:net'
import { TransportError } from './errors.ts'

/** Each entry is an IP address, or a network such as `10.0.0.0/8`. */
export interface AddressLists {
  /** Default: every address. An empty list allows none. */
  readonly allow?: readonly string[] | undefined
  /** Excluded even if `allow` has them. */
  readonly deny?: readonly string[] | undefined
}

const familyOf = (host: string): 'ipv4' | 'ipv6' => (isIPv6(host) ? 'ipv6' : 'ipv4')

/** Returns the test for an IP address. Throws BAD_ADDRESS for a wrong entry. */
export function allowedBy({ allow, deny }: AddressLists): (host: string) => boolean {
  const [allowed, denied] = [allow && listOf('allow', allow), deny && listOf('deny', deny)]
  return (host) =>
    allowed?.check(host, familyOf(host)) !== false && denied?.check(host, familyOf(host)) !== true
}

function listOf(name: string, entries: readonly string[]): BlockList {
  const list = new BlockList()
  for (const entry of entries) {
    const [, host = '', bits] = /^([^/]+)(?:\/(\d+))?$/.exec(entry) ?? []
    try {
      if (bits === undefined) list.addAddress(host, familyOf(host))
      else list.addSubnet(host, Number(bits), familyOf(host))
    } catch (cause) {
      throw new TransportError(
        'BAD_ADDRESS',
        `${name} has "${entry}": give an IP address without a port, or a network such as 10.0.0.0/8`,
        { cause },
      )
    }
  }
  return list
}
