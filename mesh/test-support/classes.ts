// The classes of a peer, for tests of the registry and of placement.

import type { Capabilities, Capability, ClassOptions } from '../capabilities.ts'

export const PLAIN: ClassOptions = { class: { replicas: 3 }, labels: {} }

/** By default, each name has a dedicated shard, whose key is that of the actor. */
export function withClasses(classes: Readonly<Record<string, Partial<Capability>>>): {
  readonly types: readonly string[]
  readonly capabilities: Capabilities
} {
  const usual: Capability = { version: 0, methods: [], creates: [], layout: 'dedicated', options: PLAIN }
  return {
    types: Object.keys(classes),
    capabilities: Object.fromEntries(
      Object.entries(classes).map(([type, own]) => [type, { ...usual, ...own }]),
    ),
  }
}
