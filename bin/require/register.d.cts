export * from '../../dist/node/adapters/register.js'
