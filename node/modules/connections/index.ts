// What code outside node/ may use of connections. The fuzzer tries the decoders.

export { CONNECTION_SECTION } from './connection-table.ts'
export { readStreamFrame } from './stream-frames.ts'
