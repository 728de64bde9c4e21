// Looks host names up again at each dial, because a name can lead to another machine than yesterday.
//
// - [one-dns-lookup] Only one look-up of a name runs at a time. A name server that cannot be reached takes many seconds
//   to fail. With a new request each second, a queue would build up, and last beyond its return.
// - [dns-delays-nobody] A slow or missing name server delays nobody: the last known addresses are dialled then.

import type { LookupAddress } from 'node:dns'
import { lookup } from 'node:dns/promises'
import type { LookupFunction } from 'node:net'

/** A name server on the network answers within some milliseconds. */
const SLOW_MS = 300

interface DnsEntry {
  asking?: Promise<readonly LookupAddress[]>
  last?: readonly LookupAddress[]
}

const names = new Map<string, DnsEntry>()

/** All addresses of a name. Rejects as `dns.lookup` does. */
export async function addressesOf(host: string): Promise<readonly LookupAddress[]> {
  const name = names.get(host) ?? {}
  names.set(host, name)
  name.asking ??= ask(host, name) // [one-dns-lookup]
  const { asking, last } = name
  if (last === undefined) return asking
  const slow = new Promise<typeof last>((resolve) => setTimeout(resolve, SLOW_MS, last).unref())
  return Promise.race([asking.catch(() => last), slow]) // [dns-delays-nobody]
}

async function ask(host: string, name: DnsEntry): Promise<readonly LookupAddress[]> {
  try {
    name.last = await lookup(host, { all: true })
    return name.last
  } finally {
    delete name.asking
    if (name.last === undefined) names.delete(host)
  }
}

/** Adapts a resolver to the `lookup` option of `net.connect`. */
export const lookUpWith =
  (find: typeof addressesOf): LookupFunction =>
  (host, { all, family }, done) => {
    const wanted = family === 4 || family === 'IPv4' ? 4 : family === 6 || family === 'IPv6' ? 6 : undefined
    find(host).then(
      (found) => {
        const fitting = found.filter((address) => wanted === undefined || address.family === wanted)
        const [first] = fitting
        if (first === undefined)
          done(Object.assign(new Error(`ENOTFOUND ${host}`), { code: 'ENOTFOUND' }), '')
        else if (all === true) done(null, [...fitting])
        else done(null, first.address, first.family)
      },
      (error: NodeJS.ErrnoException) => done(error, ''),
    )
  }
