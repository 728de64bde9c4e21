// Transactions on overloaded machines, where each message takes most of a second.

import { expect, test } from 'vitest'
import { Actor } from '../../node/api/actor.ts'
import { sleep } from '../../node/ports/timing.ts'
import { runtimeMesh } from '../../testnet/in-process/test-support/runtime-mesh.ts'

/** The `pause` of the running test, for methods. */
let pauseInMethod: (ms: number) => Promise<void>

class Purse extends Actor {
  static readonly options = { methods: { coins: { read: true } } }
  override state = { coins: 0 }
  coins(): number {
    return this.state.coins
  }
  put(coins: number): void {
    this.state.coins += coins
  }
  hang(): Promise<void> {
    return pauseInMethod(600_000)
  }
}

const RUN_MS = 120_000
const SLOW_MS = 800

/** Each client repeats a transaction that takes coins from the first of its purses, and puts one into each of the others. */
async function commitsOf(clients: readonly (readonly string[])[], seed: number) {
  const mesh = runtimeMesh(seed)
  const { runtime: app, clock } = await mesh.add('app', [])
  for (const host of 'abc') await mesh.add(host, [Purse])
  const names = [...new Set(clients.flat())]
  for (const [n, name] of names.entries()) {
    const actor = `Purse/${name}`
    const host = 'abc'[n % 3]!
    await mesh.await(app.ref(Purse, name).put(0))
    if (mesh.hostOf(actor) !== host) await mesh.await(mesh.move(actor, host))
    await mesh.untilTrue(() => mesh.hostOf(actor) === host)
  }

  const transfer = ([from, ...others]: readonly string[]): Promise<void> =>
    app.transactions.run(async (tx) => {
      await tx.actor(Purse, from!).put(-others.length)
      for (const name of others) await tx.actor(Purse, name).put(1)
    })
  const { latencyMs } = mesh
  mesh.latencyMs = SLOW_MS
  const start = clock.now()
  let commits = 0
  const errors = new Set<string>()
  const loops = clients.map(async (purses) => {
    while (clock.now() < start + RUN_MS)
      await transfer(purses).then(
        // The first ones commit in any case, before a queue has built up.
        () => (commits += Number(clock.now() > start + RUN_MS / 3)),
        (error) => errors.add(error.code),
      )
  })
  await mesh.await(Promise.all(loops), 2 * RUN_MS)

  mesh.latencyMs = latencyMs
  await mesh.await(transfer(clients[0]!))
  const coins = await mesh.await(Promise.all(names.map((name) => app.ref(Purse, name).coins())))
  expect(coins.reduce((sum, each) => sum + each)).toBe(0)
  return { commits, errors: [...errors] }
}

test('a transaction whose calls take twice its limit together commits each time', async () => {
  const { commits, errors } = await commitsOf([[...'abcdefgh']], 6)
  expect(errors).toEqual([])
  expect(commits).toBeGreaterThanOrEqual(5)
})

test('with far more transactions than three actors can serve, the actors go on committing, and the rest time out', {
  tags: 'night',
}, async () => {
  const rotated = (client: number) => [0, 1, 2].map((step) => `purse ${(client + step) % 3}`)
  const { commits, errors } = await commitsOf(
    Array.from({ length: 120 }, (_, client) => rotated(client)),
    2,
  )
  expect(errors).toEqual(['CALL_TIMEOUT'])
  expect(commits).toBeGreaterThanOrEqual(10)
})

/** A mesh with one host. `holding` runs a transaction that keeps the locks of some purses for `ms`. */
async function oneHost() {
  const mesh = runtimeMesh()
  const { runtime: app, clock } = await mesh.add('app', [])
  await mesh.add('host', [Purse])
  const run = app.transactions.run.bind(app.transactions)
  const pause = (ms: number): Promise<void> => sleep(clock, ms)
  pauseInMethod = pause
  const holding = (names: readonly string[], ms: number): Promise<void> =>
    run(async (tx) => {
      await Promise.all(names.map((name) => tx.actor(Purse, name).put(1)))
      await pause(ms)
    })
  return { mesh, clock, run, pause, holding }
}

test.each([
  ['function', 'first attempt', 1],
  ['function', 'repeat', 2],
  ['method', 'first attempt', 1],
  ['method', 'repeat', 2],
])('[code-gets-no-longer]: a %s that hangs after a wait fails in its %s', async (place, _, rivalCount) => {
  const { mesh, clock, run, pause, holding } = await oneHost()
  const rivals = Array.from({ length: rivalCount }, () => holding(['a'], 3500))
  await mesh.await(pause(200))
  const lockedAt: number[] = []
  const hanging = run(
    async (tx) => {
      await tx.actor(Purse, 'a').put(1)
      lockedAt.push(clock.now())
      await (place === 'method' ? tx.actor(Purse, 'a').hang() : pause(600_000))
    },
    { timeoutMs: 300_000 },
  )
  await expect(mesh.await(hanging, 400_000)).rejects.toMatchObject({ code: 'TRANSACTION_LIMIT' })
  expect(clock.now() - lockedAt[0]!).toBeLessThan(5500)
  await Promise.all(rivals)
})

test('[answer-gives-time-back]: calls that have waited side by side give no time to later code', async () => {
  const { mesh, run, pause, holding } = await oneHost()
  const names = [...'abcdefghijklmnopqrstuvwxyz']
  const rival = holding(names, 2000)
  await mesh.await(pause(200))
  let mostRounds = 0
  const slow = run(async (tx) => {
    await Promise.all(names.map((name) => tx.actor(Purse, name).put(1)))
    for (let round = 1; round <= 6; round++) {
      await pause(4000)
      await tx.actor(Purse, 'a').put(1)
      mostRounds = Math.max(mostRounds, round)
    }
  })
  await expect(mesh.await(slow, 60_000)).rejects.toMatchObject({ code: 'TRANSACTION_LIMIT' })
  expect(mostRounds).toBeLessThanOrEqual(3)
  await rival
})

test('[answer-gives-time-back]: a call goes on waiting when the answer of another has given time back', async () => {
  const { mesh, run, pause, holding } = await oneHost()
  const rivals = [holding(['a'], 3000), holding(['b'], 3500), holding(['b'], 3500)]
  await mesh.await(pause(200))
  const both = run((tx) => Promise.all(['a', 'b'].map((name) => tx.actor(Purse, name).put(1))))
  await mesh.await(Promise.all([both, ...rivals]), 60_000)
})
