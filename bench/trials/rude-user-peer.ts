// The jobs of a peer in the trial rude-user: a chat, written without a thought of attackers.

import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { z } from 'zod'
import { Actor, createNode, type MeshNode, type NodeOptions } from '../../node/index.ts'
import { createGateway, defineGateway, USER } from '../../node/web/http/index.ts'
import { sleep } from './trial.ts'

class Room extends Actor {
  static readonly options = { readOnly: ['last', 'search'] }
  override state = {
    said: [] as { from: string; text: string }[],
    cells: {} as Record<string, Record<string, boolean>>,
  }
  say({ id }: { id: string }, text: string): void {
    this.state.said.push({ from: id, text })
  }
  mark(row: string, column: string): void {
    this.state.cells[row] ??= {}
    this.state.cells[row][column] = true
  }
  last(count: number) {
    return this.state.said.slice(-count)
  }
  /** Takes milliseconds in a full room. */
  search(word: string): number {
    return this.last(200).filter(({ text }) => text.split('<').includes(word)).length
  }
}

const text = z.string().max(2000)

export const gateway = defineGateway({
  user({ headers }) {
    const id = headers.get('authorization')?.slice('Bearer '.length)
    return id ? { id } : undefined
  },
  actors: (expose) => ({
    Room: expose(Room, {
      allow: (_, { name }) => name !== 'private',
      methods: { say: [USER, text], mark: [text, text], last: [z.int().min(1).max(200)], search: [text] },
    }),
  }),
  onError: () => {},
})

let node: MeshNode
const losses: string[] = []
let peakBytes = 0

export async function start(options: Omit<NodeOptions, 'actors'>): Promise<void> {
  node = await createNode({ keep: true, ...options, actors: { Room } })
  node.on('peer:lost', ({ name }) => losses.push(`${options.name} lost ${name}`))
  node.on('fenced', () => losses.push(`${options.name} was fenced`))
  setInterval(() => {
    peakBytes = Math.max(peakBytes, process.memoryUsage.rss())
  }, 100)
}

export const invite = (): Promise<string> => node.invite()

/** Resolves with the gateway's URL. The attacker begins with a full room and a full budget. */
export async function serve(): Promise<string> {
  while (node.status().registryReplicas < 3) await sleep(50)
  for (let n = 0; n < 200; n++) await node.actor(Room, 'full').say({ id: 'rude' }, `${n}`.padEnd(2000, '<'))
  const server = createServer()
  createGateway(node, gateway).attach(server)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}/mesh`
}

/** The peak is that since the last sample. `liveMb`: objects and buffers after a garbage collection. */
export function sample(): { peakMb: number; liveMb: number; losses: readonly string[] } {
  const peakMb = peakBytes / 2 ** 20
  peakBytes = 0
  globalThis.gc!()
  const { heapUsed, external } = process.memoryUsage()
  return { peakMb, liveMb: (heapUsed + external) / 2 ** 20, losses }
}
