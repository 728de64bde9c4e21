// Actors in real workers, on a real node.

import type { ChildProcess } from 'node:child_process'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { Actor } from '../../api/actor.ts'
import { CLOSE } from '../../api/close.ts'
import { ActorError, MeshError } from '../../api/errors.ts'
import type { MeshNode } from '../../api/node.ts'
import { historyOfRef, statusOfRef } from '../../kernel/test-support/refs.ts'
import { createNode } from '../../on-demand.ts'
import { ENDED_FLOWS, Note, PLACES } from '../queries/test-support/querying.ts'
import {
  Doomed,
  Fields,
  FieldsHere,
  Here,
  Hollow,
  Isolated,
  Keeping,
  Plain,
  Streaming,
  Working,
} from './test-support/isolated.ts'
import { Shape as NewerShape } from './test-support/isolated-newer.ts'
import { Shape } from './test-support/isolated-older.ts'
import { PARAMETERS, Server, ServerInThread, ServerWithFields } from './test-support/parameter-servers.ts'

const SERVERS = { Server, ServerInThread, ServerWithFields }

let node: MeshNode
let dataDir: string
/** The workers of earlier tests may still be starting or ending. */
const workers = new Set<ChildProcess>()
const follow = (message: unknown): void => {
  const child = (message as { process: ChildProcess }).process
  workers.add(child)
  child.once('exit', () => workers.delete(child))
}
const pids = (): (number | undefined)[] => Array.from(workers, ({ pid }) => pid)

beforeAll(async () => {
  subscribe('child_process', follow)
  dataDir = await mkdtemp(join(tmpdir(), 'isolation-'))
  node = await createNode({
    dataDir,
    actors: {
      Isolated,
      Here,
      Plain,
      Doomed,
      Hollow,
      Keeping,
      Fields,
      FieldsHere,
      Working,
      Streaming,
      Note,
      ...SERVERS,
    },
  })
})
afterAll(async () => {
  await node[CLOSE]()
  await rm(dataDir, { recursive: true, force: true })
  unsubscribe('child_process', follow)
  await vi.waitFor(() => expect(pids()).toEqual([]), {
    timeout: 30_000,
  })
})

const failure = async (promise: Promise<unknown>): Promise<unknown> => {
  try {
    return `resolved with ${JSON.stringify(await promise)}`
  } catch (error) {
    return error
  }
}
const plain = (name: string) => node.actor(Plain, name)
const isolated = (name: string) => node.actor(Isolated, name)

/** Checks that another actor of this peer answers all the time. */
async function answering<T>(work: Promise<T>): Promise<T> {
  let over = false
  let slowest = 0
  const probe = (async () => {
    while (!over) {
      const at = performance.now()
      await plain('bystander').add(1)
      slowest = Math.max(slowest, performance.now() - at)
      await sleep(10)
    }
  })()
  try {
    return await work
  } finally {
    over = true
    await probe
    expect(slowest).toBeLessThan(1500)
  }
}

describe.each([
  ['a worker', Isolated],
  ["the peer's thread", Here],
] as const)('what an actor has in %s', (_where, type) => {
  const isMainThread = type === Here
  const here = (name: string) => node.actor(type, name)

  test('it is watched, and watches another actor', async () => {
    const actor = here('watched')
    const seen: number[] = []
    for await (const count of actor.watch.get()) {
      if (seen.push(count) === 2) break
      await actor.add(3)
    }
    expect(seen).toEqual([0, 3])
    const name = `watched by ${type.name}`
    await plain(name).add(1)
    const reached = actor.until(name, 3)
    await plain(name).add(2)
    expect(await reached).toBe(3)
  })

  test('state, errors, context, another worker', async () => {
    const actor = node.actor(type, 'state', 5)
    expect(await actor.thread()).toBe(isMainThread)
    expect(await actor.add(2)).toBe(7)
    expect(await actor.get()).toBe(7)
    const error = (await failure(actor.addAndFail(100))) as ActorError
    expect(error).toBeInstanceOf(ActorError)
    expect([error.name, error.message, error.code, error.data['limit']]).toEqual([
      'RangeError',
      'no 100',
      'NOPE',
      { most: 3 },
    ])
    expect(error.remoteStack).toContain('addAndFail')
    expect(await actor.add(1)).toBe(8)
    expect(await actor.where()).toMatchObject({
      key: `${type.name}/state`,
      restored: false,
      callId: expect.stringMatching(/^[0-9a-f]{32}$/),
    })
    expect([await actor.scribble(), await actor.scribble()]).toEqual([1, 2])
    for (const [call, text] of [
      [() => actor.sneak(), 'is a read'],
      [() => actor.putFunction(), "can't be stored"],
    ] as const) {
      const refused = await failure(call())
      expect(refused).toBeInstanceOf(MeshError)
      expect(String(refused)).toContain(text)
    }
    expect(await actor.get()).toBe(8)
  })

  test('nested calls, references in the state, races, cancelling', async () => {
    const actor = here('calls')
    expect(await actor.forward(`nested ${type.name}`, 3)).toBe(3)
    expect(await (await actor.keep(plain(`friend ${type.name}`))).add(1)).toBe(2)
    expect(await actor.callFriend()).toBe(3)
    expect(String(await failure(actor.loop()))).toContain(`${type.name}/calls → ${type.name}/calls`)
    expect(await actor.first(`first ${type.name}`)).toBe('done')
    expect(await actor.giveUp(`given-up ${type.name}`)).toBe('CALL_CANCELLED: enough')
    const controller = new AbortController()
    const held = actor.with({ signal: controller.signal }).hold()
    await sleep(100)
    controller.abort()
    expect(await failure(held)).toMatchObject({ code: 'CALL_CANCELLED' })
  })

  test('sends and alarms are part of the call that makes them', async () => {
    const actor = here('taskQueue')
    await actor.sendTo(`sent ${type.name}`, 4)
    expect(await failure(actor.sendTo(`sent ${type.name}`, 100, true))).toBeInstanceOf(ActorError)
    await expect.poll(() => plain(`sent ${type.name}`).add(0)).toBe(4)
    expect(await actor.plan(50)).toEqual(['add 10', 'add 1'])
    await expect.poll(() => actor.get()).toBe(10)
    expect(await failure(actor.badPlan())).toMatchObject({ code: 'BAD_INPUT' })
  })

  test('a synced call, checkpoint(), the key-value store and the history of others', async () => {
    const actor = here('reach')
    const name = `reached ${type.name}`
    const refused = { ok: false, current: { key: name, value: { value: 7 }, version: 1 } }
    expect(await actor.reach(name)).toEqual([7, refused, [name]])
  })

  test('its own history', async () => {
    const actor = here('history')
    for (const by of [1, 2, 3]) await actor.add(by)
    const { records } = await historyOfRef(actor)
    expect(records.filter(({ method }) => method === 'add')).toHaveLength(3)
    const [, second] = records
    await node.admin.actors.restore(type, { name: 'history', record: second!.record })
    expect(await actor.add(10)).toBe(13)
  })
})

describe.each([
  ['a worker', Fields],
  ["the peer's thread", FieldsHere],
] as const)('fields of its own in %s', (_where, type) => {
  const fields = (name: string) => node.actor(type, name)

  test('[failure-discards-object], [atomic-calls]: a call that throws leaves nothing behind: the next one gets another object', async () => {
    const actor = fields('fields')
    expect(await actor.add('a', 1)).toBe(1)
    expect(await failure(actor.addAndFail('b', 100))).toMatchObject({ message: 'after that' })
    expect(await actor.look()).toEqual({ total: 1, seen: [['a', 1]], starts: [true] })
    expect(await actor.add('c', 2)).toBe(3)
    const { records } = await historyOfRef(actor)
    await node.admin.actors.restore(type, { name: 'fields', record: records[1]!.record })
    expect(await actor.look()).toMatchObject({ total: 1, seen: [['a', 1]] })
  })

  test('a state that the class refuses: the actor waits and says why, and keeps its state', async () => {
    const actor = fields('unlucky')
    await actor.add('a', 13)
    expect(await failure(actor.addAndFail('b', 1))).toMatchObject({ message: 'after that' })
    const error = await failure(actor.with({ timeoutMs: 1000 }).add('c', 1))
    expect(error).toMatchObject({ code: 'ACTOR_UNAVAILABLE' })
    expect(String(statusOfRef(actor)?.cause)).toContain(
      `${type.name}.loadState failed: RangeError: not with thirteen`,
    )
  })
})

test('a state in its own fields survives the worker', async () => {
  const actor = node.actor(Fields, 'lost')
  await actor.add('a', 5)
  await failure(actor.with({ maxRetries: 0 }).exit())
  expect(await actor.look()).toEqual({ total: 5, seen: [['a', 5]], starts: [true] })
})

describe('large typed arrays, which pass workers without copies and are patched in place', () => {
  const dense = new Float32Array(PARAMETERS).fill(1)
  const sparse = dense.map((_, at) => (at % 30_000 === 0 ? 100 : 0))
  /** After so many gradients of each kind. */
  const isAfter = (weights: Float32Array, denses: number, sparses: number): boolean =>
    weights.length === PARAMETERS && weights.every((weight, at) => weight === denses + sparses * sparse[at]!)

  test.each(Object.entries(SERVERS))(
    '%s keeps its weights through checkpoints, a throw and a restart',
    async (_, type) => {
      const server = node.actor(type, 'one')
      const first = await server.push(dense, 3)
      const watch = server.watch.pull()[Symbol.asyncIterator]()
      const seen = (await watch.next()).value
      expect(isAfter(await server.push(sparse, 1), 3, 1)).toBe(true)
      expect(isAfter((await watch.next()).value, 3, 1)).toBe(true)
      await watch.return?.()
      await expect(server.push(sparse, 3, true)).rejects.toThrow('diverged')
      expect(isAfter(await server.pull(), 3, 3)).toBe(true)
      await node.admin.actors.restart(type, 'one')
      expect(isAfter(await server.push(sparse, 2), 3, 5)).toBe(true)
      expect([isAfter(first, 3, 0), isAfter(seen, 3, 0)]).toEqual([true, true])
    },
  )
})

test('a change that would miss the stored state fails in a worker, too', async () => {
  const keeping = node.actor(Keeping, 'ada')
  expect(await keeping.learn()).toBe(1)
  await expect(keeping.learn()).rejects.toThrow(
    'the array of state.weights was changed after its call had ended',
  )
  await expect(keeping.join()).rejects.toThrow('a constructor or an earlier call has put')
  await expect(keeping.joinTwice()).rejects.toThrow('state.players[1] is the same object as state.players[0]')
})

test('a migrated state, after a crash', async () => {
  const before = await createNode({ dataDir: join(dataDir, 'shapes'), actors: { Shape } })
  expect(await before.actor(Shape, 'x').grow(3)).toBe(3)
  await before.actor(Shape, 'x').crash('a secret')
  expect(await before.actor(Shape, 'x').grow(1)).toBe(4)
  await before[CLOSE]()
  const after = await createNode({
    dataDir: join(dataDir, 'shapes'),
    actors: { Shape: NewerShape },
  })
  expect(await after.actor(NewerShape, 'x').grow(1)).toEqual([4, 1])
  await after[CLOSE]()
})

describe('the end of a worker affects only its actor, which continues from its log', () => {
  test('an endless loop is noticed, and the call is retried as often as allowed', async () => {
    const actor = isolated('loop')
    await actor.add(5)
    const error = await answering(failure(actor.with({ maxRetries: 0 }).spin()))
    expect(error).toMatchObject({ name: 'MeshError', code: 'ACTOR_UNAVAILABLE' })
    expect((error as MeshError<'ACTOR_UNAVAILABLE'>).message).toContain('did not answer for 500 ms')
    expect((error as MeshError<'ACTOR_UNAVAILABLE'>).executed).toBe('unknown')
    expect(await answering(actor.add(1))).toBe(6)
    expect(await actor.starts()).toBe(2)
    expect((await actor.where()).restored).toBe(true)
  })

  test.each([
    ['exit', 'exit code 3'],
    ['memory', 'ran out of memory (64 MB of heap)'],
  ] as const)('%s', async (how, cause) => {
    const actor = isolated(`crash-${how}`)
    await actor.add(5)
    const error = await answering(failure(actor.with({ maxRetries: 0 }).crash(how)))
    expect(String(error)).toContain(cause)
    expect(error).toMatchObject({ name: 'MeshError', code: 'ACTOR_UNAVAILABLE' })
    expect(await actor.add(1)).toBe(6)
  })

  test('[exactly-once-in-state]: a retried call gets the first results of the calls that it made', async () => {
    const actor = isolated('once')
    expect(await actor.crashOnce('once-nested')).toBe(101)
    expect(await plain('once-nested').add(0)).toBe(1)
    expect(await plain('once-nested-runs').add(0)).toBe(1)
    expect(await actor.get()).toBe(1)
  })

  test('[no-acknowledged-call-is-lost]: acknowledged calls survive a crash under continuous load', async () => {
    const actor = isolated('load')
    await actor.add(0)
    const calls = Array.from({ length: 50 }, () => actor.add(1))
    await actor.crashLater()
    const more: Promise<number>[] = []
    for (let n = 0; n < 50; n++) {
      more.push(actor.add(1))
      await sleep(2)
    }
    const answers = await Promise.all([...calls, ...more])
    expect(new Set(answers).size).toBe(100)
    expect(await actor.get()).toBe(100)
    expect(await actor.starts()).toBe(2)
  })

  test('an alarm goes on after a crash', async () => {
    const actor = isolated('planned')
    await actor.plan(300)
    await failure(actor.crashLater())
    await expect.poll(() => actor.get(), { timeout: 10_000 }).toBe(10)
  })

  test('an actor that ends at every start is not created, and its caller gets the cause', async () => {
    const error = await failure(node.actor(Doomed, 'x').with({ timeoutMs: 30_000 }).get())
    expect(error).toMatchObject({ name: 'MeshError', code: 'ACTOR_DIED' })
    expect(String(error)).toContain('was not created')
    expect(String(error)).toContain('exit code 7')
  })
})

test('a stopped actor leaves no worker behind, and onDeactivate may send', async () => {
  await isolated('short').add(1)
  const pid = await isolated('short').pid()
  expect(pids()).toContain(pid)
  const ends = await plain('ends').add(0)
  await node.deleteActor('Isolated', 'short', { keepName: true })
  await expect.poll(pids, { timeout: 30_000 }).not.toContain(pid)
  await expect.poll(() => plain('ends').add(0)).toBe(ends + 1)
})

test('a workflow in a worker is cancelled in all its branches, and survives a step that ends the worker', async () => {
  const actor = node.actor(Working, 'a')
  await actor.begin()
  for await (const notes of actor.watch.notes()) if (notes.includes('end')) break
  expect(await actor.notes()).toEqual(['attempt 2', 'end'])
})

test.each([
  ['stream under a limit', false],
  ['win a race', true],
])('the steps of a workflow in a worker %s', async (name, races) => {
  const actor = node.actor(Streaming, name)
  await actor.begin(races)
  for await (const { open } of actor.watch.look()) if (!open.includes(undefined)) break
  expect(await actor.look()).toEqual({ texts: Array(3).fill('x'.repeat(200)), most: 2, open: [] })
})

test('a class that its module does not have, and one without a module', async () => {
  const hollow = node.actor(Hollow, 'x').with({ timeoutMs: 10_000 })
  await expect
    .poll(async () => String(await failure(hollow.get())), { timeout: 30_000 })
    .toContain('has no actor class Hollow for its worker: it exports Counter')
  class Homeless extends Actor {
    static readonly options = { isolation: 'worker' }
  }
  await expect(createNode({ dataDir: join(dataDir, 'other'), actors: { Homeless } })).rejects.toThrow(
    expect.objectContaining({ name: 'MeshError', code: 'BAD_INPUT' }),
  )
  class Odd extends Actor {
    static readonly options = { isolation: { worker: 'actors.js' } }
  }
  await expect(createNode({ dataDir: join(dataDir, 'other'), actors: { Odd } })).rejects.toThrow(
    'import.meta.url',
  )
})

test('in a worker, the package has the same exports as elsewhere', async () => {
  const [entry, index] = await Promise.all([import('./entry.ts'), import('../../index.ts')])
  expect(Object.keys(entry).sort()).toEqual(Object.keys(index).sort())
  await expect(entry.createNode()).rejects.toThrow('in the worker of an actor')
})

test('a worker reads indexes and feeds', async () => {
  const note = node.actor(Note, 'a')
  await note.tag('red')
  expect(await note.survey()).toEqual({
    names: ['a'],
    counts: [{ prefix: ['red'], count: 1 }],
    watched: 1,
    ready: true,
    tags: ['red'],
    atStart: 0,
  })
  await expect(note.readAfter('nonsense')).rejects.toThrow(/not a cursor/)
  for (const place of PLACES) await note.begin(place)
  await expect.poll(() => note.flows(), { timeout: 30_000 }).toMatch(ENDED_FLOWS)
})

test.each(['a', 'absent'])('a worker has a live query, at the actor %s', async (name) => {
  const [note, other] = [node.actor(Note, name), node.actor(Note, `beside ${name}`)]
  await node.actor(Note, 'a').tag('red')
  const seen: string[][] = []
  for await (const labels of note.watch.peek()) {
    if (seen.push(labels) === 3) break
    await other.tag(seen.length === 1 ? 'red' : 'blue')
  }
  expect(seen).toEqual([['a is red'], ['a is red', `beside ${name} is red`], ['a is red']])
  await expect(note.watch.readAfter().fresh()).rejects.toThrow(/instead of a feed/)
})
