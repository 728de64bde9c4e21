export * from '../../dist/node/server/vite.js'
