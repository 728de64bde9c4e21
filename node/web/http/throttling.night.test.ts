import { expect, test } from 'vitest'
import type { ClientError } from '../client/index.ts'
import { play } from '../client/test-support/arena.ts'

const SOON = { timeout: 20_000, interval: 10 }
const namingOption = (option: string) => [
  expect.objectContaining({ message: expect.stringContaining(option) }),
]

test.each(['websocket', 'http'] as const)(
  'over %s, both ends hear which budget the messages wait for, and the connection goes on',
  async (transport) => {
    const { clientOf, errors, log } = await play({ budget: { bytesPerSecond: 10_000 } })
    const connection = clientOf('ada', { transport }).actor('Arena', 'a').connect()
    const heard: ClientError[] = []
    connection.onError((error) => heard.push(error))
    await expect.poll(() => connection.status.live, SOON).toBe(true)
    connection.send({ say: 'x'.repeat(80_000) })
    await expect.poll(log, SOON).toHaveLength(2)
    expect(heard).toMatchObject([{ status: 429, message: expect.stringContaining('bytesPerSecond') }])
    expect(errors).toEqual(namingOption('budget.bytesPerSecond'))
    expect(connection.status).toMatchObject({ live: true, resumes: 0 })
  },
)

test('the gateway reports a flood of raw sockets once', async () => {
  const { rawSocket, errors, log } = await play({ budget: { requestsPerSecond: 2 } })
  for (const user of ['ada', 'bob']) {
    const { socket } = await rawSocket(`Arena/a?as=${user}`)
    for (let n = 0; n < 160; n++) socket.send('{"say":"go"}')
  }
  await expect.poll(log, SOON).toHaveLength(322)
  expect(errors).toEqual(namingOption('budget.requestsPerSecond'))
})
