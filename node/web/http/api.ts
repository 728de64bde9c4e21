// The types that lead from `typeof gateway` to a client. This file has no code, and needs no types of Node.js.

/** What a client knows of one exposed class. */
export interface ActorApi {
  /** By name: the arguments that a client gives, and what the method itself returns, which may be a promise. */
  readonly methods: Readonly<Record<string, { readonly args: unknown[]; readonly returns: unknown }>>
  /** The value that a client gives. `never` if presence is not open. */
  readonly presence: unknown
}

/** The bound for `typeof gateway`. */
export interface HasApi<Api = Readonly<Record<string, ActorApi>>> {
  /** Only a type: the exposed classes by their names in URLs. */
  readonly '~api'?: Api
}

export type ApiOf<Gateway extends HasApi> = NonNullable<Gateway['~api']>
