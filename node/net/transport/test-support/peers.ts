// Helpers for the tests in this folder: networks in this process, on 127.0.0.1, that record the calls of their
// listener.

import { randomBytes } from 'node:crypto'
import { type BootId, bootId, logKey, type PeerId, storeId } from '../../../../mesh/ids.ts'
import type { Fact } from '../../../../mesh/membership/types.ts'
import type { MeshMessage } from '../../../../mesh/messages.ts'
import type { ServiceFrame } from '../../../ports/ports.ts'
import { createIdentity, type PeerPrivateKey, peerIdOf } from '../identity.ts'
import { type LibP2pNetwork, type NetworkOptions, startNetwork } from '../network.ts'
import { isProof, SigningKey } from '../secret.ts'
import type { Trust } from '../trust.ts'

export type Heard =
  | { readonly kind: 'connected'; readonly peer: PeerId; readonly boot: BootId; readonly relay?: PeerId }
  | { readonly kind: 'disconnected'; readonly peer: PeerId; readonly boot: BootId; readonly refused: boolean }
  | { readonly kind: 'message'; readonly from: PeerId; readonly message: MeshMessage }
  | { readonly kind: 'service'; readonly from: PeerId; readonly frame: ServiceFrame }
  | { readonly kind: 'unsent'; readonly frame: ServiceFrame }
  | { readonly kind: 'gossip'; readonly from: PeerId; readonly facts: readonly Fact[] }
  | { readonly kind: 'warning'; readonly code: string; readonly text: string }

export class TestPeer {
  readonly network: LibP2pNetwork
  readonly heard: Heard[]
  boot: BootId
  constructor(network: LibP2pNetwork, heard: Heard[], boot: BootId) {
    this.network = network
    this.heard = heard
    this.boot = boot
  }
  get id(): PeerId {
    return this.network.self
  }
  get addresses(): readonly string[] {
    return this.network.addresses()
  }
  of<Kind extends Heard['kind']>(kind: Kind): (Heard & { kind: Kind })[] {
    return this.heard.filter((heard): heard is Heard & { kind: Kind } => heard.kind === kind)
  }
  isLinked(to: TestPeer): boolean {
    return this.network.connected().some((link) => link.peer === to.id && link.boot === to.boot)
  }
  want(...peers: readonly TestPeer[]): void {
    this.network.want(new Map(peers.map((peer) => [peer.id, peer.addresses])))
  }
}

export const secretOf = (text: string): Uint8Array => Buffer.alloc(32, text)

/** Trusts whoever has that secret, and nobody else. */
export function trustIn(secret: Uint8Array): Trust {
  const key = new SigningKey(secret)
  return {
    meshKey: key.publicKey,
    standing: () => 'stranger',
    credentialsFor: (self) => ({ proofs: [key.proofFor(self)], marks: [] }),
    refusalOf: async ({ proofs, peer }) =>
      proofs.some((proof) => isProof(proof, key.publicKey, peer)) ? undefined : 'WRONG_SECRET',
    expelledBy: () => {},
  }
}

export type PeerOptions = Partial<Omit<NetworkOptions, 'boot'>> & { readonly secret?: Uint8Array }

export class Peers {
  readonly #peers: TestPeer[] = []

  async start(options: PeerOptions = {}): Promise<TestPeer> {
    const identity: PeerPrivateKey = options.identity ?? (await createIdentity())
    const heard: Heard[] = []
    const own: { peer: TestPeer | undefined } = { peer: undefined }
    const first = bootId(peerIdOf(identity), randomBytes(16).toString('hex'))
    const network = await startNetwork(
      {
        trust: trustIn(options.secret ?? secretOf('a')),
        meshId: () => undefined,
        name: 'test',
        ...options,
        identity,
        boot: () => own.peer?.boot ?? first,
      },
      {
        connected: (peer, of, relay) =>
          heard.push({ kind: 'connected', peer, boot: of, ...(relay && { relay }) }),
        disconnected: (peer, of, refused) => heard.push({ kind: 'disconnected', peer, boot: of, refused }),
        message: (from, _boot, message) => heard.push({ kind: 'message', from, message }),
        service: (from, _boot, frame) => heard.push({ kind: 'service', from, frame }),
        unsent: (frame) => heard.push({ kind: 'unsent', frame }),
        gossip: (from, facts) => heard.push({ kind: 'gossip', from, facts }),
        warning: (code, text) => heard.push({ kind: 'warning', code, text }),
      },
    )
    const peer = new TestPeer(network, heard, first)
    own.peer = peer
    this.#peers.push(peer)
    return peer
  }

  /** Two new peers. The first one has dialled the second, and both know the link. */
  async pair(): Promise<[TestPeer, TestPeer]> {
    const [a, b] = [await this.start(), await this.start()]
    await a.network.connectTo(b.addresses)
    await until(() => b.isLinked(a), [a, b])
    return [a, b]
  }

  async stop(): Promise<void> {
    await Promise.all(this.#peers.splice(0).map((peer) => peer.network.stop()))
  }
}

/** Waits for a condition. If it does not come true, the error lists what all listeners got. */
export const until = async (
  condition: () => boolean,
  peers: readonly TestPeer[] = [],
  timeoutMs = 15_000,
): Promise<void> => {
  const end = performance.now() + timeoutMs
  while (!condition()) {
    if (performance.now() > end) {
      const heard = peers.map((peer) => `${peer.id}: ${JSON.stringify(peer.heard.slice(-10))}`).join('\n')
      throw new Error(`condition not reached within ${timeoutMs} ms: ${condition}\n${heard}`)
    }
    await new Promise((resolve) => setTimeout(resolve, 5))
  }
}

export const ping = (seq: number): MeshMessage => ({ kind: 'ping', seq, facts: [] })
export const confirm = (round: number): MeshMessage => ({
  kind: 'confirm',
  log: logKey('ab'.repeat(32)),
  store: storeId('cd'.repeat(16)),
  round,
})

export const factOf = (peer: TestPeer, incarnation = 0): Fact => ({
  peer: peer.id,
  boot: peer.boot,
  startedAt: 1,
  incarnation,
  liveness: 'alive',
  by: peer.id,
  description: {
    name: 'test',
    store: storeId('ef'.repeat(16)),
    addresses: peer.addresses,
    labels: {},
    types: [],
    canHost: true,
    canKeep: true,
  },
  load: 0,
})
