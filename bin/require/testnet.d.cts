export * from '../../dist/testnet/index.js'
