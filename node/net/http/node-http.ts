// The parts of node:http that every peer loads. An `import` would read all exports of that module, and reading `WebSocket`
// loads undici, which takes a twentieth of a peer's start.

export const { createServer, request, STATUS_CODES } = process.getBuiltinModule('node:http')
