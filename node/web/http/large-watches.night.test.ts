// Bob writes, and the values that ada watches grow [large-watch-rests].

import { once } from 'node:events'
import { expect, it } from 'vitest'
import { served } from './test-support/served.ts'

const MIB = 2 ** 20
const BOB = { id: 'bob' }
const AMPLE = { watchMsPerSecond: 1e6, callMsPerSecond: 1e6, bytesPerSecond: 1e12 }

type Client = Awaited<ReturnType<Awaited<ReturnType<typeof served>>['signIn']>>

/** Skips messages until one has these fields. Nothing may end meanwhile. */
async function until(client: Client, fields: object) {
  for (;;) {
    const message = await client.next()
    expect(['ended', 'closing']).not.toContain(message.kind)
    if (Object.entries(fields).every(([key, value]) => Reflect.get(message, key) === value)) return message
  }
}

it('a socket gets whole values while they are beyond its budget, and patches afterwards', async () => {
  const { signIn, lobby } = await served({ budget: { ...AMPLE, heldBytes: MIB } })
  const ada = await signIn()
  ada.watch(1, 'wall', 3 * MIB)
  await until(ada, { body: '' })
  await lobby.say(BOB, 'one')
  await until(ada, { kind: 'value', live: false, body: 'x'.repeat(3 * MIB) })
  ada.send({ kind: 'refresh', id: 1 })
  expect(await until(ada, { kind: 'status' })).toMatchObject({ live: false })
  await lobby.clear()
  await until(ada, { kind: 'value', live: true, body: '' })
  await until(ada, { kind: 'fresh' })
  await lobby.say(BOB, 'two')
  await until(ada, { kind: 'patch' })
})

it('an event stream can begin with a value beyond its budget, and gets that only once', async () => {
  const { request, lobby } = await served({ budget: { ...AMPLE, heldBytes: MIB } })
  await lobby.say(BOB, 'one')
  const { body } = await fetch(
    request(`Room/lobby/wall?args=[${MIB}]`, undefined, { accept: 'text/event-stream' }),
  )
  let text = ''
  for await (const chunk of body!.pipeThrough(new TextDecoderStream())) {
    text += chunk
    if (text.endsWith('x"\n\n:\n\n')) await lobby.clear() // by the heartbeat, the watch has opened several times
    if (text.includes('data: ""')) break
  }
  expect(text.replace(/x+/g, 'x').match(/(?<=data: ).*/g)).toEqual([
    '{"live":false,"restarts":0}',
    '"x"',
    '{"live":true,"restarts":0}',
    '""',
  ])
})

it('a watch goes on after a value that no host can send', async () => {
  const { signIn, lobby, errors } = await served({ budget: AMPLE })
  const ada = await signIn()
  ada.watch(1, 'wall', 70 * MIB)
  await until(ada, { body: '' })
  await lobby.say(BOB, 'one')
  await until(ada, { kind: 'status', live: false })
  await lobby.clear()
  await until(ada, { live: true })
  expect(errors).toMatchObject([{ code: 'TOO_LARGE' }])
})

it('an unread value in one socket ends no watch of another', async () => {
  const { signIn, server, lobby } = await served({ budget: { ...AMPLE, heldBytes: MIB } })
  const [[raw], stalled] = await Promise.all([once(server, 'connection'), signIn()])
  const ada = await signIn()
  stalled.watch(1, 'wall', 3 * MIB)
  await until(stalled, { body: '' })
  ada.watch(2, 'view')
  await until(ada, { kind: 'value' })
  raw.cork()
  await lobby.say(BOB, 'one')
  await expect.poll(() => raw.writableLength, { timeout: 20_000 }).toBeGreaterThan(3 * MIB)
  ada.send({ kind: 'refresh', id: 2 })
  await lobby.say(BOB, 'after')
  await until(ada, { kind: 'status', live: false })
  raw.uncork()
  expect(JSON.stringify((await until(ada, { kind: 'value' })).body)).toContain('after')
})

it('[values-go-first] when newcomers need the memory', async () => {
  const { signIn, lobby } = await served({ budget: AMPLE, clientBytes: 8 * MIB })
  await lobby.say(BOB, 'one')
  const ada = await signIn()
  ada.watch(1, 'wall', 2.5 * MIB)
  await until(ada, { kind: 'value', live: true })
  for (let n = 0; n < 60; n++) expect((await signIn(`visitor ${n}`)).first.kind).toBe('welcome')
  await until(ada, { kind: 'status', live: false })
  await lobby.clear()
  await until(ada, { body: '' })
})
