const outside = require('./outside.cjs')

// Next.js also runs the instrumentation in its edge runtime, which has no peer.
if (process.env.NEXT_RUNTIME === 'edge') module.exports = { async register() {} }
else {
  // Node.js cannot require a module while it imports it, as it will for the app. So these come first.
  outside('actor-mesh')
  outside('actor-mesh/http')
  outside('actor-mesh/server')
  module.exports = outside('actor-mesh/next')
}
