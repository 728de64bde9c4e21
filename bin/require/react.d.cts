export * from '../../dist/node/react/index.js'
