// What require('actor-mesh/admin') gives: the same module as an import, or a sentence where Node.js is too old.

require('../node-version.cjs')
module.exports = require('./admin-as-module')
