export { GET, OPTIONS, POST } from 'actor-mesh/next'
