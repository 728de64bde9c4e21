// The transport: `Network` (node/ports/ports.ts) on libp2p, and the files and strings a peer needs to take part.
//
//   const network = await startNetwork({ identity, boot, trust, meshId, name }, listener)
//   await network.connectTo(['192.168.1.5:4001'])
//   network.send(peer, { kind: 'offer', log })

export { TransportError, type TransportErrorCode } from './errors.ts'
export { loadIdentity, peerIdOf } from './identity.ts'
export { decodeInvite } from './invite.ts'
export type { DialOutcome } from './links/meeting.ts'
export { type LibP2pNetwork, loadLibp2p, startNetwork } from './network.ts'
export { createSecret, parseSecret, writeSecretFile } from './secret.ts'
