// Runs one role of the core alone in a test. Its store completes operations at once, and the messages that it sends are
// kept for the test.

import { doorWithoutKeys } from '../door.ts'
import type { StoreEffect, StoreResults } from '../effect.ts'
import { type Codec, Env } from '../env.ts'
import { bootId, type LogKey, logKey, type PeerId, peerId, type StoreId, storeId } from '../ids.ts'
import { lineageAfter } from '../lineage.ts'
import type { LogHardState, Pointer } from '../log-types.ts'
import type { MeshMessage } from '../messages.ts'
import type { PeerOpinions } from '../relays.ts'
import { defaultMeshSettings } from '../settings.ts'

export const peer = (name: string): PeerId => peerId(name)
export const boot = (name: string, nonce = '0') => bootId(peer(name), nonce.padStart(32, '0'))
export const store = (name: string): StoreId => storeId(`store-${name}`)

/** Nothing is known of any other peer. */
export const noOpinions: PeerOpinions = {
  verdict: () => ({ boot: undefined }),
  isGone: () => false,
  reach: () => ({ areApart: () => false }),
}

/** Values by reference: nothing here leaves the process. */
function referenceCodec(): Codec {
  const values: unknown[] = []
  return {
    encode: (value) => new Uint8Array([values.push(structuredClone(value)) - 1]),
    decode: ([index]) => structuredClone(values[index!]),
    whyUnreadable: () => undefined,
    livesIn: () => [],
  }
}

export class Bench {
  readonly env: Env
  readonly sent: { readonly to: PeerId; readonly message: MeshMessage }[] = []
  /** What is on disk about logs. */
  readonly hardState = new Map<LogKey, LogHardState>()
  readonly blocks = new Map<LogKey, Uint8Array[]>()
  /** Operations of this type stay open until it is changed. */
  slow: StoreEffect['type'] | undefined
  readonly #underWay: StoreEffect[] = []
  #made = 0

  constructor(self: string, others: readonly string[], nonce?: string) {
    this.env = new Env({
      stamp: () => 0,
      self: peer(self),
      boot: boot(self, nonce),
      store: store(self),
      settings: defaultMeshSettings,
      codec: referenceCodec(),
      random: { id: () => '0'.repeat(32), number: () => 0.5 },
      door: doorWithoutKeys(() => undefined),
      opinions: noOpinions,
    })
    for (const other of others) this.env.connected.set(peer(other), boot(other))
  }

  /** Completes all store operations, and hands over the messages that the peer sends to itself. */
  settle(toItself: (message: MeshMessage) => void = () => {}): void {
    for (;;) {
      const waited = this.#underWay.filter(({ type }) => type !== this.slow)
      if (waited.length > 0) this.#underWay.length = 0
      const effects = [...waited, ...this.env.takeEffects()]
      const local = this.env.takeLocal()
      if (effects.length === 0 && !local) return
      for (const effect of effects) {
        if (effect.type === 'send') this.sent.push(effect)
        else if ('op' in effect && effect.type === this.slow) this.#underWay.push(effect)
        else if ('op' in effect) this.env.completed(effect.op, this.#store(effect))
      }
      if (local) toItself(local)
    }
  }

  /** Messages of that kind since the last call. */
  take<Kind extends MeshMessage['kind']>(kind: Kind): (MeshMessage & { kind: Kind })[] {
    const messages = this.sent.map(({ message }) => message)
    this.sent.length = 0
    return messages.filter((message): message is MeshMessage & { kind: Kind } => message.kind === kind)
  }

  #store(effect: StoreEffect): StoreResults[keyof StoreResults] {
    if (effect.type === 'createLog') return logKey(`made-${this.#made++}`)
    if (effect.type === 'hash') return `hash-${effect.length}`
    if (effect.type === 'sync') return undefined
    if (effect.type === 'persist') {
      for (const [key, hardState] of Object.entries(effect.patch.logs ?? {}))
        if (hardState) this.hardState.set(logKey(key), hardState)
      return undefined
    }
    const blocks = this.blocks.get(effect.log) ?? []
    this.blocks.set(effect.log, blocks)
    if (effect.type === 'append') return { length: blocks.push(effect.block), proof: effect.block }
    if (effect.type === 'ingest') return blocks.push(...effect.proofs)
    if (effect.type === 'verify')
      return effect.proofs.map((block, n) => ({ blockNumber: blocks.length + n, block }))
    if (effect.type === 'drop') return void this.blocks.delete(effect.log)
    return blocks.slice(effect.from, effect.to)
  }
}

/** A pointer for term 3, written by `head`. */
export function pointerOf(head: string, replicas: readonly string[]): Pointer {
  return {
    term: 3,
    writer: boot(head),
    key: logKey('log-3'),
    replicas: replicas.map((name) => ({ peer: peer(name), store: store(name) })),
    parent: { key: logKey('log-2'), length: 1, hash: '' },
    lineage: { depth: 3, earlier: '', ancestors: [0, 1, 2].map((n) => [`log-${n}`, 1]), authors: [] },
    meshId: logKey('log-0'),
    rescues: [],
    addresses: {},
  }
}

/** Tells chains apart, which the digest of a door without keys does not. */
export const digest = (before: string, next: Uint8Array | string): string =>
  `${[...`${before}${next}`].reduce((sum, letter) => (Math.imul(sum, 31) + letter.charCodeAt(0)) | 0, 0)}`

/** The pointer of the next term, with the same head. */
export function pointerAfter(before: Pointer, key = `log-${before.term + 1}`): Pointer {
  const parent = { key: before.key, length: 1, hash: '' }
  return {
    ...before,
    term: before.term + 1,
    key: logKey(key),
    parent,
    lineage: lineageAfter({ digest }, before, 1),
  }
}

/** The hard state for a pointer that names all its ancestors. */
export const storedAs = (pointer: Pointer) => ({ pointer, ancestors: pointer.lineage.ancestors })
