module.exports = require('./outside.cjs')('actor-mesh/better-auth')
