// What the peer needs of next.config. It travels in a variable, which Next.js writes into the server's bundle.

import { resolve } from 'node:path'
import type { Alias } from '../../loader/project.ts'

export interface PeerSettings {
  /** From `turbopack.resolveAlias`. */
  readonly aliases?: Readonly<Record<string, unknown>> | undefined
  readonly env?: Readonly<Record<string, string | undefined>> | undefined
  /** From `allowedDevOrigins`. */
  readonly hosts?: readonly string[] | undefined
}

export const peerSettings = (): PeerSettings => JSON.parse(process.env['ACTOR_MESH_SETTINGS'] ?? '{}')

/** An alias with conditions is for browsers. */
export const aliasesOf = ({ aliases = {} }: PeerSettings): readonly Alias[] =>
  Object.entries(aliases).flatMap(([name, target]) => {
    if (typeof target !== 'string') return []
    const to = target.replace(/\/\*$/, '')
    return { find: name.replace(/\/\*$/, ''), replacement: to.startsWith('.') ? resolve(to) : to }
  })
