// Watches of an actor with relaxed durability: how far they run ahead of the disk, and what they are told of a failover.

import { expect, test } from 'vitest'
import type { ActorKey } from '../../../mesh/ids.ts'
import { runtimeMesh } from '../../../testnet/in-process/test-support/runtime-mesh.ts'
import { Actor } from '../../api/actor.ts'
import type { ActorOptions } from '../../api/actor-options.ts'
import { lineageOf, wasTakenBack } from '../../api/lineage.ts'
import type { Watch, WatchState } from '../../api/watch.ts'

const KEY = 'Game/x' as ActorKey

/** Returns what the watch has shown, as `<value>` or `<value> after <restarts>`, without repeats. */
function see(watch: Watch<unknown>): string[] {
  const seen: string[] = []
  watch.subscribe(({ value, restarts }) => {
    const text = restarts === 0 ? `${value}` : `${value} after ${restarts}`
    if (text !== seen.at(-1)) seen.push(text)
  })
  return seen
}

/** Three peers with a game whose state `a` is durable. `near` and `far` are not its host. */
async function stage(options: ActorOptions = {}) {
  class Game extends Actor {
    static readonly options: ActorOptions = {
      methods: { steps: { read: true }, buy: { durability: 'synced' } },
      durability: 'manual',
      ...options,
    }
    override state = { steps: '' }
    move(step: string): void {
      this.state.steps += step
    }
    buy(step: string): void {
      this.state.steps += step
    }
    steps(): string {
      return this.state.steps
    }
  }
  class Board extends Actor {
    static readonly options = { methods: { game: { read: true }, board: { read: true } } }
    game(): Promise<string> {
      return this.context.actor(Game, 'x').steps()
    }
    board(): Promise<string> {
      return this.context.actor(Board, 'x').game()
    }
    async note(method: 'steps' | 'board'): Promise<string | undefined> {
      const { context } = this
      const watch =
        method === 'steps' ? context.actor(Game, 'x').watch.steps() : context.actor(Board, 'x').watch.board()
      for await (const steps of watch) return steps
      return undefined
    }
  }
  const mesh = runtimeMesh(1)
  for (const name of 'abc') await mesh.add(name, [Game, Board])
  const at = (name: string) => mesh.node(name).runtime.ref(Game, 'x')
  await mesh.await(at('a').buy('a'))
  const host = mesh.hostOf(KEY)
  const [near, far] = [...'abc'].filter((name) => name !== host) as [string, string]
  const run = (ms: number) => mesh.clock.run(ms)
  const move = async (steps: string) => {
    for (const step of steps) {
      await mesh.await(at(far).move(step))
      await run(100)
    }
  }
  const board = (name: string) => mesh.node(near).runtime.ref(Board, name)
  const unsaved = () => mesh.node(mesh.hostOf(KEY)).runtime.host.inspect(KEY)?.unsaved
  return { mesh, at, host, near, far, game: at(near), board, run, move, unsaved }
}

test('neither a first value, a change, a beat nor `fresh` causes a write', async () => {
  const { mesh, game, board, run, move, unsaved } = await stage()
  await move('b')
  const watch = game.watch.steps()
  const seen = [see(watch), see(board('x').watch.board())]
  await run(1000)
  await move('c')
  await run(10_000)
  await mesh.await(watch.fresh())
  expect([...seen, watch.live, unsaved()]).toEqual([['ab', 'abc'], ['ab', 'abc'], true, 2])
})

test('a loss is told, also if the next host has made more records by then', async () => {
  const { mesh, at, game, host, far, run, move } = await stage()
  const seen = see(game.watch.steps())
  await run(100)
  await move('b')
  mesh.crash(host)
  await mesh.await(Promise.all([...'BCDEF'].map((step) => at(far).move(step))))
  await run(5000)
  expect([seen.slice(0, 2), seen.at(-1)]).toEqual([['a', 'ab'], 'aBCDEF after 1'])
})

test('a loss is told after a missed stay, also if the host was killed in a planned stop, which is no crash', async () => {
  const { mesh, game, host, run, move } = await stage({ idleMs: 2000 })
  // Like a page that is away in between, and compares the lineages by itself.
  const look = async () => {
    const watch = game.watch.steps()
    const states: WatchState<string>[] = []
    watch.subscribe((state) => states.push(state))
    await mesh.await(watch.fresh())
    const state = states.at(-1)!
    watch.close()
    return state
  }
  await move('b')
  const before = await look()
  await mesh.await(mesh.node(host).peer.announceStop())
  mesh.crash(host)
  await move('BCD')
  await run(10_000)
  const after = await look()
  expect(mesh.registry.shards.of(KEY)!.restarts).toBe(0)
  expect([before.value, after.value]).toEqual(['ab', 'aBCD'])
  expect(wasTakenBack(before.lineage, after.lineage)).toBe(true)
})

test('nothing is told of a move, a sleep, or a crash after the checkpoint', async () => {
  const { mesh, at, game, board, host, far, run, move } = await stage({ idleMs: 2000 })
  const seen = [see(game.watch.steps()), see(board('x').watch.board())]
  await move('b')
  await mesh.await(mesh.move(KEY, far))
  await move('c')
  await run(10_000)
  await move('d')
  await mesh.await(mesh.move(KEY, host))
  await run(1000)
  await move('e')
  await mesh.await(at(far).with({ durability: 'synced' }).steps())
  mesh.crash(host)
  await run(15_000)
  await move('f')
  await run(1000)
  expect(seen.map((texts) => texts.at(-1))).toEqual(['abcdef', 'abcdef'])
})

test('a purchase is shown only when it is durable', async () => {
  const { mesh, at, game, host, run, move } = await stage()
  const seen = see(game.watch.steps())
  await run(100)
  mesh.lose(['append'], host)
  await move('b')
  at(host)
    .buy('$')
    .catch(() => {})
  await move('c')
  mesh.crash(host)
  await run(15_000)
  expect(seen).toEqual(['a', 'ab', 'a after 1'])
})

test('[bounded-unsaved-calls]: a host that cannot write shows no more than it answers', async () => {
  const { mesh, at, game, host, run } = await stage({ durability: { everyCalls: 2 } })
  const seen = see(game.watch.steps())
  await run(100)
  mesh.lose(['append'], host)
  for (const step of 'bcdefgh') {
    void at(host).move(step)
    await run(100)
  }
  expect(seen.at(-1)).toBe('abcde')
  mesh.lose([])
  await mesh.untilTrue(() => seen.at(-1) === 'abcdefgh')
})

test.each(['stays', 'dies too'] as const)(
  'a live query passes the notice on if its host %s',
  async (fate) => {
    const { mesh, board, host, far, run, move } = await stage()
    const seen = see(board('x').watch.board())
    await run(1000)
    const wanted = fate === 'stays' ? far : host
    if (mesh.hostOf('Board/x') !== wanted) await mesh.await(mesh.move('Board/x', wanted))
    await move('b')
    await run(1000)
    mesh.crash(host)
    await run(20_000)
    expect(seen).toEqual(['a', 'ab', 'a after 1'])
  },
)

test.each(['steps', 'board'] as const)(
  '[relaxed-only-to-caller]: a method that watches `%s` sees only durable state',
  async (method) => {
    const { mesh, board, move, unsaved } = await stage()
    await move('b')
    expect([await mesh.await(board('y').note(method)), unsaved()]).toEqual(['ab', 0])
  },
)

test.each([
  ['unsaved, and no recovery', 1, 0, false],
  ['unsaved, and a recovery', 1, 1, true],
  ['saved, and a recovery', 0, 1, false],
])('after a stay that the watcher has missed, with a value that was %s', (_, unsaved, recoveries, isTold) => {
  const [before, after] = [lineageOf([7, 1, 5, unsaved, 1, 0, 0]), lineageOf([7, 3, 9, 0, 2, 8, recoveries])]
  expect(wasTakenBack(before, after)).toBe(isTold)
})
