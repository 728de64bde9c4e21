// Stands for `actor-mesh` in a worker's module of actors. It has all exports, but no peer behind them: nodes belong in
// the peer. Actors reach others through `this.context.actor` and through references.

import { MeshError } from '../../api/errors.ts'

export { Actor } from '../../api/actor.ts'
export { Bypass } from '../../api/bypass.ts'
export { currentCall, outside } from '../../api/current-call.ts'
export { defineMesh } from '../../api/definition.ts'
export { ActorError, MeshError, PublicError } from '../../api/errors.ts'
export { snapshot } from '../../api/snapshot.ts'
export { pool } from '../pools/pool.ts'
export { PoolWorker } from '../pools/worker.ts'
export { LoginCheck } from '../rechecks/login-check.ts'

/** A module may start a node when it is loaded in the peer, but not in an actor's worker. */
const onlyOutside = (name: string) => async (): Promise<never> => {
  throw new MeshError(
    'BAD_INPUT',
    `${name} was called in the worker of an actor: put actors with isolation into a module that starts no node`,
  )
}
export const createNode = onlyOutside('createNode')
export const restoreMesh = onlyOutside('restoreMesh')
export const verifyArchive = onlyOutside('verifyArchive')
export { index, unique } from '../../api/indexes.ts'
