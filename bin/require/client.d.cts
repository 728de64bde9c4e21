export * from '../../dist/node/web/client/index.js'
