export * from '../../dist/node/ops/otel/index.js'
