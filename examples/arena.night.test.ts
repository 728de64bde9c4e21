// The arena with three real peers and 16 players, one of them in a real browser. Skipped where there is no Chromium.

import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { loadavg } from 'node:os'
import { pipeline } from 'node:stream'
import { chromium } from 'playwright-core'
import { expect, onTestFinished, test, vi } from 'vitest'
import { CHROMIUM } from '../node/test-support/chromium.ts'
import { createClient } from '../node/web/client/index.ts'
import { isWhole, type Testnet } from '../testnet/index.ts'
import { SEATS, type Upgrade } from './arena/game.ts'
import type { Api } from './arena/server.ts'
import { buildProjects, startProject } from './test-support/project.ts'

const PATIENCE = { timeout: 30_000 }

/** A frame as a player got it: `at` is the time of the test, and `timeMs` that of the game. */
interface SeenFrame {
  readonly at: number
  readonly timeMs: number
  readonly resumes: number
}

/** A player with a load balancer of its own, which notes each socket that the client opens. */
async function join(net: Testnet, number: number) {
  const sockets: { peer: number; isOpen: boolean }[] = []
  const balancer = createServer({ noDelay: true }, (socket) => {
    const serving = net.peers.filter(({ state, httpPort }) => state.kind === 'running' && httpPort)
    const peer = serving[(number + sockets.length) % serving.length]!
    const noted = { peer: peer.number, isOpen: true }
    sockets.push(noted)
    pipeline(socket, connect({ host: '127.0.0.1', port: peer.httpPort!, noDelay: true }), socket, () => {
      noted.isOpen = false
    })
  })
  await once(balancer.listen(0, '127.0.0.1'), 'listening')
  const url = `http://127.0.0.1:${(balancer.address() as AddressInfo).port}/mesh`
  const client = createClient<Api>({ url, token: `Player${number}.secret`, transport: 'websocket' })
  onTestFinished(() => {
    client.close()
    balancer.close()
  })

  const arena = client.actor('Arena', 'lobby')
  const connection = arena.connect()
  const frames: SeenFrame[] = []
  connection.subscribe(({ timeMs, balls }) => {
    const count = frames.push({ at: performance.now(), timeMs, resumes: connection.status.resumes })
    const angle = balls[number]!.x
    if (count % 4 === 0) connection.send({ x: Math.cos(angle), y: Math.sin(angle), dash: count % 40 === 0 })
  })
  await vi.waitUntil(() => frames.length > 0 || connection.status.end, PATIENCE)
  return { arena, connection, frames, sockets, id: connection.status.id, seat: (await arena.view()).me?.seat }
}

const pairsOf = (frames: readonly SeenFrame[]) =>
  frames.slice(1).map((next, n) => [frames[n]!, next] as const)
const stillMsIn = (frames: readonly SeenFrame[]) => Math.max(...pairsOf(frames).map(([a, b]) => b.at - a.at))
const lostMsIn = (frames: readonly SeenFrame[]) =>
  Math.max(0, ...pairsOf(frames).map(([a, b]) => a.timeMs - b.timeMs))
/** How far the game's clock is ahead of the test's, by the frame that was delayed least. */
const leadMsIn = (frames: readonly SeenFrame[]) => Math.max(...frames.map(({ at, timeMs }) => timeMs - at))

test.skipIf(CHROMIUM === undefined)(
  '16 players play on through a kill and a freeze of their host, and through a deployment',
  async ({ annotate }) => {
    const net = await startProject(await buildProjects(['arena'], onTestFinished), 'arena', {
      peer: () => ({ settings: { busyTimeoutMs: 0 } }), // as the guide advises for a game
    })
    const browser = await chromium.launch({ executablePath: CHROMIUM!, args: ['--no-sandbox'] })
    onTestFinished(() => browser.close())
    const page = await browser.newPage({ viewport: { width: 400, height: 400 } })
    const errors: Error[] = []
    page.on('pageerror', (error) => errors.push(error))
    await page.goto(net.front!.url)
    await page.getByLabel('Your name').fill('Ada')
    await page.keyboard.press('Enter')
    await page.getByRole('listitem').filter({ hasText: 'Ada' }).waitFor()

    const players = await Promise.all(Array.from({ length: SEATS - 1 }, (_, number) => join(net, number)))
    expect(new Set(players.map(({ seat }) => seat)).size).toBe(SEATS - 1)
    expect((await join(net, SEATS)).connection.status.end?.error?.code).toBe('FULL')

    /** Resolves with the next `count` frames of each player. */
    async function play(count: number) {
      const marks = players.map(({ frames }) => frames.length)
      await vi.waitUntil(() => players.every(({ frames }, n) => frames.length >= marks[n]! + count), PATIENCE)
      return players.map(({ frames }, n) => frames.slice(marks[n]))
    }

    /** Half of the players have their purchases answered just before `fault` begins, and the others buy meanwhile. */
    async function playThrough(what: string, upgrade: Upgrade, fault: (host: number) => Promise<unknown>) {
      await net.waitUntil('three copies', (views) => views.every(({ seen }) => seen && isWhole(seen)))
      const host = await net.hostOf('Arena', 'lobby')
      const before = players.map((player) => ({
        ...player,
        socket: player.sockets.at(-1)!,
        mark: player.frames.length - 1,
      }))
      await page.getByRole('button', { name: upgrade }).click()
      const buy = (half: number) =>
        Promise.all(players.filter((_, n) => n % 2 === half).map(({ arena }) => arena.buy(upgrade)))
      await buy(0)
      await Promise.all([fault(host), buy(1)])
      await play(10)

      // A second clock would gain a second in each second.
      const [early, late] = [await play(30), await play(30)]
      for (const [n, { arena, connection, frames, id, seat }] of players.entries()) {
        expect(leadMsIn(late[n]!) - leadMsIn(early[n]!)).toBeLessThan(400)
        expect(pairsOf(frames).filter(([a, b]) => a.resumes === b.resumes && b.timeMs < a.timeMs)).toEqual([])
        expect(connection.status).toMatchObject({ id, live: true, restarts: 0 })
        expect((await arena.view()).me).toMatchObject({ seat, levels: { [upgrade]: 1 } })
      }
      await page.getByRole('button', { name: `${upgrade} ●○○○` }).waitFor()
      const clock = () => page.locator('time').textContent()
      await expect.poll(clock, PATIENCE).not.toBe(await clock())

      const others = before.filter(({ socket }) => socket.peer !== host)
      const worst = (measure: typeof lostMsIn, group: typeof before) =>
        Math.round(Math.max(0, ...group.map(({ frames, mark }) => measure(frames.slice(mark)))))
      const lostMs = worst(lostMsIn, before)
      await annotate(
        `${what}: the picture stood still for ${worst(stillMsIn, others)} ms at the other peers, and for ` +
          `${worst(stillMsIn, before)} ms at most; ${lostMs} ms of play were lost; load ${loadavg()[0]}`,
      )
      expect(others.length).toBeGreaterThan(0)
      expect(lostMs).toBeLessThanOrEqual(1000)
      return { host, lostMs, closed: others.filter(({ socket }) => !socket.isOpen).length }
    }

    const killed = await playThrough('kill -9', 'speed', net.kill)
    expect(killed.closed).toBe(0)
    await net.start(killed.host)

    const frozen = await playThrough('a freeze', 'magnet', async (host) => {
      await play(32) // The purchases have stored everything, so only later play can be lost.
      net.freeze(host)
      await net.noticed(host)
      await play(10)
      net.thaw(host)
      await net.settled()
    })
    expect(frozen.closed).toBe(0)

    expect((await playThrough('a deployment', 'weight', () => net.deploy())).lostMs).toBe(0)

    // A page that is loaded again has a new connection, but the same player.
    await page.reload()
    await page.getByRole('button', { name: 'weight ●○○○' }).waitFor()
    await expect.poll(async () => (await players[0]!.arena.view()).names[0], PATIENCE).toBe('Ada')
    expect(errors).toEqual([])
  },
  300_000, // it packs the package, and starts seven peers and a browser
)
