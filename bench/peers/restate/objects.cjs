// The objects that Restate's servers call. Its SDK is no dependency of ours, so this file has no types.

const { createServer } = require('node:http2')
const restate = require('@restatedev/restate-sdk')

const Counter = restate.object({
  name: 'Counter',
  handlers: {
    async increment(context) {
      const count = ((await context.get('count')) ?? 0) + 1
      context.set('count', count)
      return count
    },
    // As many as STEPS in ../../cases/workflows.ts.
    async steps(context) {
      for (let n = 0; n < 100; n++) await context.run(`step ${n}`, () => n)
    },
  },
})

const handler = restate.createEndpointHandler({ services: [Counter], logger: () => {} })
createServer(handler).listen(Number(process.argv[2]), '127.0.0.1')
process.stdin.resume().on('end', () => process.exit(0))
