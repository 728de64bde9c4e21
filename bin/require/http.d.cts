export * from '../../dist/node/http/index.js'
