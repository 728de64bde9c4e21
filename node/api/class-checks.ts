// What the compiler can find in an actor class before `describeType` does at run time. A mistake becomes a type that
// is a sentence, so that the compiler's message names it. Options that are declared as `ActorOptions` are left to run time.

import type { ActorClass, MethodName, MethodsWith } from './actor.ts'
import type { ActorOptions, MethodOptions } from './actor-options.ts'

/**
 * References have their own members with these names, or JavaScript looks them up to await or print an object. `send`
 * and `watch` are free, because `ref.send(…)` differs from `ref.send.method(…)`.
 */
export const RESERVED_METHODS = ['with', 'connect', 'then', 'toJSON', 'toString'] as const

/** The actor classes as they are, but with a sentence in the place of each one that has a mistake. */
export type CheckedClasses<Classes> = Classes extends EachChecked<Classes> ? Classes : EachChecked<Classes>

export type WithCheckedClasses<Options, Classes> = Omit<Options, 'actors'> & {
  /** The actor classes, by the names of their types: `{ Counter, Cart }`. */
  readonly actors?: CheckedClasses<Classes>
}

type EachChecked<Classes> = { readonly [K in keyof Classes]: CheckedClass<Classes[K]> }

export type CheckedClass<Class> = [Mistakes<Class>] extends [never] ? Class : Mistakes<Class>

type Mistakes<Class> =
  Class extends ActorClass<infer A>
    ?
        | `a method can't be named ${MethodName<A, keyof A & (typeof RESERVED_METHODS)[number]>}: rename it`
        | (Class extends { readonly options: infer Options } ? OptionMistakes<A, Options> : never)
    : never

type OptionMistakes<A, Options> =
  | `options.${UnknownKeys<Options, ActorOptions> | UnknownInnerKeys<Options>} does not exist`
  | (Options extends { readonly methods: infer Table } ? TableMistakes<A, Table> : never)

type TableMistakes<A, Table> =
  | `options.methods names ${Missing<A, Exclude<Literal<keyof Table>, 'constructor'>>}, which is not a method`
  | `options.methods.${UnknownEntryKeys<Table>} does not exist`
  | `options.methods.${NotCallable<A, Marked<Table, 'read'>>} is a read, but not a public method`
  | `options.methods.${Exclude<Marked<Table, 'volatile'>, Marked<Table, 'read'>>} is volatile, but not a read`

type Literal<Name> = string extends Name ? never : Name & string

type Marked<Table, Option extends keyof MethodOptions> = Literal<MethodsWith<Table, Option>>

type UnknownEntryKeys<Table> = {
  [Name in Literal<keyof Table>]: `${Name}.${UnknownKeys<Table[Name & keyof Table], MethodOptions>}`
}[Literal<keyof Table>]

type UnknownKeys<Given, Known> = Exclude<Literal<keyof Given>, keyof Known>

/** The options that may be objects with fixed names. */
type Nested = 'replicas' | 'isolation' | 'retry' | 'durability'

type UnknownInnerKeys<Options> = {
  [K in keyof Options & Nested]-?: Options[K] extends object
    ? `${K}.${UnknownKeys<Options[K], Exclude<Extract<ActorOptions[K], object>, string>>}`
    : never
}[keyof Options & Nested]

/** `keyof` hides private and protected members. But a class that has one does not fit a type that forbids its name. */
type Missing<A, Name extends string> = Name extends unknown
  ? A extends { readonly context: unknown } & { readonly [K in Name]?: never }
    ? Name
    : never
  : never

/** Private and protected methods pass, because they are ordinary ones at run time. */
type NotCallable<A, Name extends string> = Name extends keyof A ? Exclude<Name, MethodName<A, Name>> : never
