// The server for y-websocket: with real processes and its unmodified client, with a real browser, and message by message.

import { join } from 'node:path'
import * as encoding from 'lib0/encoding'
import { chromium } from 'playwright-core'
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import * as sync from 'y-protocols/sync'
import { WebsocketProvider } from 'y-websocket'
import * as Y from 'yjs'
import type { createNode } from '../node/index.ts'
import { CHROMIUM } from '../node/test-support/chromium.ts'
import { isWhole } from '../testnet/index.ts'
import { buildProjects, startProject } from './test-support/project.ts'

let folder: string
let removeFolder = (): void => {}
beforeAll(async () => {
  folder = await buildProjects(['yjs'], (remove) => {
    removeFolder = remove
  })
})
afterAll(() => removeFolder())

const eventually = (check: () => unknown) => vi.waitFor(check, { timeout: 25_000, interval: 50 })
const textOf = (doc: Y.Doc) => doc.getText().toString()

test('six clients of y-websocket converge through kills of the host and of their gateways', async () => {
  const net = await startProject(folder, 'yjs')
  const whole = () =>
    net.waitUntil('three copies', (views) => views.every(({ seen }) => seen && isWhole(seen)))
  let written = ''

  /** A client comes back to its gateway `peer` after a gap, and goes on through the front if that gateway is gone. */
  function open(peer: number, name: string, before = '') {
    const doc = new Y.Doc()
    doc.getText().insert(0, before)
    written += before
    const url = `ws://127.0.0.1:${net.peer(peer).httpPort}/mesh/Document`
    // With their BroadcastChannel, the clients of one process would need no server.
    const provider = new WebsocketProvider(url, 'notes', doc, { disableBc: true, params: { name } })
    provider.awareness.setLocalState({ name })
    const client = { doc, provider, peer, closes: 0, timeouts: 0 }
    provider.on('connection-close', (event) => {
      client.closes++
      if (event?.code === 1006) provider.serverUrl = `${net.front!.url.replace('http', 'ws')}/mesh/Document`
    })
    provider.awareness.on(
      'change',
      (_: unknown, origin: unknown) => origin === 'timeout' && client.timeouts++,
    )
    onTestFinished(() => {
      provider.destroy()
      doc.destroy()
    })
    return client
  }
  const clients = [0, 1, 2, 3, 4, 5].map((n) => open(n % 3, `client ${n}`, `<from before ${n}>`))
  const write = (doc: Y.Doc, text: string) => {
    doc.getText().insert(doc.getText().length, text)
    written += text
  }
  const type = () => {
    for (const [n, { doc }] of clients.entries()) write(doc, String(n))
  }
  const converged = async () => {
    await eventually(() =>
      expect(clients.map(({ doc }) => doc.getText().length)).toEqual(clients.map(() => written.length)),
    )
    expect(new Set(clients.map(({ doc }) => textOf(doc))).size).toBe(1)
  }
  const paste = (doc: Y.Doc) => write(doc, 'x'.repeat(2_000_000))
  await converged()
  paste(clients[0]!.doc)
  await converged()

  // What is typed into a frozen host dies with it. Nobody types afterwards, so only a new connection can bring it.
  await whole()
  const host = await net.hostOf('Document', 'notes')
  const stayers = clients.filter(({ peer }) => peer !== host)
  net.freeze(host)
  type()
  paste(stayers[0]!.doc)
  await eventually(() => expect(stayers[0]!.provider.ws!.bufferedAmount).toBe(0))
  await net.kill(host)
  await converged()
  expect(stayers.every(({ closes }) => closes > 0)).toBe(true)
  await net.start(host)
  await whole()
  await eventually(() => expect(clients.every(({ provider }) => provider.synced)).toBe(true))
  for (const client of clients) Object.assign(client, { closes: 0, timeouts: 0 })

  // A gateway dies while all are typing, and one of its clients never comes back.
  const nextHost = await net.hostOf('Document', 'notes')
  const gateway = stayers.find(({ peer }) => peer !== nextHost)!.peer
  const witness = stayers.find(({ peer }) => peer !== gateway)!
  const [vanishing, leaving] = [open(gateway, 'vanishing'), open(nextHost, 'leaving')]
  const names = () => [...witness.provider.awareness.getStates().values()].map(({ name }) => name).sort()
  await eventually(() => expect(names()).toHaveLength(8))
  for (const { provider } of [vanishing, leaving]) provider.shouldConnect = false
  leaving.provider.ws!.close() // without the farewell of `disconnect`
  await eventually(() => expect(names()).not.toContain('leaving'))
  const typing = setInterval(type, 50)
  onTestFinished(() => clearInterval(typing))
  const victims = stayers.filter(({ peer }) => peer === gateway)
  await net.kill(gateway)
  await eventually(() =>
    expect(victims.every(({ closes, provider }) => closes > 0 && provider.synced)).toBe(true),
  )
  clearInterval(typing)
  await converged()
  await eventually(() => expect(names()).toEqual(clients.map((_, n) => `client ${n}`)))
  expect(witness).toMatchObject({ closes: 0, timeouts: 0 })

  // With all clients gone, the text can only come from the disks.
  for (const { provider } of clients) provider.disconnect()
  await net.start(gateway)
  await whole()
  await net.kill(await net.hostOf('Document', 'notes'))
  const late = open(gateway, 'late')
  await eventually(() => expect(late.provider.synced).toBe(true))
  expect(textOf(late.doc) === textOf(witness.doc)).toBe(true)
})

test.skipIf(CHROMIUM === undefined)('two pages share a text, and show who else is there', async () => {
  const net = await startProject(folder, 'yjs')
  const browser = await chromium.launch({ executablePath: CHROMIUM!, args: ['--no-sandbox'] })
  onTestFinished(() => browser.close())
  const errors: Error[] = []
  async function open(name: string) {
    const page = await browser.newPage() // in a context of its own, so with another BroadcastChannel
    page.on('pageerror', (error) => errors.push(error))
    await page.goto(net.front!.url)
    await page.getByLabel('Your name').fill(name)
    await page.locator('.live').waitFor()
    await page.getByLabel('Text').focus()
    return page
  }
  const [ada, bob] = [await open('Ada'), await open('Bob')]
  const bothShow = (text: string) =>
    eventually(async () => {
      for (const page of [ada, bob]) expect(await page.getByLabel('Text').inputValue()).toBe(text)
    })

  await ada.keyboard.type('two')
  await bothShow('two')
  await bob.keyboard.press('Home')
  await Promise.all([bob.keyboard.type('one and '), ada.keyboard.type(' and three')])
  await bothShow('one and two and three')
  await eventually(async () =>
    expect(await ada.locator('#carets').innerHTML()).toMatch(/^one and <span title="Bob"/),
  )
  await bob.close()
  await ada.getByRole('listitem').waitFor({ state: 'detached' })
  expect(errors).toEqual([])
})

/** One peer in this process, and a socket on which the test speaks the protocol by hand. */
async function openDocument(name: string) {
  const mesh: { createNode: typeof createNode } = await import(
    join(folder, 'node_modules/actor-mesh/dist/node/index.js')
  )
  const { Document } = await import(join(folder, 'yjs/server.ts'))
  class Inspected extends Document {
    stored() {
      return this.state.updates
    }
  }
  const node = await mesh.createNode({
    dataDir: join(folder, name),
    actors: { Document: Inspected as typeof Document },
  })
  onTestFinished(async () => void (await node.leave()))
  const ref = node.actor('Document', name)
  const connect = async () => {
    const [socket, heard] = [ref.connect(), [] as Uint8Array[]]
    socket.subscribe((message) => heard.push(message as Uint8Array))
    await socket.opened
    const send = (update: Uint8Array, step: number = sync.messageYjsUpdate) =>
      socket.send(
        encoding.encode((encoder) => {
          encoding.writeUint8Array(encoder, Uint8Array.of(0, step))
          encoding.writeVarUint8Array(encoder, update)
        }),
      )
    send(Y.encodeStateAsUpdate(new Y.Doc()), sync.messageYjsSyncStep2)
    const steps = () => heard.flatMap(([type, step]) => (type === 0 ? step! : []))
    return { socket, heard, send, steps }
  }
  const stored = () => ref.stored!() as Promise<Uint8Array[]>
  const hasStored = (text: string) =>
    eventually(async () => {
      const doc = new Y.Doc()
      for (const update of await stored()) Y.applyUpdate(doc, update)
      expect(textOf(doc) === text).toBe(true)
    })
  return { node, ref, connect, stored, hasStored }
}

test('a keystroke is a small record, and deleted text leaves the state', async () => {
  const { node, connect, stored, hasStored } = await openDocument('sizes')
  const [{ send }, doc] = [await connect(), new Y.Doc()]
  doc.on('update', (update) => send(update))
  const page = 'x'.repeat(100_000)
  doc.getText().insert(0, page)
  await hasStored(page)
  const [last] = (await node.admin.actors.history('Document', 'sizes', { limit: 1 })).records
  for (let n = 0; n < 20; n++) doc.getText().insert(0, 'k')
  await hasStored(textOf(doc))
  const records = (await node.admin.actors.history('Document', 'sizes')).records.filter(
    ({ record }) => record > last!.record,
  )
  expect(records.reduce((sum, { bytes }) => sum + bytes, 0)).toBeLessThan(20_000)

  for (let n = 0; n < 30; n++) {
    doc.getText().delete(0, doc.getText().length)
    doc.getText().insert(0, `${n}${page}`)
  }
  await hasStored(textOf(doc))
  expect(Buffer.concat(await stored()).length).toBeLessThan(2.1 * page.length)
})

test('an update that is cut off, forged or too large, closes only its connection, and leaves no trace', async () => {
  const { connect, hasStored } = await openDocument('bad')
  const [good, cut, large] = [await connect(), await connect(), await connect()]
  const updateWith = (text: string) => {
    const doc = new Y.Doc()
    doc.getText().insert(0, text)
    return Y.encodeStateAsUpdate(doc)
  }
  const update = updateWith('good')
  cut.send(update.slice(0, -1)) // Yjs inserts the text, and only then misses the list of deletions
  expect(await cut.socket.ended).toMatchObject({ code: 1011 })
  const forged = await connect()
  forged.send(Uint8Array.of(1, 1, 2, 0, 4, 1, 0, 0, 0)) // one item of client 2, whose text is empty
  expect(await forged.socket.ended).toMatchObject({
    code: 1011,
    error: { message: expect.stringContaining('empty') },
  })
  large.send(updateWith('x'.repeat(9_000_000)))
  expect(await large.socket.ended).toMatchObject({ code: 4413 })
  good.send(update)
  await hasStored('good')
  expect(good.steps()).toEqual([sync.messageYjsSyncStep1])
})

test('a gap is asked for once, no socket stays silent, and a new object closes the sockets', async () => {
  const { node, connect, stored, hasStored } = await openDocument('gaps')
  const [{ socket, send, steps, heard }, doc] = [await connect(), new Y.Doc()]
  doc.getText().insert(0, 'lost')
  doc.on('update', (update) => send(update))
  for (const letter of 'abc') doc.getText().insert(0, letter)
  await eventually(() => expect(steps()).toHaveLength(2))
  expect(await stored()).toEqual([])
  send(Y.encodeStateAsUpdate(doc), sync.messageYjsSyncStep2)
  await hasStored('cbalost')

  const count = heard.length
  await eventually(() => expect(heard.length).toBeGreaterThan(count))
  await node.admin.actors.restart('Document', 'gaps', { force: true })
  expect(await socket.ended).toMatchObject({ code: 1012 })
})
