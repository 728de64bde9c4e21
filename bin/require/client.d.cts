export * from '../../dist/node/client/index.js'
