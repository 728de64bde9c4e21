/**
 * Added to the options by `startMesh`, `mesh node` and `mesh dev`. Their processes are servers, so they run actors also while they
 * are attached to a data directory. `host: true` would not do, because it also makes a visitor run actors.
 */
export const IS_SERVER = Symbol.for('actor-mesh.isServer')

/** Added by `mesh dev` and the adapters if the process loads saved files. See `NodeStatus.development`. */
export const IS_DEV_SERVER = Symbol.for('actor-mesh.isDevServer')

export const asDevServer = <Options extends object>(options: Options): Options => ({
  ...options,
  [IS_DEV_SERVER]: true,
})

export const asServer = <Options extends object>(options: Options): Options => ({
  ...options,
  [IS_SERVER]: true,
})
