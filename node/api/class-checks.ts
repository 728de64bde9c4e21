// What the compiler can find in an actor class before `describeType` does at run time. A mistake becomes a type that
// is a sentence, so that the compiler's message names it. Names that were widened to `string` are left to run time.

import type { ActorClass, MethodName } from './actor.ts'
import type { ActorOptions } from './actor-options.ts'

/**
 * References have their own members with these names, or JavaScript looks them up to await or print an object. `send`
 * and `watch` are free, because `ref.send(…)` differs from `ref.send.method(…)`.
 */
export const RESERVED_METHODS = [
  'with',
  'connect',
  'status',
  'history',
  'then',
  'toJSON',
  'toString',
] as const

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
  | `options.readOnly names ${NotCallable<A, NamesInOption<Options, 'readOnly'>>}, which is not a public method`
  | `options.volatile names ${Exclude<NamesInOption<Options, 'volatile'>, NamesInOption<Options, 'readOnly'>>}, which is not in readOnly`
  | `options.creates names ${NotCallable<A, Exclude<NamesInOption<Options, 'creates'>, 'onConnect'>>}, which is not a public method`
  | `options.creates names ${NamesInOption<Options, 'creates'> & NamesInOption<Options, 'readOnly'>}, which is in readOnly`
  | `options.transactions names ${Missing<A, NamesInOption<Options, 'transactions'>>}, which is not a method`
  | `options.intervals names ${Missing<A, KeysIn<Options, 'intervals'>>}, which is not a method`
  | `options.checkpointPerMethod names ${Missing<A, KeysIn<Options, 'checkpointPerMethod'>>}, which is not a method`

type Literal<Name> = string extends Name ? never : Name & string

type NamesInOption<Options, Option extends string> =
  Options extends Record<Option, readonly (infer Name)[]> ? Literal<Name> : never

type KeysIn<Options, Option extends string> =
  Options extends Record<Option, infer Value> ? Literal<keyof Value> : never

type UnknownKeys<Given, Known> = Exclude<Literal<keyof Given>, keyof Known>

/** The options that may be objects with fixed names. */
type Nested = 'replicas' | 'isolation' | 'retry' | 'checkpoint'

type UnknownInnerKeys<Options> = {
  [K in keyof Options & Nested]-?: Options[K] extends object
    ? `${K}.${UnknownKeys<Options[K], Extract<ActorOptions[K], object>>}`
    : never
}[keyof Options & Nested]

/** `keyof` hides private and protected members. But a class that has one does not fit a type that forbids its name. */
type Missing<A, Name extends string> = Name extends unknown
  ? A extends { readonly context: unknown } & { readonly [K in Name]?: never }
    ? Name
    : never
  : never

/** Private and protected methods pass, because they are ordinary ones at run time. */
type NotCallable<A, Name extends string> = Name extends keyof A
  ? Exclude<Name, MethodName<A, Name>>
  : Missing<A, Name>
