import { expect, test } from 'vitest'
import { createTestMesh } from '../../../testnet/in-process/index.ts'
import { Actor } from '../../api/actor.ts'

class Room extends Actor<{ messages: { text: string }[] }> {
  static readonly options = { readOnly: ['view'] }
  override state = { messages: [] as { text: string }[] }
  post(text: string) {
    this.state.messages.push({ text })
  }
  view() {
    return { messages: this.state.messages.slice(-50) }
  }
}
test('smoke', async () => {
  await using mesh = await createTestMesh({ actors: { Room } })
  const room = mesh.actor(Room, 'a')
  let n = 0
  for await (const view of room.watch.view()) {
    expect(view.messages.length).toBe(n)
    if (++n === 5) break
    if (n === 3) await mesh.crash(mesh.hostOf(room))
    await room.post('x')
  }
})
