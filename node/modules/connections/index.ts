// What code outside node/ may use of connections. The fuzzer tries the decoders, and the simulator acts as a gateway.

export { CONNECTION_SECTION } from './connection-table.ts'
export { type HeldSocket, IN_GROUPS, ON_REFUSAL, RESUME, type SocketOptions } from './held-socket.ts'
export { AWAY_MS, MAX_CONNECTIONS, MAX_MESSAGE_BYTES, MAX_STORED_BYTES, RESUME_MS } from './limits.ts'
export { readStreamFrame } from './stream-frames.ts'
