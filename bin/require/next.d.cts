export * from '../../dist/node/server/next/index.js'
