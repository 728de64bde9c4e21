// Apps stop a peer with `leave()`, and in no other way. The package and its tests also need an end without a hand-over.

/**
 * The key of the method that closes a node within about four seconds, and cuts a `leave()` short. Running calls may
 * return, `onDeactivate` runs, and answered changes are written. The other peers recover the actors from their replicas,
 * or the peer returns with its disk. This does not count as a restart of the actors.
 */
export const CLOSE = Symbol.for('actor-mesh.close')
