// Connections between real peers, from one that has only the role `call`.

import { expect, test, vi } from 'vitest'
import { Actor, type Connection } from '../../index.ts'
import { insideOf, isWhole, soon, start } from './test-support/nodes.ts'

class Echo extends Actor {
  protected override onMessage(connection: Connection, message: unknown): void {
    connection.send(message)
  }
}

test('a caller gets a large message back although frames are lost, and its socket ends with its role', async () => {
  const host = await start({ name: 'host', actors: { Echo } })
  const caller = await start({ name: 'caller', invite: await host.admin.members.invite({ role: 'call' }) })
  await isWhole([host, caller])
  const socket = caller.actor(Echo, 'x').connect()
  const lengths: number[] = []
  socket.subscribe((message) => lengths.push((message as Uint8Array).length))
  await socket.opened
  for (const node of [host, caller]) vi.spyOn(insideOf(node).driver, 'sendService').mockReturnValueOnce(true)
  for (const length of [1, 3_000_000, 2]) socket.send(new Uint8Array(length))
  await soon(() => expect(lengths).toEqual([1, 3_000_000, 2]))
  expect(socket.resumes).toBe(0)
  await host.admin.members.setRole('caller', 'keep')
  expect(await socket.ended).toMatchObject({ error: { code: 'ROLE_TOO_LOW' } })
})
