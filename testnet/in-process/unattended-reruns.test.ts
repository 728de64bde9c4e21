// How long a half-done call may hold its actor once nobody waits for it.

import { once } from 'node:events'
import { expect, onTestFinished, test } from 'vitest'
import { Actor, type ActorContext } from '../../node/api/actor.ts'
import type { CallOptions } from '../../node/api/call-options.ts'
import { createTestMesh } from './index.ts'

type Work = (context: ActorContext, run: number) => Promise<unknown>

/** What the methods see of the world outside the mesh. */
const world = { runs: 0, work: (async () => {}) as Work, endedAt: 0 }

class Book extends Actor {
  static readonly options = { methods: { lines: { read: true } } } as const
  override state = { lines: [] as string[] }
  lines() {
    return this.state.lines
  }
  add(line: string) {
    this.state.lines.push(line)
  }
}

class Clerk extends Actor {
  async work() {
    try {
      await world.work(this.context, ++world.runs)
    } finally {
      world.endedAt = Date.now()
    }
  }
}

class ClerkWithRounds extends Clerk {
  override state = { hasBegun: false }
  override work(): Promise<void> {
    if (this.state.hasBegun) return super.work()
    this.state.hasBegun = true
    return this.checkpoint()
  }
}

class IsolatedClerk extends Clerk {
  static readonly options = { isolation: { worker: import.meta.url } }
}

/** The only peer crashes at the end of the first run, and the rerun begins. With `callerDies`, that peer has made the call. */
async function interrupted(type: typeof Clerk, work: Work, options: CallOptions, callerDies: boolean) {
  const actors = { Book, Clerk, ClerkWithRounds, IsolatedClerk }
  const mesh = await createTestMesh({ peers: 1, actors, log: () => {}, patienceMs: 20 })
  onTestFinished(() => mesh.close())
  const reached = Promise.withResolvers<void>()
  const untilCrash: Work = async (context, run) => {
    await work(context, run)
    if (run > 1) return
    reached.resolve()
    await new Promise(() => {})
  }
  Object.assign(world, { runs: 0, work: untilCrash, endedAt: 0 })
  const caller = callerDies ? mesh.peer(0) : mesh.node
  caller
    .actor(type, 'one')
    .with(options)
    .work()
    .catch(() => {})
  await reached.promise
  await mesh.crash(0)
  await mesh.restart(0)
  while (world.runs < 2) await mesh.advance('1s')
  return mesh
}

const differs: Work = ({ actor }, run) => actor(Book, 'main').add(`${run}`)

test('a keyed rerun that differs does not stand still for minutes if its dead caller has given it seconds', async () => {
  const mesh = await interrupted(ClerkWithRounds, differs, { idempotencyKey: 'k', timeoutMs: 20_000 }, true)
  await mesh.advance('40s')
  expect(world.endedAt).toBeGreaterThan(0)
  expect(await mesh.node.admin.deadLetters.list()).toMatchObject([{ code: 'AMBIGUOUS_RERUN' }])
})

test('a slow branch keeps the time that its dead caller has given it', async () => {
  const slow = Promise.withResolvers<void>()
  const work: Work = async ({ actor }, run) => {
    const first = (run === 1 ? Promise.resolve() : slow.promise).then(() => actor(Book, 'main').add('a'))
    await null
    await Promise.all([first, actor(Book, 'main').add('b')])
    if (run > 1) await actor(Book, 'main').add('c')
  }
  const mesh = await interrupted(Clerk, work, { timeoutMs: 180_000 }, true)
  await mesh.advance('90s')
  slow.resolve()
  await mesh.advance('1s')
  expect(await mesh.actor(Book, 'main').lines()).toEqual(['a', 'b', 'c'])
})

test.for([
  ['a peer', Clerk],
  ['a worker', IsolatedClerk],
] as const)(
  'a resumed keyed call in %s gets its signal five minutes after it was cancelled, at the latest',
  async ([, type]) => {
    const abort = new AbortController()
    const work: Work = async ({ actor, signal }, run) => {
      await actor(Book, 'main').add('a')
      if (run > 1) await once(signal, 'abort')
    }
    const mesh = await interrupted(type, work, { idempotencyKey: 'k', signal: abort.signal }, false)
    await mesh.advance('10s')
    abort.abort()
    await mesh.advance('5m')
    expect(world.endedAt).toBeGreaterThan(0)
  },
)
