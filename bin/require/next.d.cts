export * from '../../dist/node/adapters/next/index.js'
