// The types that lead from `typeof gateway` to a client. This file has no code, and needs no types of Node.js.

/** What a client knows of one exposed class. */
export interface ActorApi {
  /** By name: the arguments that a client gives, and what the method itself returns, which may be a promise. */
  readonly methods: Readonly<Record<string, { readonly args: unknown[]; readonly returns: unknown }>>
  /** The names of the reads, or `string` if they are unknown. */
  readonly reads: unknown
  /** The messages that a client gives to a connection, and those that it gets. Undefined without `connect`. */
  readonly connection: { readonly input: unknown; readonly output: unknown } | undefined
}

/** What a client knows of one list. */
export interface ListApi {
  readonly args: unknown[]
  readonly row: { readonly name: string; readonly key: unknown; readonly value: unknown }
}

/** Which page of a list a client wants. */
export interface Paging {
  /** The `next` of the page before. */
  readonly after?: string | undefined
  /** The number of rows. Default and most: the list's `maxLimit`. */
  readonly limit?: number | undefined
  /** Gives the page also while it is `incomplete`, instead of failing with INDEX_NOT_READY. A watch always does. */
  readonly allowPartial?: boolean | undefined
}

/** The bound for `typeof gateway`. */
export interface HasApi<Api = Readonly<Record<string, ActorApi>>, Lists = Readonly<Record<string, ListApi>>> {
  /** Only a type: the exposed classes by their names in URLs. */
  readonly '~api'?: Api
  /** The same for its lists. */
  readonly '~lists'?: Lists
}

export type ApiOf<Gateway extends HasApi> = NonNullable<Gateway['~api']>
export type ListsOf<Gateway extends HasApi> = NonNullable<Gateway['~lists']>
