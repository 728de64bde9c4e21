// actor-mesh/server: runs a peer inside a web server, and ends both in the right order.
//
//   import { startMesh } from 'actor-mesh/server'
//
//   const mesh = await startMesh(app)   // MESH_DATA_DIR, MESH_LISTEN, MESH_JOIN, …
//   mesh.attach(server)                 // the gateway; at SIGTERM, requests finish and the peer leaves
//   await mesh.node.actor(Counter, 'visits').increment()

/** @internal Left out of the declarations. */
import '#node-version'

export { type Mesh, type StartOptions, startMesh } from './process-peer.ts'
