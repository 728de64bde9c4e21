// How an app says what clients may reach, and the types that keep its schemas true to its methods.

import type { StandardSchemaV1 } from '@standard-schema/spec'
import type { ActorClass, ActorRef, AnyActor, ConnectionTypesOf, ReadsOf } from '../../api/actor.ts'
import type { ConnectionTypes } from '../../api/connections.ts'
import type { Indexes, IndexKey, IndexRange, KeyPrefix } from '../../api/indexes.ts'
import type { MeshNode } from '../../api/node.ts'
import type { ActorApi, ListApi } from './api.ts'

/** In a list of schemas: the gateway puts the user here, and clients leave this argument out. */
export const USER: unique symbol = Symbol.for('actor-mesh: user')

/** What the app's `user` returns: plain data. The ID scopes idempotency keys and the budget. */
export interface GatewayUser {
  readonly id: string
}

/** What a user asks for. */
export interface Access<Method extends string = string> {
  readonly kind: 'call' | 'watch' | 'connect'
  /** The name of the actor. */
  readonly name: string
  /** `connect` for a connection. No method has that name. */
  readonly method: Method
  /**
   * Whether the actor existed a moment ago. An `allow` that reads it is interrupted once and called again, and from then on
   * costs a round trip to the actor's host. `creates` in the class's `options.methods` costs none, and no deletion can come between.
   */
  readonly exists: boolean
}

type Schemas<Args, User> = {
  readonly [At in keyof Args]:
    | StandardSchemaV1<unknown, Args[At]>
    | ([User] extends [Args[At]]
        ? typeof USER
        : 'a schema, because the result of user() does not fit this argument')
}

/** For each public method: a schema for each argument. */
export type MethodSchemas<A extends AnyActor, User> = {
  readonly [K in keyof A & keyof ActorRef<A> as ActorRef<A>[K] extends (...args: never) => Promise<unknown>
    ? K
    : never]?: A[K] extends (...args: infer Args) => unknown ? Schemas<Args, User> : never
}

type MessageSchema<Message = unknown> =
  StandardSchemaV1<unknown, Message> | { readonly raw: StandardSchemaV1<unknown, Message> }

/** The gateway's user becomes `connection.user`. */
type ConnectOption<Types extends ConnectionTypes, User> = [User] extends [Types['user']]
  ? MessageSchema<Types['receives']>
  : 'no connections, because the result of user() does not fit the user of this class'

export interface ExposeOptions<User, Methods, Method extends string, Messages = MessageSchema> {
  /** Runs before each call, watch and connection, and again for those that last: at a `recheck`, and every `limits.renewMs`. Only `true` allows. */
  readonly allow: (user: User, access: Access<Method>, node: MeshNode) => boolean | Promise<boolean>
  /** The methods that clients may call, each with a Standard Schema for each argument. Reads can be watched. */
  readonly methods: Methods
  /**
   * Lets clients connect, with a Standard Schema for their messages. The text frames of a raw WebSocket are JSON, in both directions.
   * For another protocol write `{ raw: schema }`: then strings and Uint8Arrays pass as they are, and the actor may send nothing else.
   */
  readonly connect?: Messages
}

type Input<Schema> = Schema extends StandardSchemaV1 ? StandardSchemaV1.InferInput<Schema> : never

/** The arguments of a client. The last ones are optional if their schemas accept `undefined`. */
type Inputs<List> = List extends readonly [infer First, ...infer Rest]
  ? First extends typeof USER
    ? Inputs<Rest>
    : [undefined, []] extends [Input<First>, Inputs<Rest>]
      ? [Input<First>?, ...Inputs<Rest>]
      : [Input<First>, ...Inputs<Rest>]
  : []

/** An alias, which the compiler spells out in the declarations of an app. An interface would have to be exported. */
type ApiFrom<A extends AnyActor, Reads, Methods, Messages> = {
  readonly methods: {
    readonly [K in keyof Methods & keyof A]: {
      readonly args: Inputs<Methods[K]>
      readonly returns: A[K] extends (...args: never) => infer Result ? Result : never
    }
  }
  readonly reads: Reads
  readonly connection: [Messages] extends [never]
    ? undefined
    : {
        readonly input: Input<Messages extends { readonly raw: infer Schema } ? Schema : Messages>
        readonly output: ConnectionTypesOf<A>['sends']
      }
}

/** A class with what clients may do with it. */
export interface Exposed<Api = ActorApi>
  extends ExposeOptions<
    never,
    Readonly<Record<string, readonly (StandardSchemaV1 | typeof USER)[]>>,
    string
  > {
  readonly type: ActorClass
  /** Only a type. */
  readonly '~api'?: Api
}

/**
 * Says which methods of a class clients may call, and who may.
 *
 *     expose(Chat, {
 *       allow: (user, { name }) => name.startsWith(`${user.id}:`),
 *       methods: { say: [USER, z.string().max(8000)], view: [] },
 *     })
 *
 * It is the parameter of the gateway's `actors`, and no import, because only so it knows what `user` returns.
 */
export type Expose<User = GatewayUser> = <
  Class extends ActorClass,
  const Methods extends MethodSchemas<InstanceType<Class>, User>,
  Messages extends ConnectOption<ConnectionTypesOf<InstanceType<Class>>, User> = never,
>(
  type: Class,
  options: ExposeOptions<
    User,
    Methods & Record<Exclude<keyof Methods, keyof MethodSchemas<InstanceType<Class>, User>>, never>,
    NoInfer<(keyof Methods & string) | ([Messages] extends [never] ? never : 'connect')>,
    Messages
  >,
) => NoInfer<Exposed<ApiFrom<InstanceType<Class>, ReadsOf<Class>, Methods, Messages>>>

export const expose: Expose = (type, options) => ({ ...options, type }) as never

/** The exposed classes by their names in URLs. */
export type ExposedActors = Readonly<Record<string, Exposed>>

/** The rows that a user gets. `prefix: []` stands for all rows, and `prefixes: []` for none. */
export type ListRange<Key = IndexKey> = IndexRange<Key> &
  ({ readonly prefix: KeyPrefix<Key> } | { readonly prefixes: readonly KeyPrefix<Key>[] }) & {
    /** The highest key first. */
    readonly reverse?: boolean | undefined
  }

type Chosen<Key> = ListRange<Key> | false | null | undefined

type Choice<Key> = Chosen<Key> | Promise<Chosen<Key>>

/** The fields that no range has, or that may be undefined. By default, TypeScript lets a function return both. */
type Flawed<Range> = Range extends object
  ? {
      [Name in keyof Range]-?: Name extends keyof ListRange
        ? Range extends Record<Name, infer Value>
          ? undefined extends (0 extends 1 & Value ? never : Value)
            ? Exclude<Name, 'reverse'>
            : never
          : never
        : Name
    }[keyof Range]
  : never

type Sound<Range> = 0 extends 1 & Range
  ? unknown
  : [Flawed<Range>] extends [never]
    ? unknown
    : { readonly 'this field of the range is unknown, or may be undefined': Flawed<Range> }

type Outputs<Args extends readonly StandardSchemaV1[]> = {
  -readonly [At in keyof Args]: StandardSchemaV1.InferOutput<Args[At]>
}

export interface ExposeIndexOptions<
  User,
  Args extends readonly StandardSchemaV1[],
  Key,
  Result = Choice<Key>,
> {
  /** A Standard Schema for each argument of the client. Default: it has none. */
  readonly args?: Args
  /** Chooses the rows, or refuses with `false`. It runs whenever an `allow` would. A watch begins anew if its range has changed. */
  readonly range: (user: User, ...args: Outputs<Args>) => Result
  /** The most rows of a page, from 1 to 1,000. Default 100. */
  readonly maxLimit?: number
}

type KeyOf<Index extends Indexes[string]> = NonNullable<Index['row']>['key']

/** An index with the ranges that clients get. */
export interface ExposedList<Api = ListApi>
  extends ExposeIndexOptions<never, readonly StandardSchemaV1[], IndexKey> {
  readonly type: { readonly indexes: Indexes }
  readonly index: string
  /** Only a type. */
  readonly '~api'?: Api
}

/**
 * Makes a list for clients, which they can page, count and watch. They see the name, key and value of each row in their
 * range, whatever the `allow` of the class says.
 *
 *     exposeIndex(Ticket, 'mine', { range: (user) => ({ prefix: [user.id], reverse: true }) })
 *
 * It is the parameter of the gateway's `lists`.
 */
export type ExposeIndex<User = GatewayUser> = <
  Declared extends Indexes,
  Name extends keyof Declared & string,
  const Args extends readonly StandardSchemaV1[] = [],
  Result extends Choice<KeyOf<Declared[Name]>> = Choice<KeyOf<Declared[Name]>>,
>(
  type: { readonly indexes: Declared },
  index: Name,
  options: ExposeIndexOptions<User, Args, KeyOf<Declared[Name]>, Result> & NoInfer<Sound<Awaited<Result>>>,
) => NoInfer<ExposedList<{ readonly args: Inputs<Args>; readonly row: NonNullable<Declared[Name]['row']> }>>

export const exposeIndex: ExposeIndex = (type, index, options) => ({ ...options, type, index }) as never

/** The lists by their names in URLs. */
export type ExposedLists = Readonly<Record<string, ExposedList>>

export const isSchema = (schema: unknown): schema is StandardSchemaV1 =>
  typeof (schema as StandardSchemaV1 | undefined)?.['~standard']?.validate === 'function'

export const messageSchemaOf = ({ connect }: Exposed): StandardSchemaV1 | undefined =>
  isSchema(connect) ? connect : connect?.raw
