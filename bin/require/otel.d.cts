export * from '../../dist/node/otel/index.js'
