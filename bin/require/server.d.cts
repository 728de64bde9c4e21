export * from '../../dist/node/adapters/index.js'
