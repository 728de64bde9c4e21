export { register } from 'actor-mesh/next'
