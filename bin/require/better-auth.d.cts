export * from '../../dist/node/adapters/better-auth/index.js'
