// actor-mesh/next: runs a peer in the server of Next.js (docs/guide/frameworks.md).
//
//   export default withMesh({ output: 'standalone' })       // next.config
//   export { register } from 'actor-mesh/next'              // instrumentation
//   export { GET, OPTIONS, POST } from 'actor-mesh/next'    // app/mesh/[[...path]]/route
//   const { node } = await getMesh(app)                     // in server code

/** @internal Left out of the declarations. */
import '#node-version'

export { withMesh } from './config.ts'
export { GET, getMesh, OPTIONS, POST, register } from './runtime.ts'
