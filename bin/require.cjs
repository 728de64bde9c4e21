// What require('actor-mesh') gives: the same module as an import, or a sentence where Node.js can't require it.

require('./node-version.cjs')
module.exports = require('../dist/index.js')
