export * from '../../dist/node/adapters/langgraph/index.js'
