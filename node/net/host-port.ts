// `host:port` as people write it, with an IPv6 address in brackets.

export interface HostPort {
  /** Without brackets. */
  readonly host: string
  readonly port: number
}

const HIGHEST_PORT = 65_535

/** Undefined for anything else. With `defaultHost`, a port alone is enough. */
export function hostPortOf(text: string, defaultHost?: string): HostPort | undefined {
  const [, ipv6, name, digits] =
    /^(?:(?:\[([0-9a-f:.]+)\]|([^\s:/[\]]+)):)?(\d{1,5})$/i.exec(text.trim()) ?? []
  const host = ipv6 ?? name ?? defaultHost
  const port = Number(digits)
  return host !== undefined && port <= HIGHEST_PORT ? { host, port } : undefined
}
