// What an actor with a large state writes into its journals.

import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { expect, onTestFinished, test } from 'vitest'
import { kernelMesh } from '../../../../testnet/in-process/test-support/kernel-mesh.ts'
import { Actor } from '../../../api/actor.ts'
import type { ActorOptions } from '../../../api/actor-options.ts'
import type { BlockAppended } from '../../../api/channels.ts'

class Chat extends Actor<{ history: string[]; last: number }> {
  static readonly options: ActorOptions = { methods: { peek: { read: true } } }
  override state = { history: [] as string[], last: 0 }
  fill(bytes: number): void {
    this.state.history.push('.'.repeat(bytes))
  }
  overwrite(bytes: number): void {
    this.state.history = ['-'.repeat(bytes)]
  }
  token(n: number): void {
    this.state.last = n
  }
  peek(): number {
    return this.state.last
  }
}

async function chatOf(bytes: number) {
  const mesh = kernelMesh()
  for (const name of 'abc') await mesh.add(name, [Chat])
  await mesh.await(mesh.node('a').runtime.ref(Chat, 'x').fill(bytes))
  await mesh.clock.run(10_000)
  const host = mesh.hostOf('Chat/x')
  const chat = mesh.node(host === 'a' ? 'b' : 'a').runtime.ref(Chat, 'x')
  const written = { bytes: 0 }
  const count = (block: unknown): void => {
    written.bytes += (block as BlockAppended).bytes
  }
  subscribe('actor-mesh:append', count)
  onTestFinished(() => void unsubscribe('actor-mesh:append', count))
  return { mesh, host, chat, written }
}

test('2,000 small changes beside 200 kB write less than 1 MB, and their long chain is read back', async () => {
  const { mesh, host, chat, written } = await chatOf(200_000)
  for (let n = 1; n <= 2000; n++) await mesh.await(chat.token(n))
  expect(written.bytes).toBeGreaterThan(200_000)
  expect(written.bytes).toBeLessThan(1_000_000)
  mesh.crash(host)
  expect(await mesh.await(chat.peek())).toBe(2000)
})

test('a state that is larger than a new journal may get is written by its next owner only when it is replaced, and once', {
  tags: 'night',
}, async () => {
  const bytes = 20_000_000
  const { mesh, host, chat, written } = await chatOf(bytes)
  mesh.crash(host)
  await mesh.await(chat.token(1))
  await mesh.clock.run(10_000)
  expect(written.bytes).toBeLessThan(1000)
  await mesh.await(chat.overwrite(1.1 * bytes))
  await mesh.clock.run(10_000)
  expect(written.bytes / (1.1 * bytes)).toBeCloseTo(1)
})
