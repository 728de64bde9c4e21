// What the makers' suite leaves out: real graphs, deletions, crashes and costs.

import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { serialize } from 'node:v8'
import { Command, interrupt, MessagesAnnotation, Send, START, StateGraph } from '@langchain/langgraph'
import {
  type BaseCheckpointSaver,
  ERROR,
  emptyCheckpoint,
  MemorySaver,
} from '@langchain/langgraph-checkpoint'
import { expect, onTestFinished, test } from 'vitest'
import { createTestMesh, everyCrash } from '../../../testnet/in-process/index.ts'
import type { ChannelMessages } from '../../api/channels.ts'
import type { IndexQuery, MeshNode } from '../../index.ts'
import { type LangGraphRecord, LangGraphThread, threadName } from './actors.ts'
import { langGraphActors, MeshSaver } from './index.ts'
import {
  all,
  chat,
  counting,
  entry,
  Log,
  MESSAGE_LENGTH,
  on,
  prose,
  putText,
  question,
  textOf,
} from './test-support/graphs.ts'

const options = { peers: 3, actors: langGraphActors }

async function start() {
  const mesh = await createTestMesh(options)
  onTestFinished(() => mesh.close())
  return { mesh, saver: new MeshSaver(mesh.node) }
}

/** The bytes of each stored state. */
async function sizes(node: MeshNode): Promise<number[]> {
  const states = new Map<string, unknown>()
  for (const type of Object.keys(langGraphActors))
    for await (const { name, state } of node.changes(type, { follow: false })) states.set(name, state)
  return [...states.values()].flatMap((state) => (state ? [serialize(state).length] : []))
}

const sum = (numbers: readonly number[]): number => numbers.reduce((a, b) => a + b, 0)

function heard<Name extends keyof ChannelMessages>(channel: Name): ChannelMessages[Name][] {
  const messages: ChannelMessages[Name][] = []
  const listener = (message: unknown) => messages.push(message as ChannelMessages[Name])
  subscribe(channel, listener)
  onTestFinished(() => void unsubscribe(channel, listener))
  return messages
}

/** A saver whose node has no way to scan a type, and calls `before` ahead of each write and each read of chunks. */
function intercepted(node: MeshNode, before: (what: 'write' | 'read', count: number) => unknown): MeshSaver {
  const narrow = {
    leave() {},
    index: node.index.bind(node),
    async states(type: typeof LangGraphRecord, names: string[]) {
      await before('read', names.length)
      return node.states(type, names)
    },
    actor: (type: typeof LangGraphThread, name: string) => ({
      generation: () => node.actor(type, name).generation(),
      async write(...args: Parameters<LangGraphThread['write']>) {
        await before('write', args[0].length)
        return node.actor(type, name).write(...args)
      },
    }),
  }
  return new MeshSaver(narrow as unknown as MeshNode)
}

test.each(['async', 'exit'] as const)(
  'subgraphs, interrupts, forks and time travel give the history of LangGraph’s own saver (%s)',
  async (durability) => {
    async function play(checkpointer: BaseCheckpointSaver) {
      const review = new StateGraph(Log)
        .addNode('ask', () => ({ log: [interrupt('sure?'), interrupt('really?')] }))
        .addEdge(START, 'ask')
      const graph = new StateGraph(Log)
        .addNode('draft', () => ({ log: [entry(0)] }))
        .addNode('review', review.compile())
        .addEdge(START, 'draft')
        .addEdge('draft', 'review')
        .compile({ checkpointer })
      const thread = { ...on('t'), durability }
      await graph.invoke({ log: ['begin'] }, thread)
      const paused = (await graph.getState(thread)).config
      await graph.invoke(new Command({ resume: 'yes' }), thread)
      expect((await graph.invoke(new Command({ resume: 'really' }), thread)).log.slice(-2)).toEqual([
        'yes',
        'really',
      ])
      const left = await graph.updateState(paused, { log: ['left'] }, 'draft')
      await graph.updateState(paused, { log: ['right'] }, 'draft')
      await graph.invoke(null, { ...left, durability })
      for (const { config } of await all(graph.getStateHistory(thread)))
        await graph.updateState(config, null, '__copy__')
      return (await all(graph.getStateHistory(thread))).map(({ values, next, tasks }) => ({
        values,
        next,
        asked: tasks.flatMap(({ interrupts }) => interrupts.map(({ value }) => value)),
      }))
    }
    expect(await play((await start()).saver)).toEqual(await play(new MemorySaver()))
  },
)

test('a step keeps the writes of more tasks than fit on a page', async () => {
  const { saver } = await start()
  const items = Array.from({ length: 70 }, (_, n) => `item ${n}`)
  const ran: string[] = []
  const graph = new StateGraph(Log)
    .addNode('work', ({ log }) => {
      if (log[0] === 'item 3') interrupt('go on?')
      ran.push(...log)
      return { log }
    })
    .addConditionalEdges(START, () => items.map((item) => new Send('work', { log: [item] })))
    .compile({ checkpointer: saver })
  await graph.invoke({ log: [] }, on('t'))
  expect((await graph.invoke(new Command({ resume: 'yes' }), on('t'))).log).toEqual(items)
  expect(ran).toHaveLength(items.length)
})

test('a task keeps its first result and its last error, and a thread can have any text as its ID', async () => {
  const { saver } = await start()
  const config = await putText(saver, '__proto__/'.repeat(500), Uint8Array.of(1, 2))
  for (const n of [1, 2])
    await saver.putWrites(
      config,
      [
        ['constructor', n],
        [ERROR, n],
      ],
      'task',
    )
  const tuple = await saver.getTuple(config)
  expect(tuple?.checkpoint.channel_values).toEqual({ text: Uint8Array.of(1, 2) })
  expect(tuple?.pendingWrites).toEqual([
    ['task', ERROR, 2],
    ['task', 'constructor', 1],
  ])
  for (const thread_id of [null, '', {}])
    await expect(all(saver.list({ configurable: { thread_id } }))).rejects.toMatchObject({
      code: 'BAD_INPUT',
    })
})

test('parallel writes share transactions, and keep their order', async () => {
  const { mesh } = await start()
  let transactions = 0
  const saver = intercepted(mesh.node, (what) => what === 'write' && transactions++)
  const config = await putText(saver, 't', 'text')
  await Promise.all(
    Array.from({ length: 64 }, (_, n) => saver.putWrites(config, [[ERROR, n]], `task ${n % 2}`)),
  )
  expect(transactions).toBeLessThanOrEqual(4)
  expect((await saver.getTuple(config))?.pendingWrites?.map(([, , value]) => value)).toEqual([62, 63])
})

const nested = () =>
  new StateGraph(MessagesAnnotation).addNode('answer', chat().compile()).addEdge(START, 'answer')

test.each([
  ['a graph', chat],
  ['a subgraph, which gets and returns all messages,', nested],
])(
  '%s writes no more for a turn of a long conversation, and a read wakes no actor',
  async (_, builder) => {
    const TURNS = 16
    const { mesh } = await start()
    const requests: Record<'read' | 'write', number[]> = { read: [], write: [] }
    const saver = intercepted(mesh.node, (what, count) => requests[what].push(count))
    const graph = builder().compile({ checkpointer: saver })
    const blocks = heard('actor-mesh:append')
    let length = 0
    async function say(count: number) {
      const messages = Array.from({ length: count }, (_, n) => question(length + n))
      length = (await graph.invoke({ messages }, { ...on('t'), durability: 'sync' })).messages.length
    }
    async function costOfATurn() {
      const before = sum(await sizes(mesh.node))
      blocks.length = requests.write.length = 0
      for (let turn = 0; turn < TURNS; turn++) await say(1)
      return {
        written: sum(blocks.map(({ bytes }) => bytes)) / TURNS,
        stored: (sum(await sizes(mesh.node)) - before) / TURNS,
        records: sum(requests.write) / TURNS,
        transactions: requests.write.length / TURNS,
      }
    }
    await say(3)
    const early = await costOfATurn()
    await say(399)
    const late = await costOfATurn()
    // The conversation is twenty times as long. The margin is for the tails, whose length depends on where the cuts fall.
    for (const cost of ['written', 'stored', 'records'] as const)
      expect(late[cost], cost).toBeLessThan(1.5 * early[cost])
    expect(late.transactions).toBeLessThanOrEqual(early.transactions + 1)
    expect(Math.max(...(await sizes(mesh.node)))).toBeLessThan(32_000)

    await mesh.advance('1 hour')
    const woken = heard('actor-mesh:activation')
    requests.read.length = 0
    expect((await graph.getState(on('t'))).values.messages).toHaveLength(length)
    expect(woken).toEqual([])
    expect(serialize(await mesh.node.states(LangGraphThread, [threadName('t')])).length).toBeLessThan(100)
    expect(requests.read.length).toBeLessThanOrEqual(4)
    expect(sum(requests.read)).toBeLessThan((length * MESSAGE_LENGTH) / 4000)
  },
  360_000,
)

/** Needs two transactions. */
const LARGE = prose('large', 300_000)

test('deleteThread leaves no actor, and spares a thread with the same content', async () => {
  const { mesh, saver } = await start()
  await putText(saver, 'other', LARGE)
  const others = (await sizes(mesh.node)).length
  await nested()
    .compile({ checkpointer: saver })
    .invoke({ messages: [LARGE] }, on('t'))
  await saver.putWrites({ configurable: { thread_id: 't', checkpoint_id: 'never put' } }, [['a', 1]], 'task')
  await Promise.all([saver.deleteThread('t'), saver.deleteThread('t'), saver.deleteThread('unknown')])
  expect(await sizes(mesh.node)).toHaveLength(others)
  expect(await textOf(saver, 'other')).toBe(LARGE)
})

test('[sweep-outlives-caller] a deletion hides all at once, ends by itself, and spares the next conversation', async () => {
  const { mesh, saver } = await start()
  await putText(saver, 't', LARGE)
  const once = (await sizes(mesh.node)).length
  const thread = mesh.actor(LangGraphThread, threadName('t'))
  await thread.drop()
  expect(await all(saver.list({}))).toEqual([])
  await putText(saver, 't', LARGE)
  await mesh.crash(mesh.hostOf(thread))
  await mesh.advance('1 minute')
  expect(await sizes(mesh.node)).toHaveLength(once)
  expect(await textOf(saver, 't')).toBe(LARGE)
})

test('[chunks-of-one-generation] a put or a read that meets a deletion has all or nothing', async () => {
  const { mesh, saver } = await start()
  const overtaken = () => {
    let requests = 0
    return intercepted(mesh.node, () => requests++ === 0 && saver.deleteThread('t'))
  }
  await putText(saver, 't', LARGE)
  await putText(overtaken(), 't', `${LARGE}!`)
  expect(await textOf(saver, 't')).toBe(`${LARGE}!`)
  expect(await textOf(overtaken(), 't')).toBeUndefined()
})

test('[chunks-before-their-users] a large put that ends halfway shows nothing, and can be repeated', async () => {
  const { mesh, saver } = await start()
  await putText(saver, 't', 'old')
  let writes = 0
  const dying = intercepted(mesh.node, () => ++writes === 2 && Promise.reject(new Error('killed')))
  await expect(putText(dying, 't', LARGE)).rejects.toThrow('killed')
  expect(await textOf(saver, 't')).toBe('old')
  await putText(saver, 't', LARGE)
  expect(await textOf(saver, 't')).toBe(LARGE)
})

test('a crash of host and caller at any record leaves a whole checkpoint or no actor', async () => {
  const outcomes = new Set<string>()
  const lost = (error: unknown) => expect(error).toMatchObject({ code: 'MESH_UNAVAILABLE' })
  await everyCrash({ ...options, only: (crash) => crash.endsWith('with caller') }, async (mesh) => {
    // Only the calls of `mesh.actor` end with their caller.
    const { index, states } = mesh.node
    const node = {
      index: index.bind(mesh.node),
      states: states.bind(mesh.node),
      actor: mesh.actor.bind(mesh),
    }
    await putText(
      intercepted(node as MeshNode, () => {}),
      't',
      entry(0),
    ).catch(lost)
    await mesh.advance('20s')
    const text = await textOf(new MeshSaver(mesh.node), 't')
    if (text === undefined) expect(await sizes(mesh.node)).toEqual([])
    else expect(text).toBe(entry(0))
    outcomes.add(typeof text)
  })
  expect(outcomes).toEqual(new Set(['undefined', 'string']))
}, 180_000)

test('a run reads its state once, and its further steps read none of it', async () => {
  const { mesh, saver } = await start()
  await counting(0, () => {})
    .compile({ checkpointer: saver })
    .invoke({ log: [LARGE] }, on('t'))
  let bytes = 0
  const weigh = <Answer>(answer: Answer): Answer => {
    bytes += serialize(answer).length
    return answer
  }
  const node = {
    leave() {},
    actor: mesh.node.actor.bind(mesh.node),
    states: (type: string, names: string[]) => mesh.node.states(type, names).then(weigh),
    index: (type: string, name: string) => ({
      with: () => ({
        page: (query: IndexQuery) => mesh.node.index(type, name).page(query).then(weigh),
        counts: (query: IndexQuery) => mesh.node.index(type, name).counts(query).then(weigh),
      }),
    }),
  }
  const read: number[] = []
  await counting(6, () => read.push(bytes))
    .compile({ checkpointer: new MeshSaver(node as unknown as MeshNode) })
    .invoke({ log: [] }, { ...on('t'), durability: 'sync' })
  expect(read[0]).toBeGreaterThan(LARGE.length)
  expect(read[0]).toBeLessThan(1.2 * LARGE.length)
  expect((bytes - read[0]!) / read.length).toBeLessThan(10_000) // which chunks are there
})

test('a task can write more than a transaction stores in one actor', async () => {
  const { mesh, saver } = await start()
  const config = await putText(saver, 't', 'text')
  const documents = [...Array.from({ length: 4500 }, (_, n) => prose(`${n % 5}`, 2000)), LARGE]
  await saver.putWrites(
    config,
    documents.map((document) => ['send', document]),
    'task',
  )
  expect((await saver.getTuple(config))?.pendingWrites?.map(([, , value]) => value)).toEqual(documents)
  expect(Math.max(...(await sizes(mesh.node)))).toBeLessThan(1_000_000)
})

test('[latest-has-no-child] a server whose clock is behind loses no turn', async () => {
  const { saver } = await start()
  for (const id of ['5', '2', '3', '6', '4']) {
    const { config = on('t') } = (await saver.getTuple(on('t'))) ?? {}
    await saver.put(config, { ...emptyCheckpoint(), id }, { source: 'loop', step: 0, parents: {} }, {})
    expect((await saver.get(on('t')))?.id).toBe(id)
  }
})

test('[later-checkpoint-ranks-higher] a fork from a server whose clock is behind is the newest', async () => {
  const { mesh, saver } = await start()
  const at = (id: string) => ({ configurable: { ...on('t').configurable, checkpoint_id: id } })
  async function follow(by: MeshSaver, parent: string | undefined, id: string) {
    const { config = on('t') } = (await by.getTuple(parent ? at(parent) : on('t'))) ?? {}
    await by.put(config, { ...emptyCheckpoint(), id }, { source: 'fork', step: 0, parents: {} }, {})
    expect((await saver.get(on('t')))?.id).toBe(id)
  }
  const listed = async (options = {}) =>
    (await all(saver.list(on('t'), options))).map(({ checkpoint }) => checkpoint.id)
  for (const id of ['5', '6', '7']) await follow(saver, undefined, id)
  const slow = new MeshSaver(mesh.peer(1))
  await follow(slow, '5', '2')
  await follow(slow, undefined, '3')
  await follow(slow, '6', '1')
  await follow(saver, undefined, '8')
  expect(await listed()).toEqual(['8', '1', '3', '2', '7', '6', '5'])
  expect(await listed({ before: at('3'), limit: 2 })).toEqual(['2', '7'])
  expect((await saver.get(at('2')))?.id).toBe('2')
})

test.each(['sync', 'async', 'exit'] as const)(
  '[deleted-thread-stays-deleted] a running graph with the durability %s stores nothing after a deletion',
  async (durability) => {
    const { mesh, saver } = await start()
    let isDeleting = false
    async function remove() {
      if (isDeleting) await new MeshSaver(mesh.peer(1)).deleteThread('t')
      if (isDeleting) expect(await saver.getTuple(on('t'))).toBeUndefined()
      return { log: ['first'] }
    }
    const inner = new StateGraph(Log)
      .addNode('inner', () => ({}))
      .addEdge(START, 'inner')
      .compile()
    const graph = new StateGraph(Log)
      .addSequence({ remove, inner })
      .addEdge(START, 'remove')
      .compile({ checkpointer: saver })
    const ask = (text: string) => graph.invoke({ log: [text] }, { ...on('t'), durability })
    await ask('secret')
    isDeleting = true
    await expect(ask('more')).rejects.toThrow('was deleted')
    await mesh.advance('1 minute')
    expect(await sizes(mesh.node)).toEqual([])
    isDeleting = false
    expect((await ask('anew')).log[0]).toBe('anew')
  },
)

// Earlier releases have stored such actors. If this test fails, the change needs a migration and a mesh version.
test('a thread of release 0.4 can be read', async () => {
  const { mesh, saver } = await start()
  const bytes = (text: string) => new TextEncoder().encode(text)
  const value = (tail: string, ...hashes: string[]) => ({ format: 'json', hashes, tail: bytes(tail) })
  const address = { thread: 't', namespace: '', id: '2' }
  const records = {
    lDe0b0Tl4iqLCMiNjQK0_pjkCtgJki3d: { kind: 'chunk', hash: 'leaf', chunk: bytes('"Hel') },
    'dYsifZ-KQxmo0YlDNVVthnWEssZmRza7': { kind: 'chunk', hash: 'list', chunk: ['leaf'] },
    Mh9GLf9Vq9dkvyi_7UYfq36wkliPHkj2: {
      kind: 'checkpoint',
      ...address,
      parent: '1',
      frame: value('{"v":4}'),
      metadata: value('{"step":1}'),
      channels: [['text', value('lo"', 'list')]],
    },
    eyRsL01pODXQkkkC0B2abqqnVIn9_PhY: {
      kind: 'task',
      ...address,
      task: 'a',
      writes: [{ slot: 0, path: '', channel: 'n', value: value('7') }],
    },
  }
  await mesh.node.admin.actors.import('LangGraphThread', {
    name: 'LQayxwUCXQrDWbjCmDe90pZ5DiwzS6S2',
    version: 0,
    state: { generation: 'g', dropped: [] },
  })
  for (const [name, record] of Object.entries(records))
    await mesh.node.admin.actors.import('LangGraphRecord', {
      name,
      version: 0,
      state: { generation: 'g', record },
    })
  await saver.putWrites({ configurable: { thread_id: 't', checkpoint_id: '2' } }, [['n', 8]], 'a') // a repeat
  expect(await saver.getTuple(on('t'))).toMatchObject({
    checkpoint: { channel_values: { text: 'Hello' } },
    metadata: { step: 1 },
    parentConfig: { configurable: { checkpoint_id: '1' } },
    pendingWrites: [['a', 'n', 7]],
  })
})

test('[node-write-is-refused] a transaction neither stores a checkpoint nor deletes a thread', async () => {
  const { mesh, saver } = await start()
  const config = { configurable: { thread_id: 'a' } }
  const put = () => saver.put(config, emptyCheckpoint(), { source: 'input', step: -1, parents: {} }, {})
  await put()
  for (const write of [put, () => saver.deleteThread('a')])
    await expect(
      mesh.node.transaction((_) =>
        write().then(
          () => {},
          () => {},
        ),
      ),
    ).rejects.toThrow('a write of LangGraph was refused')
  expect(await Array.fromAsync(saver.list(config))).toHaveLength(1)
})
