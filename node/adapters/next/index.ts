// actor-mesh/next: runs a peer in the server of Next.js (docs/guide/frameworks.md).
//
//   export default withMesh({ output: 'standalone' })       // next.config
//   export { register } from 'actor-mesh/next'              // instrumentation
//   export { GET, OPTIONS, POST } from 'actor-mesh/next'    // app/mesh/[[...path]]/route
//   const { node } = await startMesh(app)                   // in server code, from 'actor-mesh/server'

/** @internal Left out of the declarations. */
import '#node-version'

export { withMesh } from './config.ts'
export { GET, OPTIONS, POST, register } from './runtime.ts'
