export * from '../../dist/node/web/react/index.js'
