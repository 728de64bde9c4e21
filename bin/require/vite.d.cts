export * from '../../dist/node/adapters/vite.js'
