export * from '../../dist/node/web/http/index.js'
