export * from '../../dist/testnet/in-process/index.js'
