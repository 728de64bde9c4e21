// What a peer can do with the actors of a type. During an upgrade, peers have different classes of the same name.

/** Describes one peer's class. */
export interface Ability {
  /** Version of the states that it writes. It can migrate older states, but not read newer ones. */
  readonly version: number
  /** Names of its methods, including those that only its alarms call. */
  readonly methods: readonly string[]
  /** Those of them that change nothing. Left out if there are none. */
  readonly readOnly?: readonly string[]
  /** Each peer has an actor of this type. */
  readonly daemon?: true
  /** The same for classes whose actors get the same options. */
  readonly options?: number
}

/** By type. If a type is missing, its version is 0 and its methods are unknown. */
export type Abilities = Readonly<Record<string, Ability>>

interface Able {
  readonly abilities?: Abilities
}

const abilityOf = ({ abilities }: Able, type: string): Ability | undefined =>
  abilities && Object.hasOwn(abilities, type) ? abilities[type] : undefined

export const versionAt = (peer: Able, type: string): number => abilityOf(peer, type)?.version ?? 0

export const hasMethod = (peer: Able, type: string, method: string): boolean =>
  abilityOf(peer, type)?.methods.includes(method) === true

export const isReadOnly = (peer: Able, type: string, method: string): boolean =>
  abilityOf(peer, type)?.readOnly?.includes(method) === true

export const isDaemon = (peer: Able, type: string): boolean => abilityOf(peer, type)?.daemon === true

/** Whether a call of the method needs an actor that is stored. Callers cannot reach a method whose name begins with `_`. */
export const needsActor = (peer: Able, type: string, method: string): boolean =>
  isDaemon(peer, type) ||
  (hasMethod(peer, type, method) && !isReadOnly(peer, type, method) && !method.startsWith('_'))

export const optionsAt = (peer: Able, type: string): number | undefined => abilityOf(peer, type)?.options
