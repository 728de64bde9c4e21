module.exports = require('./outside.cjs')('actor-mesh/server')
