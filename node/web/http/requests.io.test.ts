import { describe, expect, it } from 'vitest'
import { decodeBody, encodeBody } from './protocol.ts'
import { SESSION, served } from './test-support/served.ts'

const ADA = { id: 'ada' }
const SAY = 'Room/lobby/say'
const EVENTS = { accept: 'text/event-stream' }

/** Returns the function that reads the next event, without beats. */
function eventsOf(response: Response) {
  const reader = response.body!.getReader()
  let rest = ''
  return async function next(): Promise<string> {
    while (!rest.includes('\n\n')) rest += Buffer.from((await reader.read()).value)
    const [event = ''] = rest.split('\n\n', 1)
    rest = rest.slice(event.length + 2)
    return event === ':' ? next() : event
  }
}

describe.each(['attach', 'fetch'])('HTTP through %s', (way) => {
  async function start(options?: Parameters<typeof served>[0]) {
    const all = await served(options)
    const send = way === 'fetch' ? all.gateway.fetch : fetch
    const ask = (...parts: Parameters<typeof all.request>) => send(all.request(...parts))
    const json = async (...parts: Parameters<typeof ask>) => (await ask(...parts)).json()
    return { ...all, send, ask, json }
  }

  it('calls and reads, and tells `allow` whether the actor exists', async () => {
    const seen: boolean[] = []
    const { json, ask } = await start({ allow: (_, { exists }) => seen.push(exists) > 0 })
    expect(await json('Room/a%2Fb/view')).toEqual([])
    expect(await json('Room/a%2Fb/say', '["hi"]')).toBe(1)
    expect(await json('Room/a%2Fb/view', '')).toEqual(['ada: hi'])
    expect(seen).toEqual([false, false, true])
    expect(await json('Room/lobby/echo?args=[7]')).toBe(7)
    const rich = new Map([[1n, new Date(5)]])
    const echo = await ask('Room/lobby/echo', encodeBody([rich]), { 'mesh-encoding': 'devalue' })
    expect(decodeBody(await echo.text())).toEqual(rich)
  })

  it('needs no host for an `allow` that does not read `exists`', async () => {
    const { ask, mesh } = await start()
    await mesh.crash(0)
    expect((await ask('Room/bob/view')).status).toBe(403)
  })

  it('does not let a client create a deleted actor again, even if `allow` catches errors', async () => {
    const { ask, mesh } = await start({
      allow: (_, access) =>
        Promise.resolve()
          .then(() => access.exists)
          .catch(() => true),
    })
    expect((await ask(SAY, '["hi"]')).status).toBe(403)
    await mesh.node.createActor('Room', 'lobby')
    expect((await ask(SAY, '["hi"]')).status).toBe(200)
    await mesh.peer(0).deleteActor('Room', 'lobby')
    expect((await ask(SAY, '["hi"]')).status).toBe(403)
  })

  it('answers 404, and creates nothing, if the actor is deleted after `allow` has seen it', async () => {
    const { ask, mesh } = await start({
      allow: async (_, { exists }): Promise<boolean> => {
        await mesh.peer(0).deleteActor('Room', 'lobby')
        return exists
      },
    })
    await mesh.node.createActor('Room', 'lobby')
    const answer = await ask(SAY, '["hi"]')
    expect([answer.status, await answer.json()]).toMatchObject([404, { code: 'NOT_FOUND' }])
    expect(await mesh.node.hasActor('Room', 'lobby')).toBe(false)
  })

  it('refuses each kind of wrong request, and changes nothing', async () => {
    const { ask, mesh, errors } = await start()
    const hidden = ['clear', '_clear', 'nothing', 'constructor', '__proto__', 'history', 'say/more']
    const wrong: [number, string, ...Parameters<typeof ask>][] = [
      ...hidden.map((name): (typeof wrong)[0] => [404, 'NOT_FOUND', `Room/lobby/${name}`, '[]']),
      [404, 'NOT_FOUND', '__proto__/lobby/say', '[]'],
      [404, 'NOT_FOUND', 'mesh:kv/0/get', '[]'],
      [400, 'BAD_REQUEST', 'Room/%ff/say', '["hi"]'],
      [413, 'TOO_LARGE', `Room/${'x'.repeat(513)}/say`, '["hi"]'],
      [400, 'INVALID_ARGUMENTS', SAY, '[5]'],
      [400, 'INVALID_ARGUMENTS', SAY, '[]'],
      [400, 'INVALID_ARGUMENTS', SAY, '["hi", {"id":"bob"}]'],
      [400, 'BAD_REQUEST', SAY, '"hi"'],
      [400, 'BAD_REQUEST', SAY, '["hi"'],
      [400, 'BAD_REQUEST', SAY, Buffer.from('["\xff"]', 'latin1')],
      [400, 'BAD_REQUEST', 'Room/lobby/echo', '[{"a":{"__proto__":{"admin":true}}}]'],
      [413, 'TOO_LARGE', SAY, '["hi"]', { 'idempotency-key': 'k'.repeat(256) }],
      [400, 'BAD_REQUEST', SAY, '["hi"]', { 'mesh-session': `${SESSION},1,2` }],
      [401, 'UNAUTHENTICATED', SAY, '["hi"]', { authorization: '' }],
      [403, 'FORBIDDEN', 'Room/bob/say', '["hi"]'],
      [403, 'FORBIDDEN', 'Room/bob/view', undefined, EVENTS],
      [403, 'FOREIGN_ORIGIN', SAY, '["hi"]', { origin: 'https://evil.example' }],
      [403, 'FOREIGN_ORIGIN', SAY, '["hi"]', { origin: 'null' }],
      [405, 'METHOD_NOT_ALLOWED', `${SAY}?args=["hi"]`],
      [413, 'TOO_LARGE', SAY, `["${'x'.repeat(2 ** 20)}"]`],
    ]
    for (const [status, code, ...parts] of wrong) {
      const response = await ask(...parts)
      expect(await response.json(), parts[0]).toMatchObject({ status, code, executed: 'no' })
      expect([response.status, response.headers.get('content-type')]).toEqual([
        status,
        'application/problem+json',
      ])
    }
    expect((await mesh.node.admin.actors.list({ type: 'Room' })).actors).toEqual([])
    expect(errors).toEqual([])
  })

  it('refuses 100 MB before their end', async () => {
    const { json } = await start()
    let left = 1000
    const body = new ReadableStream({
      pull: (to) => (left-- > 0 ? to.enqueue(new Uint8Array(100_000)) : to.close()),
    })
    expect(await json(SAY, body)).toMatchObject({ status: 413 })
    expect(left).toBeGreaterThan(0)
  })

  it('gives up on a slow body', async () => {
    const { json } = await start({ limits: { sendTimeoutMs: 1 } })
    const body = new ReadableStream({ start: (to) => to.enqueue(Buffer.from('["hi"]')) })
    expect(await json(SAY, body)).toMatchObject({ status: 408, executed: 'no' })
  })

  it('keeps the keys of users apart, and refuses a key with another body', async () => {
    const { json } = await start()
    const key = { 'idempotency-key': 'k' }
    expect([await json(SAY, '["hi"]', key), await json(SAY, '[ "hi" ]', key)]).toEqual([1, 1])
    expect(await json(SAY, '["hi"]', { ...key, authorization: 'Bearer bob' })).toBe(2)
    expect(await json(SAY, '["other"]', key)).toMatchObject({
      status: 422,
      code: 'KEY_REUSED',
      executed: 'no',
    })
  })

  it('shows only a PublicError, and reports the others', async () => {
    const { json, errors } = await start()
    expect(await json(SAY, '["rude"]')).toMatchObject({
      status: 409,
      code: 'RUDE',
      detail: 'Be kind.',
      data: { words: ['rude'] },
      executed: 'no',
    })
    expect(await json(SAY, '["bug"]')).toEqual({
      title: 'Internal Server Error',
      status: 500,
      code: 'INTERNAL',
      detail: expect.not.stringContaining('secret'),
      executed: 'unknown',
    })
    expect(errors).toMatchObject([{ message: 'secret' }])
  })

  it('lets a listed origin read its answers', async () => {
    const origin = 'https://app.example'
    const { ask, send, url } = await start({ origins: [origin] })
    const preflight = await send(new Request(`${url}/${SAY}`, { method: 'OPTIONS', headers: { origin } }))
    for (const { ok, headers } of [preflight, await ask(SAY, '["hi"]', { origin })])
      expect([ok, headers.get('access-control-allow-origin')]).toEqual([true, origin])
  })

  it('streams a watch until its actor is stopped', async () => {
    const { ask, lobby, mesh } = await start()
    const next = eventsOf(await ask('Room/lobby/view', undefined, EVENTS))
    expect(await next()).toBe('data: []')
    await lobby.say(ADA, 'a\nb')
    await mesh.settle()
    expect(await next()).toBe('data: ["ada: a\\nb"]')
    await mesh.node.deleteActor('Room', 'lobby', { keepName: true })
    await mesh.settle()
    expect(await next()).toMatch(/^event: problem\ndata: .*ACTOR_DIED/)
    expect((await ask('Room/lobby/view', undefined, EVENTS)).status).toBe(410)
  })

  it('ends a stream that is no longer allowed', async () => {
    let asked = 0
    const { ask } = await start({ allow: () => asked++ === 0, limits: { renewMs: 1 } })
    expect(await (await ask('Room/lobby/view', undefined, EVENTS)).text()).toContain('FORBIDDEN')
  })

  it('counts a stream until it ends, and ends all at its close', async () => {
    const { ask, json, gateway } = await start({ limits: { maxConnections: 2 } })
    const ada = await ask('Room/lobby/view', undefined, EVENTS)
    const bob = await ask('Room/lobby/view', undefined, { ...EVENTS, authorization: 'Bearer bob' })
    const third = async () => (await ask('Room/lobby/view', undefined, EVENTS)).status
    expect([await third(), await json('Room/lobby/view')]).toEqual([503, []])
    await ada.body!.cancel()
    await expect.poll(third).toBe(200)
    await gateway.close()
    expect(await bob.text()).toContain('UNAVAILABLE')
    expect(await json('Room/lobby/view')).toMatchObject({ status: 503 })
  })
})

it('gives a slow reader of events only the newest value', async () => {
  const { gateway, request, lobby, mesh } = await served()
  const next = eventsOf(await gateway.fetch(request('Room/lobby/banner?args=[1]', undefined, EVENTS)))
  expect(await next()).toBe('data: "A"')
  for (const text of 'BCD') await lobby.say(ADA, text).then(() => mesh.settle())
  expect(await next()).toBe('data: "D"')
})

it('drops a stream that nobody reads', async () => {
  const { gateway, request } = await served({ limits: { readTimeoutMs: 1 } })
  const { body } = await gateway.fetch(request('Room/lobby/view', undefined, EVENTS))
  await expect(body!.getReader().closed).rejects.toThrow('reads nothing')
})

it("leaves other paths to the app's handler, also to one that comes later", async () => {
  const { server, url, request } = await served()
  expect((await fetch(`${url}es`)).status).toBe(404)
  server.on('request', (_, response) => response.end('app'))
  expect(await (await fetch(`${url}es`)).text()).toBe('app')
  expect(await (await fetch(request(SAY, '["hi"]'))).text()).toBe('1')
})
