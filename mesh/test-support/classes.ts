// The classes of a peer, for tests of the registry and of placement.

import type { Abilities, Ability, ClassOptions } from '../abilities.ts'

export const PLAIN: ClassOptions = { class: { keepers: 3 }, labels: {} }

/** By default, each name has a dedicated shard, whose key is that of the actor. */
export function withClasses(classes: Readonly<Record<string, Partial<Ability>>>): {
  readonly types: readonly string[]
  readonly abilities: Abilities
} {
  const usual: Ability = { version: 0, methods: [], creates: [], layout: 'dedicated', options: PLAIN }
  return {
    types: Object.keys(classes),
    abilities: Object.fromEntries(Object.entries(classes).map(([type, own]) => [type, { ...usual, ...own }])),
  }
}
