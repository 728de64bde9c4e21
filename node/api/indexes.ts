// Indexes and the change feed, as an app declares and reads them (ADR 0061).

import type { CallOptions } from './call-options.ts'
import type { TemporalValue } from './durations.ts'
import type { Watch } from './watch.ts'

/** Parts of different types sort in this order. Strings sort as `<` compares them. NaN and invalid dates have no order. */
export type KeyPart = null | boolean | number | Date | string | OrderedTemporal

/** Each type sorts as its `compare` does, and values that compare as equal are one key. A Duration has no months or years. */
type OrderedTemporal = TemporalValue<
  'Instant' | 'ZonedDateTime' | 'PlainDate' | 'PlainDateTime' | 'PlainTime' | 'PlainYearMonth' | 'Duration'
>

/** One part, or several that are compared from the left. At most 1,000 characters. */
export type IndexKey = KeyPart | readonly KeyPart[]

/** What an index function makes of a state. `value` is plain data of at most 16 KiB, which queries return with the key. */
export interface IndexEntry<Key extends UniqueKey = IndexKey, Value = unknown> {
  readonly key: Key
  readonly value?: Value
}

type Nothing = undefined | null | false | ''

/** What the function of a unique index may give as a key. */
type UniqueKey = KeyPart | undefined | readonly (KeyPart | undefined)[]

/** The keys that are taken, which have no empty parts. */
type Taken<Key> = 0 extends 1 & Key
  ? Key
  : Key extends readonly unknown[]
    ? { readonly [At in keyof Key]: NonNullable<Key[At]> }
    : NonNullable<Key>

export interface IndexOptions {
  /**
   * Raise it when a unique index gives other keys for the same states. New values then wait until all rows have the new keys, so
   * that none is taken twice. The rows of every index follow its function without that. Default 0.
   */
  readonly version?: number
}

/** A member of `static indexes`, made by {@link index} or {@link unique}. */
export interface Index<Key extends IndexKey = IndexKey, Value = unknown> {
  readonly of: (state: never, name: string) => unknown
  readonly isUnique: boolean
  readonly options: IndexOptions
  /** Never set: it carries the types. */
  readonly row?: IndexRow<Key, Value>
}

// biome-ignore lint/suspicious/noExplicitAny: a static member cannot know the state of its class, unless the function names it
type Unnamed = any

/**
 * Declares an index: `static indexes = { mine: index((s: State) => s.open && { key: [s.assignee, s.at], value: s.title }) }`.
 *
 * `of` gets a state and its actor's name. It returns one entry, a list of up to 10,000, or something falsy for none. It runs
 * at any time and on other peers, so it must depend on its arguments alone, and change nothing.
 */
export function index<const Key extends IndexKey, Value = undefined, State = Unnamed>(
  of: (
    state: State,
    name: string,
  ) => IndexEntry<Key, Value> | readonly (IndexEntry<Key, Value> | Nothing | 0)[] | Nothing | 0,
  options: IndexOptions = {},
): Index<Key, Value> {
  return { of, isUnique: false, options }
}

/**
 * Declares an index in which no two actors have the same key: `static indexes = { email: unique((s: State) => s.email) }`.
 * A call that would make a second one fails with `TAKEN`, and changes nothing.
 *
 * `of` returns a key, entries as for {@link index}, or `false`. A key with an empty part takes nothing and has no row. Empty
 * are undefined, null and the empty string. The parts 0 and `false` are values like any other.
 */
export function unique<const Key extends UniqueKey, Value = undefined, State = Unnamed>(
  of: (
    state: State,
    name: string,
  ) => IndexEntry<Key, Value> | readonly IndexEntry<Key, Value>[] | Key | Nothing,
  options: IndexOptions = {},
): Index<Extract<Taken<Key>, IndexKey>, Value> {
  return { of, isUnique: true, options }
}

/** An entry of the actor with that name. Rows sort by key, and then by name. */
export interface IndexRow<Key = IndexKey, Value = unknown> {
  readonly name: string
  readonly key: Key
  readonly value: Value
}

/** The first parts of a key. */
export type KeyPrefix<Key> = [Key] extends [KeyPart]
  ? 0 extends 1 & Key
    ? readonly KeyPart[]
    : readonly [Key?]
  : [Key] extends [readonly KeyPart[]]
    ? Readonly<Partial<Key>>
    : readonly KeyPart[]

/** Any value of the part's type: a bound need not be a key. */
type BoundOf<Part> = Part extends string
  ? string
  : Part extends number
    ? number
    : Part extends boolean
      ? boolean
      : Extract<Part, Date | OrderedTemporal>

interface Bounds<Bound> {
  readonly gt?: Bound
  readonly gte?: Bound
  readonly lt?: Bound
  readonly lte?: Bound
}

/** One prefix, or several. Only the empty one may be left out. */
type Under<Prefix> =
  | ((readonly [] extends Prefix ? { readonly prefix?: Prefix } : { readonly prefix: Prefix }) & {
      readonly prefixes?: never
    })
  | { readonly prefixes: readonly Prefix[]; readonly prefix?: never }

/** One member for each length of the prefix, with the bounds that fit the parts after it. */
type BoundedRange<Rest extends readonly unknown[], Prefix extends readonly unknown[]> =
  | (Under<Prefix> & Bounds<BoundOf<Rest[0]> | { readonly [At in keyof Rest]?: BoundOf<Rest[At]> }>)
  | (Rest extends readonly [infer Next, ...infer Later extends readonly [unknown, ...unknown[]]]
      ? BoundedRange<Later, readonly [...Prefix, Next]>
      : never)

/**
 * The rows whose keys begin with `prefix`, and lie within the bounds `gt`, `gte`, `lt` and `lte`. Without either: all rows.
 *
 * `prefixes` takes the place of `prefix` for up to 1,000 of the same length. Their rows are merged by the rest of the key, and
 * then by name. An empty list has no rows.
 *
 * A bound is compared with the part after the prefix, or as a list with several. It matches only parts of its own type: no
 * number is below a date. Bounds of different types are BAD_INPUT. So is a number, a date or a string as a bound, if the keys under
 * the prefix have only another of these three types.
 *
 * Leave out what should not restrict the rows. A prefix or bound that is `undefined` or `null` is BAD_INPUT.
 */
export type IndexRange<Key = IndexKey> = IndexKey extends Key
  ? Under<readonly KeyPart[]> & Bounds<IndexKey>
  :
      | (Under<KeyPrefix<Key>> & Bounds<never>)
      | (Key extends readonly (infer Part)[]
          ? number extends Key['length']
            ? Under<readonly Part[]> & Bounds<BoundOf<Part> | readonly BoundOf<Part>[]>
            : BoundedRange<Key, readonly []>
          : BoundedRange<readonly [Key], readonly []>)

export type IndexQuery<Key = IndexKey> = IndexRange<Key> & {
  /** The highest key first. */
  readonly reverse?: boolean | undefined
  /** From 1 to 1,000 rows. Default 100. */
  readonly limit?: number | undefined
  /** The `next` of the page before. It never leads out of the range, so it may come from a client. */
  readonly after?: string | undefined
  /** Gives the page also while it is `incomplete`, instead of failing with INDEX_NOT_READY. A watch always does. */
  readonly allowPartial?: boolean | undefined
}

export interface IndexPage<Key = IndexKey, Value = unknown> {
  readonly rows: readonly IndexRow<Key, Value>[]
  /** Undefined on the last page. It contains the last row's key and name, and any peer takes it, until a release changes keys of the index. */
  readonly next: string | undefined
  /**
   * Only with `allowPartial`, or in a watch. Some actor's migration or index function fails, so its rows may be missing or old. Or
   * rows of this page share a unique value. `status()` names the actors. Or a migration that changes the rows is under way.
   */
  readonly incomplete?: true
}

/**
 * A page with `states: true`. With `allowPartial`, it leaves out an actor whose state cannot be migrated. Unless it is watched,
 * it ends early if its states would have over 64 MiB besides the largest, and `next` leads on.
 */
export interface StatesPage<Key = IndexKey, Value = unknown, State = unknown> extends IndexPage<Key, Value> {
  readonly rows: readonly (IndexRow<Key, Value> & { readonly state: State })[]
}

/** The number of rows whose keys begin with `prefix`. */
export interface PrefixCount<Key = IndexKey> {
  readonly prefix: KeyPrefix<Key>
  readonly count: number
}

export interface CountsPage<Key = IndexKey> {
  readonly rows: readonly PrefixCount<Key>[]
  /** Undefined on the last page, and for `prefixes`. */
  readonly next: string | undefined
  /** See {@link IndexPage.incomplete}. */
  readonly incomplete?: true
}

export interface IndexStatus {
  readonly ready: boolean
  /** About how much of the logs was read, from 0 to 1. */
  readonly progress: number
  /** The rows so far. */
  readonly rows: number
  /** Why it is not ready; otherwise empty. */
  readonly why: string
  /** Only after a change of its `version`: the actors that still have the rows of another one. */
  readonly outdated?: number
  /** Only if there are any: the actors whose rows cannot be made. Each keeps those that it had. */
  readonly failed?: number
  /** The first hundred of them. */
  readonly failures?: readonly { readonly name: string; readonly why: string }[]
  /**
   * Only if a unique index has keys that several actors share, for example from before it existed: the first ten names for each
   * of the first hundred such keys.
   */
  readonly duplicates?: readonly (readonly string[])[]
}

export type QueryOptions = Pick<CallOptions, 'timeoutMs' | 'signal'>

export interface IndexQueryOptions extends QueryOptions {
  /** `page`, `counts`, `count` and `get` answer from the rows that are there, also while some may be missing or old. */
  readonly allowPartial?: boolean | undefined
}

/**
 * An index of a type. A query sees every call that was answered before it began, and starts no actor.
 *
 * It rejects with BAD_INPUT for a wrong range or an index that no host has, and with MESH_UNAVAILABLE after `timeoutMs`.
 * While the index is being built, or rows may be missing or old because an actor has failed, it waits for 5 s or for the
 * `timeoutMs` given, and then rejects with INDEX_NOT_READY.
 */
export interface IndexRef<Key = IndexKey, Value = unknown, State = unknown> {
  /** Each row also has the state of its actor, as {@link StatesOf} reads it. The two fit each other, also during changes. */
  page(query: IndexQuery<Key> & { readonly states: true }): Promise<StatesPage<Key, Value, State>>
  page(query?: IndexQuery<Key>): Promise<IndexPage<Key, Value>>
  /** The first row whose key is this one, or begins with it. Rejects with INDEX_NOT_READY if a failed actor or a duplicate could make the answer wrong. */
  get(key: Key): Promise<IndexRow<Key, Value> | undefined>
  /** Costs the same for any number of rows, except for the first count of a large prefix. With bounds, it reads each row. */
  count(range?: IndexRange<Key>): Promise<number>
  /**
   * Several counts in one request.
   *
   * - With `prefixes`: one for each, in their order, also if it is 0. There is no paging then.
   * - Otherwise: a page with one for each value of the part after `prefix`, in the order of those values.
   */
  counts(query?: IndexQuery<Key>): Promise<CountsPage<Key>>
  /** A page that stays fresh. It has no value until the index is ready, and ends if that takes longer than a given `timeoutMs`. */
  watch(query?: IndexQuery<Key>): Watch<IndexPage<Key, Value>>
  watchCount(range?: IndexRange<Key>): Watch<number>
  watchCounts(query?: IndexQuery<Key>): Watch<CountsPage<Key>>
  /** That of the replica that is furthest ahead. */
  status(): Promise<IndexStatus>
  with(options: IndexQueryOptions): IndexRef<Key, Value, State>
}

export type Indexes = Readonly<Record<string, Index>>

/** `node.index(Ticket, 'mine')`. Throws BAD_INPUT if the class has no such index. */
export interface IndexOf {
  <Class extends { readonly indexes: Indexes }, Name extends keyof Class['indexes'] & string>(
    type: Class,
    name: Name,
  ): Class['indexes'][Name] extends Index<infer Key, infer Value>
    ? IndexRef<Key, Value, StateOfClass<Class>>
    : never
  (type: string, name: string): IndexRef
}

/** The state of a class, as an index or {@link StatesOf} gives it. */
type StateOfClass<Class> = Class extends abstract new (
  ...args: never
) => infer A
  ? A extends { getState(): infer State }
    ? State
    : A extends { state: infer State }
      ? State
      : unknown
  : unknown

/**
 * `await node.states(User, ['ada', 'bob'])`: the states of up to 1,000 actors, in the order of their names, with undefined for those
 * that do not exist. Each is as fresh as a read, but no actor is started. With the name of a type, they have the version of their hosts.
 *
 * Needs the role `host`, and the key if there is one. Rejects with MESH_UNAVAILABLE after `timeoutMs`, with TOO_LARGE beyond 64 MiB
 * besides the largest state, with BAD_INPUT in a transaction, with UNKNOWN_TYPE for a name that no class has had, and with
 * ACTOR_UNAVAILABLE for a state that cannot be migrated, or given in the shape of the class.
 */
export interface StatesOf {
  <Class extends abstract new (...args: never) => object>(
    type: Class,
    names: Iterable<string> & object,
    options?: QueryOptions,
  ): Promise<readonly (StateOfClass<Class> | undefined)[]>
  (type: string, names: Iterable<string> & object, options?: QueryOptions): Promise<readonly unknown[]>
}

export interface ChangesOptions {
  /** The `cursor` of the last change that was handled. Without it, the feed begins with the states of all actors. */
  readonly after?: string | undefined
  /**
   * False: the feed ends when it has given all changes from before it began, each actor at most once. Default true, but false
   * in `this.context`.
   */
  readonly follow?: boolean | undefined
  /**
   * With `follow: false`, the feed fails with ACTOR_UNAVAILABLE at a state that cannot be migrated. With this option it goes on,
   * and is `incomplete`, as a feed that follows does.
   */
  readonly allowPartial?: boolean | undefined
  /** Aborting it ends the feed with CALL_CANCELLED. */
  readonly signal?: AbortSignal | undefined
}

/** The result of `changes`. */
export interface Changes<State = unknown> extends AsyncIterable<Change<State>> {
  /**
   * True while a loop over it has left out a state that cannot be migrated. That state comes when it is repaired. A feed by the name
   * of a type gives such a state as it is stored, with its old `version`.
   */
  readonly incomplete: boolean
}

export interface Change<State = unknown> {
  readonly name: string
  /** Undefined if the actor was deleted. */
  readonly state: State | undefined
  /** The version of the class to which the state belongs. Undefined if the actor was deleted. */
  readonly version: number | undefined
  /** The arguments of the actor's constructor. */
  readonly args: readonly unknown[]
  /** Only for `admin.actors.import`: which initial values the state has been given. */
  readonly fields: readonly string[]
  /** Store it together with what was made of the change. It has some tens of characters, and until the first pass ends also an actor's name in base64. */
  readonly cursor: string
}
