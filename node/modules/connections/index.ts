// What code outside node/ may use of connections. The fuzzer tries the decoders, and the simulator waits for `RESUME_MS`.

export { CONNECTION_SECTION } from './connection-table.ts'
export { RESUME_MS } from './limits.ts'
export { readStreamFrame } from './stream-frames.ts'
