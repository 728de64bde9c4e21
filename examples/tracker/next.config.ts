import { withMesh } from 'actor-mesh/next'

export default withMesh({
  output: 'standalone',
  agentRules: false, // `next dev` would write a file of its own into the project
  experimental: { agentUpgrade: false }, // the same
})
