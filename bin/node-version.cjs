// Throws where this Node.js is too old, before anything native is loaded, which would end the process without a word. Written in
// syntax that any Node since 12 parses.

const { engines } = require('../package.json')

const wanted = engines.node.replace('>=', '')
if (Number.parseInt(process.versions.node, 10) < Number(wanted))
  throw new Error(
    `actor-mesh needs Node ${wanted} or newer, this is ${process.versions.node}: get it from https://nodejs.org`,
  )
