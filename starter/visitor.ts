import { isIP } from 'node:net'

/** How many proxies of yours a request passes. With too high a number, visitors can choose their address. */
const PROXIES = Number(process.env['PROXIES'] ?? 0)

/** The network that a request comes from. Unlike a cookie, a visitor cannot change it at no cost. */
export function networkOf({ headers }: Request): string {
  // Each proxy appends the address of its client, and so does the gateway. The visitor may have forged all earlier ones.
  const hops = headers.get('x-forwarded-for')?.split(',') ?? []
  const address = hops.at(-1 - PROXIES)?.trim() ?? ''
  if (!isIP(address)) return 'unknown'
  // With IPv6, one machine has all addresses that share the first 64 bits.
  return address.includes('.') ? address : address.split('::')[0]!.split(':', 4).join(':')
}
