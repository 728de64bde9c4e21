// What require('actor-mesh/better-auth') gives: the same module as an import, or a sentence where Node.js is too old.

require('../node-version.cjs')
module.exports = require('./better-auth-as-module')
