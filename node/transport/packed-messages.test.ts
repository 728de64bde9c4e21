import { afterEach, expect, it } from 'vitest'
import { bootId, logKey, storeId } from '../../mesh/ids.ts'
import type { MeshMessage } from '../../mesh/messages.ts'
import { Lane } from './chunks.ts'
import { Link } from './links/link.ts'
import { isPacked, packMessage, unpackMessage } from './packed-messages.ts'
import { Peers, until } from './test-peers.ts'

const common = { log: logKey('ab'.repeat(32)), store: storeId('cd'.repeat(16)), length: 2 ** 40 }
const ack = { kind: 'ack', ...common, synced: 128 } as const
const proofs = [Buffer.from('a proof')]
const app = { kind: 'append', ...common, class: 'synced', order: 3, from: 127, proofs, commit: 0 } as const

const peers = new Peers()
afterEach(() => peers.stop())

it.each<MeshMessage>([ack, app, { ...app, class: 'registry' }, { ...app, class: 'replicated' }])(
  'the usual $kind comes back equal',
  (message) => expect(unpackMessage(packMessage(message)!)).toEqual(message),
)

it.each<[string, MeshMessage]>([
  ['the vote of a copied store', { ...ack, copied: true }],
  ['a request to sync', { ...app, sync: true }],
  ['a pointer', { ...app, pointer: {} as never }],
  ['a negative count', { ...app, commit: -1 }],
  ['a count that is not whole', { ...ack, synced: 1.5 }],
  ['no block', { ...app, proofs: [] }],
  ['two blocks', { ...app, proofs: [...proofs, ...proofs] }],
  ['a large block', { ...app, proofs: [Buffer.alloc(100_000)] }],
])('a message with %s is not packed', (_what, message) => expect(packMessage(message)).toBeUndefined())

it('an acknowledgement that is cut short or too long is refused', () => {
  const bytes = packMessage(ack)!
  expect(unpackMessage(Uint8Array.of(...bytes, 0))).toBeUndefined()
  for (let end = 1; end < bytes.length; end++) expect(unpackMessage(bytes.subarray(0, end))).toBeUndefined()
})

it('a link packs the usual messages', () => {
  const sent: [Lane, boolean][] = []
  const stream = {
    ended: new Promise(() => {}),
    send: (lane: Lane, bytes: Uint8Array) => sent.push([lane, isPacked(bytes)]),
  }
  new Link({ remote: { boot: bootId('p' as never, '1') }, stream } as never).send(ack)
  expect(sent).toEqual([[Lane.protocol, true]])
})

it('packed messages keep their place among the others', async () => {
  const [a, b] = [await peers.start(), await peers.start()]
  await a.network.connectTo(b.addresses)
  const messages: MeshMessage[] = [app, { ...ack, copied: true }, ack]
  for (const message of messages) a.network.send(b.id, message)
  await until(() => b.of('message').length === messages.length, [a, b])
  expect(b.of('message').map(({ message }) => message)).toEqual(messages)
})
