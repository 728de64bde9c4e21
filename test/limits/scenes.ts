// For each row of the table of limits, the scenes that pass that limit. The test and its peer both load this file.

import { setTimeout as sleep } from 'node:timers/promises'
import type { LIMITS } from '../../build/limits.ts'
import type { Executed } from '../../node/api/errors.ts'
import { type ErrorCode, type MeshNode, pool, snapshot } from '../../node/index.ts'
import { shardOf } from '../../node/modules/kv/index.ts'
import { Idler, Probe, type Work } from './actors.ts'

export const INTERFACES = ['library', 'http', 'client', 'cli', 'cli --json'] as const
export type Interface = (typeof INTERFACES)[number]

/** A call as each interface can make it. Each of `args` is JSON. */
export interface Request {
  readonly type?: string
  readonly name?: string
  readonly method: string
  readonly args?: readonly string[]
  readonly key?: string
  readonly isWatch?: boolean
}

export interface Scene {
  readonly title: string
  readonly code: ErrorCode
  /** Default: `no`. Null for an error that is not that of a call. */
  readonly executed?: Executed | null
  /** A part of the library's message, where another limit could give the same code. */
  readonly says?: string
  /** Takes seconds, so it runs only at night. */
  readonly isSlow?: true
  /** The interfaces that cannot pass this limit, each with the reason. */
  readonly without?: Partial<Record<Interface, string>>
  /** Runs once in the peer. Returns what undoes it. */
  readonly prepare?: (node: MeshNode) => Promise<() => unknown>
  readonly request?: () => Request
  /** What the method of the request does. */
  readonly work?: Work
  /** In the place of a request, for a limit that only the library can pass. */
  readonly program?: (node: MeshNode) => unknown
}

type More = Partial<Scene>

const MIB = 2 ** 20
const DAY_MS = 86_400_000
const SLOW = { isSlow: true } as const

export const text = (length: number): string => 'x'.repeat(length)
export const deepJson = (levels: number): string => '['.repeat(levels) + ']'.repeat(levels)
/** More levels than the stack has room for. */
const deep = (): unknown => JSON.parse(deepJson(20_000))
/** Small for the method and as bytes, but heavy for whoever decodes it. More rows would be too many repeats. */
const equalRows = (): object[] => Array(1_900_000).fill({ x: 0, y: 0 })
const times = <Made>(count: number, make: (n: number) => Made): Made[] =>
  Array.from({ length: count }, (_, n) => make(n))

const noCli = (why: string) => ({ cli: why, 'cli --json': why })
const noGateway = (why: string) => ({ http: why, client: why })

const asked = (title: string, code: ErrorCode, request: () => Request, more: More = {}): Scene => ({
  title,
  code,
  request,
  ...more,
})

const inside =
  (method: string, isWatch = false) =>
  (title: string, code: ErrorCode, work: Work, more: More = {}): Scene =>
    asked(title, code, () => ({ method, args: [JSON.stringify(title)], isWatch }), { work, ...more })
const inMethod = inside('run')
const inTransaction = inside('transact')
const inWatch = inside('look', true)

const inApp = (
  title: string,
  code: ErrorCode,
  why: string,
  program: (node: MeshNode) => unknown,
  more: More = {},
): Scene => ({ title, code, program, without: { ...noCli(why), ...noGateway(why) }, ...more })

/** A failed workflow keeps only the text of its error, which begins with the code. */
const inWorkflow = (
  title: string,
  code: ErrorCode,
  args: Parameters<Probe['begin']>,
  more: More = {},
): Scene =>
  inApp(
    title,
    code,
    'no call waits for a workflow',
    async (node) => {
      const probe = node.actor(Probe, title)
      await probe.begin(...args)
      for await (const message of probe.watch.failure())
        if (message !== undefined) throw { code: message.split(':')[0], message }
    },
    { executed: null, ...more },
  )

const withEntries =
  (entries: () => Probe['state']['entries']): Work =>
  (probe) => {
    probe.state.entries = entries()
  }

const keysOfOneShard = (count: number): string[] =>
  times(20 * count + 1000, String)
    .filter((key) => shardOf(key) === shardOf('last'))
    .slice(0, count)

const fullShard = (keys: number, bytes: number): More => ({
  async prepare({ kv }) {
    const all = keysOfOneShard(keys)
    const forAll = async (change: (key: string) => Promise<unknown>): Promise<void> => {
      for (let at = 0; at < all.length; at += 1000) await Promise.all(all.slice(at, at + 1000).map(change))
    }
    await forAll((key) => kv.put(key, new Uint8Array(bytes)))
    return () => forAll((key) => kv.delete(key))
  },
})

const LARGE_ACTORS = times(4, (n) => `large ${n}`)

const BEYOND_HEADERS = {
  without: { http: "the app's HTTP server answers so long a URL with 431, before the gateway sees it" },
}
const OF_GATEWAY = 'the limit is that of a gateway'
const ONLY_GATEWAY = { library: OF_GATEWAY, ...noCli(OF_GATEWAY) }
const NO_KEYS = noCli('the command line gives no keys')
const OF_APP = 'only an app has this operation'

export const SCENES: Readonly<Record<keyof typeof LIMITS, readonly [Scene, ...Scene[]]>> = {
  'the name of an actor, a type or a method': [
    asked('a long name', 'TOO_LARGE', () => ({ name: text(513), method: 'take' })),
    asked('a long type', 'TOO_LARGE', () => ({ type: text(10_000), method: 'take' })),
    asked('a long method', 'TOO_LARGE', () => ({ method: text(10_000) })),
    asked('a huge name', 'TOO_LARGE', () => ({ name: text(100_000), method: 'take' }), BEYOND_HEADERS),
    asked('a watch with a long name', 'TOO_LARGE', () => ({
      name: text(10_000),
      method: 'read',
      isWatch: true,
    })),
    inMethod('a huge name in a method', 'TOO_LARGE', (probe) => probe.other(text(MIB)).take()),
    inMethod('a huge name of an index', 'BAD_INPUT', (probe) =>
      probe.parts().context.index(Probe, 'x '.repeat(MIB) as 'all'),
    ),
    inMethod('a huge key in a path', 'UNSERIALISABLE_STATE', () => ({ [text(MIB)]: () => {} })),
  ],
  'the arguments of a call, or its result': [
    asked('large arguments', 'TOO_LARGE', () => ({ method: 'take', args: [`"${text(65 * MIB)}"`] }), SLOW),
    inMethod('a large result', 'TOO_LARGE', () => Array(100_000).fill(text(MIB))),
    inMethod('large arguments of a nested call', 'TOO_LARGE', (probe) =>
      probe.other('a').take(Array(100).fill(text(MIB))),
    ),
    inMethod('a large result of a nested call', 'TOO_LARGE', (probe) => probe.other('a').answer(65 * MIB)),
  ],
  'the number of arguments': [
    asked('many arguments', 'TOO_LARGE', () => ({ method: 'take', args: Array(100_001).fill('0') }), {
      ...SLOW,
      without: noGateway('each argument needs a schema'),
    }),
  ],
  'the objects in the arguments of a call': [
    asked(
      'many empty objects',
      'TOO_LARGE',
      () => ({ method: 'take', args: [`[${Array(1_300_000).fill('{}')}]`] }),
      SLOW,
    ),
  ],
  'the objects in a result, a watch or a read of states': [
    inMethod('a heavy result', 'TOO_LARGE', equalRows, {
      ...SLOW,
      executed: 'unknown',
      says: 'this peer allows',
    }),
    inWatch('a heavy value of a watch', 'TOO_LARGE', equalRows, { ...SLOW, says: 'this peer allows' }),
  ],
  'one request of the command line': [
    asked('a large request', 'TOO_LARGE', () => ({ method: 'take', args: [`"${text(17 * MIB)}"`] }), {
      without: { library: 'an app may pass so much' },
    }),
  ],
  'the depth of a value': [
    asked('65 levels', 'TOO_LARGE', () => ({ method: 'take', args: [deepJson(66)] }), {
      without: ONLY_GATEWAY,
    }),
    ...[600, 3000, 100_000].map((levels) =>
      asked(`arguments with ${levels} levels`, 'TOO_LARGE', () => ({
        method: 'take',
        args: [deepJson(levels)],
      })),
    ),
    inMethod('a deep result', 'TOO_LARGE', () => deep()),
    inMethod('a deep state', 'TOO_LARGE', (probe) => probe.store(deep())),
    inTransaction('a deep state in a transaction', 'TOO_LARGE', (probe) => probe.store(deep())),
    inWatch('a deep value of a watch', 'TOO_LARGE', () => deep()),
    inMethod('a deep snapshot', 'TOO_LARGE', () => snapshot(deep())),
    inMethod('a deep send', 'TOO_LARGE', (probe) => probe.other('a').send.take(deep())),
    inMethod('a deep alarm', 'TOO_LARGE', (probe) => probe.parts().schedule.after(1, 'take', deep())),
    inMethod('a deep value in the key-value store', 'TOO_LARGE', (probe) =>
      probe.parts().context.kv.put('deep', deep()),
    ),
    inMethod('a deep message', 'TOO_LARGE', (probe) => probe.parts().connections.broadcast(deep())),
    inApp('a deep user', 'TOO_LARGE', OF_APP, (node) => node.actor(Probe, 'a').connect({ user: deep() })),
    inApp('a deep first state', 'TOO_LARGE', OF_APP, (node) =>
      node.admin.actors.import('Probe', { name: 'deep', version: 0, state: { value: deep() } }),
    ),
    inApp('a deep result of a transaction', 'TOO_LARGE', OF_APP, (node) =>
      node.transaction(async (_tx) => deep(), { idempotencyKey: 'deep', name: 'deep', args: [] }),
    ),
    inApp('a deep input', 'TOO_LARGE', OF_APP, (node) => pool(node, Idler, 1).submit('deep', [deep()])),
  ],
  'holes in one list': [
    inMethod('many holes', 'UNSERIALISABLE_STATE', (probe) => probe.store(new Array(10_001))),
  ],
  'repeats of objects in one value': [
    inMethod('many repeats', 'UNSERIALISABLE_STATE', () => Array(3_000_000).fill({}), SLOW),
  ],
  "BigInts in one message of a gateway's client": [
    asked('a long BigInt', 'TOO_LARGE', () => ({ method: 'take', args: ['9'.repeat(1001)] }), {
      without: { ...ONLY_GATEWAY, http: 'JSON has no BigInts' },
    }),
  ],
  'the state of one actor': [
    inMethod('a heavy state', 'STATE_FULL', (probe) => probe.store(text(70 * MIB)), SLOW),
  ],
  'an idempotency key': [
    asked('a long key', 'TOO_LARGE', () => ({ method: 'take', key: text(10_000) }), { without: NO_KEYS }),
    asked('a key of 256 characters', 'TOO_LARGE', () => ({ method: 'take', key: text(256) }), {
      without: ONLY_GATEWAY,
    }),
  ],
  'the idempotency keys of one actor, with their results': [
    inApp(
      'many keys',
      'TOO_MANY_KEYS',
      'the command line gives no keys, and each user of a gateway has a smaller share',
      async (node) => {
        for (let n = 0; n < 1000; n++)
          await node
            .actor(Probe, 'keys')
            .with({ idempotencyKey: `key ${n}` })
            .answer(MIB / 4)
      },
      SLOW,
    ),
  ],
  'unanswered calls of one peer': [
    inApp(
      'many large calls',
      'OVERLOADED',
      'a gateway holds its clients back earlier, and a command makes one call',
      (node) => Promise.all(times(100, () => node.actor(Probe, 'busy').take(new Uint8Array(MIB)))),
      SLOW,
    ),
  ],
  'the trail of one run': [
    inMethod(
      'a large trail',
      'AMBIGUOUS_RERUN',
      async (probe) => {
        for (let n = 0; n < 25; n++) await probe.other('a').answer(4 * MIB)
        await probe.other('a').store(1)
      },
      SLOW,
    ),
    inApp(
      'a long trail',
      'AMBIGUOUS_RERUN',
      'on a busy machine, so many calls take longer than a gateway waits',
      (node) => node.actor(Probe, 'long trail').with({ timeoutMs: 110_000 }).run('a long trail'),
      {
        ...SLOW,
        async work(probe) {
          for (let round = 0; round < 101; round++)
            await Promise.all(times(1000, () => probe.other('a').count()))
          await probe.other('a').store(1)
        },
      },
    ),
  ],
  'calls that wait for one actor': [
    inApp(
      'a full mailbox',
      'MAILBOX_FULL',
      'the caller with the most calls is refused, which a client or a command never is',
      (node) => {
        const probe = node.actor(Probe, 'mailbox')
        return Promise.all([probe.wait(1000), ...times(11_000, () => probe.take())])
      },
      SLOW,
    ),
  ],
  'the timeout of a call': [
    inMethod('a long timeout', 'BAD_INPUT', (probe) =>
      probe
        .other('a')
        .with({ timeoutMs: 25 * DAY_MS })
        .take(),
    ),
  ],
  'time for a method to end after its caller has given up': [
    inApp(
      'a method that hangs',
      'CALL_TIMEOUT',
      'the limit refuses no call, but lets the next one begin',
      (node) => {
        const probe = node.actor(Probe, 'hangs')
        return probe
          .with({ timeoutMs: 500 })
          .hang()
          .finally(() => probe.take())
      },
      { ...SLOW, executed: 'unknown' },
    ),
  ],
  'undelivered sends of one actor': [
    inMethod('many sends', 'TASK_QUEUE_FULL', async (probe) => {
      for (let n = 0; n <= 10_000; n++) await probe.other('a').send.take()
    }),
    inMethod('a large send', 'TOO_LARGE', (probe) => probe.other('a').send.take(new Uint8Array(17 * MIB))),
  ],
  'dead letters': [
    inApp(
      'many failed sends',
      'TASK_QUEUE_FULL',
      'it takes a series of sends, which a client cannot make',
      async (node) => {
        const letters = async () => (await node.admin.deadLetters.groups())[0]?.ids.length ?? 0
        for (let n = 1; n <= 100; n++) {
          await node.actor(Probe, 'refuses').send.refuse(new Uint8Array(MIB))
          // Fifteen letters fit. Only further ones may fill the outbox.
          while ((await letters()) < Math.min(n, 15)) await sleep(20)
        }
      },
      SLOW,
    ),
  ],
  'the states of one query': [
    inMethod('large states', 'TOO_LARGE', (probe) => probe.parts().context.states(Probe, LARGE_ACTORS), {
      ...SLOW,
      says: 'besides the largest',
      async prepare(node) {
        for (const name of LARGE_ACTORS) await node.actor(Probe, name).store(new Uint8Array(23 * MIB))
        return () => Promise.all(LARGE_ACTORS.map((name) => node.deleteActor(Probe, name)))
      },
    }),
  ],
  'alarms of one actor': [
    inMethod('many alarms', 'TASK_QUEUE_FULL', (probe) =>
      times(1001, () => probe.parts().schedule.after(DAY_MS, 'take')),
    ),
  ],
  'the arguments of an alarm or a workflow': [
    inMethod('a large alarm', 'TOO_LARGE', (probe) =>
      probe.parts().schedule.after(1, 'take', text(65 * 1024)),
    ),
    inMethod('a large workflow', 'TOO_LARGE', (probe) =>
      probe.parts().workflows.start('a', probe._idle, text(65 * 1024)),
    ),
  ],
  'the ID of an alarm or a workflow': [
    inMethod('a long ID of an alarm', 'TOO_LARGE', (probe) =>
      probe
        .parts()
        .schedule.with({ id: text(257) })
        .after(1, 'take'),
    ),
    inMethod('a huge ID of a workflow', 'TOO_LARGE', (probe) =>
      probe.parts().workflows.start(text(MIB), probe._idle),
    ),
  ],
  'how far ahead an alarm can be': [
    inMethod('a late alarm', 'BAD_INPUT', (probe) => probe.parts().schedule.after(4000 * DAY_MS, 'take')),
  ],
  'the interval of a repeating alarm': [
    inMethod('a short interval', 'BAD_INPUT', (probe) => probe.parts().schedule.every(999, 'take')),
  ],
  'open and failed workflows of one actor': [
    inMethod('many workflows', 'TASK_QUEUE_FULL', (probe) =>
      times(101, (n) => probe.parts().workflows.start(`${n}`, probe._idle)),
    ),
    inWorkflow('large results of steps', 'TOO_LARGE', [3, 1, 6 * MIB], SLOW),
  ],
  'names of steps and waits in one workflow': [
    inWorkflow('many steps', 'TASK_QUEUE_FULL', [1001, 1, 0], SLOW),
    inWorkflow('a huge name of a step', 'TOO_LARGE', [1, MIB, 0]),
  ],
  'one attempt at a transaction': [
    inTransaction('a slow transaction', 'TRANSACTION_LIMIT', () => sleep(6000), SLOW),
  ],
  'actors in one transaction': [
    inTransaction(
      'many actors',
      'TRANSACTION_LIMIT',
      (probe) => Promise.all(times(257, (n) => probe.other(`member ${n}`).store(n))),
      SLOW,
    ),
    inTransaction('a large change', 'TRANSACTION_LIMIT', (probe) =>
      probe.other('changed').store(new Uint8Array(9 * MIB)),
    ),
  ],
  'queries in one transaction': [
    inTransaction(
      'many queries',
      'TRANSACTION_LIMIT',
      (probe) =>
        Promise.all(
          times(1001, (n) =>
            probe
              .parts()
              .context.index(Probe, 'all')
              .count({ prefix: [n] }),
          ),
        ),
      SLOW,
    ),
  ],
  'different watches of one actor': [
    asked(
      'a large watch',
      'TOO_LARGE',
      () => ({ method: 'read', args: [`"${text(65 * 1024)}"`], isWatch: true }),
      BEYOND_HEADERS,
    ),
    asked('many watches', 'OVERLOADED', () => ({ name: 'watched', method: 'read', isWatch: true }), {
      ...SLOW,
      async prepare(node) {
        const watches = times(10_000, (n) => node.actor(Probe, 'watched').watch.read(n))
        for (const watch of watches) watch.subscribe(() => {}) // Without a listener, its host forgets a watch.
        await Promise.all(watches.map((watch) => watch.fresh()))
        return () => watches.map((watch) => watch.close())
      },
    }),
  ],
  'inputs of one live query': [
    inWatch(
      'many inputs',
      'TOO_LARGE',
      (probe) => Promise.all(times(5001, (n) => probe.other('input').read(n))),
      SLOW,
    ),
  ],
  'live queries that read each other': [
    asked('a chain of live queries', 'REENTRANT_CALL', () => ({
      method: 'through',
      args: ['10'],
      isWatch: true,
    })),
  ],
  'entries of one actor in one index': [
    inMethod(
      'many entries',
      'TOO_LARGE',
      withEntries(() => times(10_001, (key) => ({ key }))),
      SLOW,
    ),
    inMethod(
      'large entries',
      'TOO_LARGE',
      withEntries(() => times(500, (key) => ({ key, value: text(15_000) }))),
    ),
  ],
  'the key of an entry in an index': [
    inMethod(
      'a long key of an entry',
      'TOO_LARGE',
      withEntries(() => [{ key: text(1001) }]),
    ),
  ],
  'the value of an entry in an index': [
    inTransaction(
      'a large value of an entry in a transaction',
      'TOO_LARGE',
      withEntries(() => [{ key: 1, value: text(17 * 1024) }]),
    ),
    inMethod(
      'a large value of an entry',
      'TOO_LARGE',
      withEntries(() => [{ key: 1, value: text(17 * 1024) }]),
    ),
  ],
  'one query of an index': [
    inMethod('many prefixes', 'TOO_LARGE', (probe) =>
      probe
        .parts()
        .context.index('Probe', 'all')
        .page({ prefixes: times(1001, (n) => [n]) }),
    ),
    inMethod('many rows', 'BAD_INPUT', (probe) =>
      probe.parts().context.index('Probe', 'all').page({ limit: 1001 }),
    ),
  ],
  'connections of one actor': [
    inApp(
      'many connections',
      'CALL_CANCELLED',
      'the limit closes a socket, and refuses no call',
      async (node) => {
        const sockets = times(10_001, () => node.actor(Probe, 'crowded').connect())
        await Promise.all(sockets.map(({ opened }) => opened)).finally(() =>
          sockets.map((socket) => socket.close()),
        )
      },
      { ...SLOW, executed: null, says: 'has 10000 connections' },
    ),
  ],
  'one message of a connection': [
    inMethod('a large message', 'TOO_LARGE', (probe) =>
      probe.parts().connections.broadcast(Array(100_000).fill(text(MIB))),
    ),
  ],
  'the user of a connection, and its data': [
    inApp('a large user', 'TOO_LARGE', 'the app says who the user is', (node) =>
      node.actor(Probe, 'a').connect({ user: text(17 * 1024) }),
    ),
  ],
  'an entry of the key-value store': [
    inMethod('a long key in the store', 'TOO_LARGE', (probe) => probe.parts().context.kv.put(text(513), 1)),
    inMethod('a large value in the store', 'TOO_LARGE', (probe) =>
      probe.parts().context.kv.put('large', Array(100_000).fill(text(MIB))),
    ),
  ],
  'a shard of the key-value store': [
    inMethod('a shard with many keys', 'KV_FULL', (probe) => probe.parts().context.kv.put('last', 1), {
      ...SLOW,
      ...fullShard(10_000, 0),
    }),
    inMethod(
      'a shard with large values',
      'KV_FULL',
      (probe) => probe.parts().context.kv.put('last', text(MIB / 2)),
      { ...SLOW, ...fullShard(16, MIB - 1024) },
    ),
  ],
  'an input or a result of a pool': [
    inApp('a large input', 'TOO_LARGE', 'a command has a lower limit, and clients have no pools', (node) =>
      pool(node, Idler, 1).submit('large', [new Uint8Array(33 * MIB)]),
    ),
    inApp(
      'large inputs',
      'TOO_LARGE',
      'a command waits for room, and clients have no pools',
      (node) => pool(node, Idler, 1).submit('many', Array(5).fill(new Uint8Array(30 * MIB))),
      SLOW,
    ),
  ],
  'workers of one pool': [
    inApp(
      'many workers',
      'BAD_INPUT',
      'a command checks its own flag, and clients have no pools',
      (node) => pool(node, Idler, 1001),
      { executed: null },
    ),
  ],
}

export const ALL_SCENES: readonly Scene[] = Object.values(SCENES).flat()
