// What require('actor-mesh') gives: the same module as an import, or a sentence where Node.js is too old.

require('../node-version.cjs')
module.exports = require('./index-as-module')
