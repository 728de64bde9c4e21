export * from '../../dist/node/admin/index.js'
