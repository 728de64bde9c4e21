export * from '../../dist/node/server/index.js'
