// Any error in a step stops a peer [failed-step-stops-peer], so no message that passes the transport may cause one. Here the
// peers also get their real messages with one extreme field, while hosts and heads die.

import { expect } from 'vitest'
import { decode, encode } from '../checkpoint/records/codec.ts'
import type { MeshMessage } from '../mesh/messages.ts'
import { decodeMeshMessage } from '../node/net/transport/codec.ts'
import { sweep } from '../test/sweep.ts'
import { seededRandom } from '../testnet/random.ts'
import { ActorMesh } from './actor-mesh.ts'
import { extremesOf } from './extremes.ts'

const UNKNOWN = { boot: 'a/b', n: 1, lowWaterMark: 1, command: { kind: 'of a later release' } }
const BLOCKS = [null, { kind: 'commands' }, { kind: 'commands', commands: [UNKNOWN] }, { kind: 'snapshot' }]
const BYTES = [new Uint8Array(), Uint8Array.of(1, 2, 3), ...BLOCKS.map((block) => encode(block))]

/** A head's wrong checksum stops a peer on purpose [same-owners-as-head]. */
function withoutChecksum(message: MeshMessage): MeshMessage {
  if (message.kind !== 'records') return message
  const { checksum: _, ...rest } = message
  return rest
}

sweep([
  [1, 5],
  [6, 30],
])(
  '[read-before-apply] no message with an extreme field stops a peer, seeds %i to %i',
  async (first, last) => {
    const kinds = new Set<string>()
    for (let seed = first; seed <= last; seed++) {
      const random = seededRandom(seed)
      const pick = <Item>(items: readonly Item[]) => items[Math.floor(random() * items.length)]!
      const at = await ActorMesh.of(4, { seed })
      const { mesh } = at
      const stops: string[] = []
      mesh.onFatal = (id, error) => stops.push(`${id}: ${error.stack}`)
      mesh.network.onDelivery = (from, to, real) => {
        const sender = mesh.peers.get(from)
        if (random() > 0.2 || sender === undefined) return
        const odd = pick(extremesOf(withoutChecksum(real), BYTES))
        const read = decodeMeshMessage(decode(encode(odd)))
        if (read === undefined) return
        kinds.add(read.kind)
        mesh.peers.get(to)?.driver.message(from, sender.driver.boot, read)
      }
      for (let round = 0; round < 9; round++) {
        for (const { id } of at.live) at.send(id, `a${round % 3}`, 'add', [`${round} ${id}`])
        await mesh.clock.run(700)
        if (round % 3 === 0) mesh.kill(pick(at.ids))
        if (round % 3 === 2) for (const id of at.ids) if (!mesh.peers.has(id)) await mesh.start(id)
      }
      for (const id of at.ids) mesh.kill(id)
      expect(stops, `seed ${seed}`).toEqual([])
    }
    expect(kinds.size).toBeGreaterThan(15)
  },
)
