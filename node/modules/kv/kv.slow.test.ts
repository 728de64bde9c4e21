import { expect, test, vi } from 'vitest'
import { type RuntimeMesh, runtimeMesh } from '../../../testnet/in-process/test-support/runtime-mesh.ts'
import { Actor } from '../../api/actor.ts'
import { MeshError } from '../../api/errors.ts'
import type { KeyValueStore, KvChange } from '../../api/kv.ts'
import { boxes, REFUSED } from '../../kernel/test-support/boxes.ts'
import { Counter } from '../../kernel/test-support/types.ts'
import { KeyValue } from './kv.ts'
import { KV_KEY_BYTES, KV_VALUE_BYTES, shardOf } from './limits.ts'

async function peers(names: string, types = [Counter] as const): Promise<RuntimeMesh> {
  const mesh = runtimeMesh(3)
  for (const name of names) await mesh.add(name, types)
  return mesh
}
const kvAt = (mesh: RuntimeMesh, name: string): KeyValueStore => mesh.node(name).runtime.kv
const codeOf = (promise: Promise<unknown>): Promise<string> =>
  promise.then(
    () => 'no error',
    (error: MeshError) => error.code,
  )
const ownerOf = (mesh: RuntimeMesh, key: string): string => mesh.hostOf(`mesh:kv/${shardOf(key)}`)

/** Reads a watch in the background. Ends with the mesh of the test, or by its signal. */
function collect(changes: AsyncIterable<KvChange>) {
  const seen: KvChange[] = []
  const state = { seen, error: undefined as MeshError | undefined }
  const read = async (): Promise<void> => {
    for await (const change of changes) seen.push(change)
  }
  read().catch((error: MeshError) => {
    state.error = error
  })
  return state
}
const brief = (changes: readonly KvChange[]): string[] =>
  changes.map((change) =>
    change.kind === 'put' ? `${change.key}=${String(change.value)}` : `-${change.key}`,
  )

test('every peer gets a value with its version, and values of all kinds come back unchanged', async () => {
  const mesh = await peers('abc')
  const value = { at: new Date(5), map: new Map([[1n, new Uint8Array([1, 2])]]), none: undefined }
  const version = await mesh.await(kvAt(mesh, 'a').put('config/x', value))
  expect(await mesh.await(kvAt(mesh, 'b').get('config/x'))).toEqual({ key: 'config/x', value, version })
  expect(await mesh.await(kvAt(mesh, 'c').get('config/y'))).toBeUndefined()
})

test('[key-versions-never-repeat]: a version is never used twice, so a swap with the version before a deletion fails', async () => {
  const mesh = await peers('abc')
  const kv = kvAt(mesh, 'a')
  const run = <T>(work: Promise<T>) => mesh.await(work)
  const first = await run(kv.compareAndSet('lock', undefined, 'a'))
  expect(first).toMatchObject({ ok: true })
  if (!first.ok) return
  const taken = { ok: false, current: { key: 'lock', value: 'a', version: first.version } }
  expect(await run(kv.compareAndSet('lock', undefined, 'b'))).toEqual(taken)
  expect(await run(kv.delete('lock', { ifVersion: first.version + 1 }))).toBe(false)
  await expect(kv.put('lock', 0, { ifVersion: 0 } as never)).rejects.toThrow('ifVersion does not exist')
  expect(() => kv.watch('lock', { since: 0 } as never)).toThrow('since does not exist')
  await expect(kv.delete('lock', { ifVersion: undefined as never })).rejects.toThrow('ifVersion is undefined')
  expect(await run(kv.delete('lock', { ifVersion: first.version }))).toBe(true)
  expect(await run(kv.delete('lock'))).toBe(false)
  const again = await run(kv.put('lock', 'c'))
  expect(again).toBeGreaterThan(first.version)
  expect(await run(kv.compareAndSet('lock', first.version, 'd'))).toMatchObject({
    ok: false,
    current: { value: 'c' },
  })
  expect(await run(kv.compareAndSet('lock', again, 'd'))).toMatchObject({ ok: true })
})

test('keys of all shards are listed by prefix, sorted', async () => {
  const mesh = await peers('abc')
  const kv = kvAt(mesh, 'b')
  const names = Array.from({ length: 40 }, (_, index) => `a/${String(index).padStart(2, '0')}`)
  expect(new Set(names.map(shardOf)).size).toBeGreaterThan(8)
  await mesh.await(Promise.all([...names, 'b/1'].map((key) => kv.put(key, key))))
  expect(await mesh.await(kvAt(mesh, 'c').keys('a/'))).toEqual(names)
  expect(await mesh.await(kv.keys())).toHaveLength(41)
  // A list reads all parts of the store, and creates none.
  await mesh.clock.run(300)
  const live = [...mesh.nodes.values()].reduce((sum, { runtime }) => sum + runtime.host.count, 0)
  expect(live).toBe(new Set([...names, 'b/1'].map(shardOf)).size)
})

test.each<[string, (kv: KeyValueStore) => Promise<unknown>, string]>([
  ['an empty key', (kv) => kv.get(''), 'BAD_INPUT'],
  ['no text', (kv) => kv.put(5 as never, 1), 'BAD_INPUT'],
  ['a long key', (kv) => kv.put('é'.repeat(KV_KEY_BYTES / 2 + 1), 1), 'TOO_LARGE'],
  ['half a character', (kv) => kv.put('\ud800', 1), 'BAD_INPUT'],
  ['a large value', (kv) => kv.put('k', new Uint8Array(KV_VALUE_BYTES)), 'TOO_LARGE'],
  ['a function', (kv) => kv.put('k', { f: () => 1 }), 'UNSERIALISABLE_STATE'],
  ['a version that is none', (kv) => kv.compareAndSet('k', -1, 1), 'BAD_INPUT'],
  ['a prefix with a version', async (kv) => kv.watch({ prefix: '' }, { after: 1 }), 'BAD_INPUT'],
])('refused before anything is sent: %s', async (_, act, code) => {
  const mesh = await peers('a')
  expect(await codeOf(act(kvAt(mesh, 'a')))).toBe(code)
  expect(mesh.registry.shards.size).toBe(0)
})

test('limits are the largest that fit: a key of 512 bytes, a value of a megabyte', async () => {
  const mesh = await peers('a')
  const key = 'é'.repeat(KV_KEY_BYTES / 2)
  const value = new Uint8Array(KV_VALUE_BYTES - 16).fill(7)
  await mesh.await(kvAt(mesh, 'a').put(key, value))
  expect((await mesh.await(kvAt(mesh, 'a').get(key)))?.value).toEqual(value)
})

test('a full shard refuses larger values, and accepts changes that make it smaller', {
  tags: 'night',
}, async () => {
  const mesh = await peers('a')
  const kv = kvAt(mesh, 'a')
  const shard = shardOf('0')
  const keys = Array.from({ length: 2000 }, (_, index) => String(index)).filter(
    (key) => shardOf(key) === shard,
  )
  const value = new Uint8Array(KV_VALUE_BYTES - 16)
  for (const key of keys.slice(0, 15)) await mesh.await(kv.put(key, value))
  await mesh.await(kv.put(keys[15]!, value))
  expect(await codeOf(mesh.await(kv.put(keys[16]!, value)))).toBe('KV_FULL')
  await mesh.await(kv.put(keys[3]!, 'small'))
  await mesh.await(kv.put(keys[16]!, value))
})

test('apps can neither use the reserved name, nor call the shards', async () => {
  class Taker extends Actor {
    static readonly actorName = 'mesh:kv'
  }
  await expect(peers('a', [Taker] as never)).rejects.toThrow(/a name of the mesh's own/)
  const mesh = await peers('b')
  const { runtime } = mesh.node('b')
  await mesh.await(runtime.kv.put('x', 1))
  expect(() => runtime.ref('mesh:kv', '00')).toThrow(/use node.kv/)
  const shard = shardOf('x')
  for (const act of [
    runtime.call('mesh:kv', shard, 'delete', ['x']),
    runtime.create('mesh:kv', '99'),
    runtime.delete('mesh:kv', shard, { keepName: true }),
    runtime.delete('mesh:kv', shard),
    runtime.delete('mesh:kv', shard, { force: true, keepName: true }),
  ])
    expect(await codeOf(act)).toBe('BAD_INPUT')
})

test('a watch reports the present value, then each change; with a version, only later ones', async () => {
  const mesh = await peers('abc')
  const version = await mesh.await(kvAt(mesh, 'a').put('k', 1))
  const whole = collect(kvAt(mesh, 'b').watch('k'))
  const later = collect(kvAt(mesh, 'c').watch('k', { after: version }))
  await mesh.untilTrue(() => whole.seen.length === 1)
  await mesh.await(kvAt(mesh, 'a').put('k', 2))
  await mesh.untilTrue(() => whole.seen.length === 2 && later.seen.length === 1)
  await mesh.await(kvAt(mesh, 'a').delete('k'))
  await mesh.untilTrue(() => whole.seen.length === 3 && later.seen.length === 2)
  expect(brief(whole.seen)).toEqual(['k=1', 'k=2', '-k'])
  expect(brief(later.seen)).toEqual(['k=2', '-k'])
  // Nothing else is reported, even after a long time.
  await mesh.clock.run(60_000)
  expect([whole.seen.length, later.seen.length, whole.error]).toEqual([3, 2, undefined])
})

test('a change is reported at once', async () => {
  const mesh = await peers('abc')
  await mesh.await(kvAt(mesh, 'a').put('k', 0))
  const one = collect(kvAt(mesh, 'b').watch('k'))
  const all = collect(kvAt(mesh, 'c').watch({ prefix: 'k' }))
  await mesh.untilTrue(() => one.seen.length === 1 && all.seen.length === 1)
  await mesh.clock.run(1000)
  await mesh.await(kvAt(mesh, 'a').put('k', 1))
  await mesh.clock.run(100)
  expect([one.seen.length, all.seen.length]).toEqual([2, 2])
})

test('a watch after a version that was deleted reports the deletion; for a key that never existed, nothing', async () => {
  const mesh = await peers('abc')
  const kv = kvAt(mesh, 'a')
  const version = await mesh.await(kv.put('k', 1))
  await mesh.await(kv.delete('k'))
  const known = collect(kv.watch('k', { after: version }))
  const unknown = collect(kv.watch('k'))
  await mesh.untilTrue(() => known.seen.length === 1)
  expect(known.seen).toEqual([{ kind: 'delete', key: 'k', version: version + 1 }])
  expect(unknown.seen).toEqual([])
})

test('[changes-since-revision]: deletions that the shard has forgotten are found by comparing all names', async () => {
  const mesh = await peers('a')
  const kv = kvAt(mesh, 'a')
  const own = Array.from({ length: 40_000 }, (_, index) => `k${index}`).filter((key) => shardOf(key) === '03')
  const [first, ...others] = own
  const version = await mesh.await(kv.put(first!, 1))
  await mesh.await(kv.delete(first!))
  for (const key of others.slice(0, 1100)) {
    await mesh.await(kv.put(key, 1))
    await mesh.await(kv.delete(key))
  }
  const known = collect(kv.watch(first!, { after: version }))
  await mesh.untilTrue(() => known.seen.length === 1)
  expect(known.seen[0]).toMatchObject({ kind: 'delete', key: first })
})

test('[key-changes-coalesce]: a slow reader of many keys gets the newest value of each, once', async () => {
  const mesh = await peers('abc')
  const kv = kvAt(mesh, 'a')
  const changes = kvAt(mesh, 'b').watch({ prefix: 'p/' })[Symbol.asyncIterator]()
  await mesh.await(kv.put('p/0', 'first'))
  expect((await mesh.await(changes.next())).value).toMatchObject({ value: 'first' })
  for (let round = 0; round < 20; round++)
    await mesh.await(Promise.all(['p/0', 'p/1', 'q/2'].map((key) => kv.put(key, round))))
  await mesh.clock.run(500)
  const told = [await mesh.await(changes.next()), await mesh.await(changes.next())]
  expect(brief(told.map(({ value }) => value as KvChange)).sort()).toEqual(['p/0=19', 'p/1=19'])
  const next = changes.next()
  await mesh.await(kv.put('p/2', 'last'))
  expect((await mesh.await(next)).value).toMatchObject({ key: 'p/2', value: 'last' })
  void changes.return?.()
})

test('more keys than fit into one answer arrive complete and in order', async () => {
  const mesh = await peers('ab')
  const kv = kvAt(mesh, 'a')
  const own = Array.from({ length: 400 }, (_, index) => `w/${index}`).filter((key) => shardOf(key) === '05')
  const value = new Uint8Array(400 * 1024)
  for (const key of own.slice(0, 9)) await mesh.await(kv.put(key, value))
  const all = collect(kvAt(mesh, 'b').watch({ prefix: 'w/' }))
  await mesh.untilTrue(() => all.seen.length === 9)
  await mesh.clock.run(1000)
  expect(all.seen.map(({ key }) => key)).toEqual(own.slice(0, 9))
})

test('[key-watch-catches-up]: a watch survives the loss of its host, and reports changes made meanwhile', async () => {
  const mesh = await peers('abcd')
  const key = 'k'
  await mesh.await(kvAt(mesh, 'a').put(key, 0))
  const owner = ownerOf(mesh, key)
  const [watcher, writer] = ['a', 'b', 'c', 'd'].filter((name) => name !== owner)
  const seen = collect(kvAt(mesh, watcher!).watch(key))
  await mesh.untilTrue(() => seen.seen.length === 1)
  mesh.crash(owner)
  await mesh.await(kvAt(mesh, writer!).put(key, 1))
  expect(ownerOf(mesh, key)).not.toBe(owner)
  await mesh.untilTrue(() => seen.seen.length === 2)
  expect(brief(seen.seen)).toEqual([`${key}=0`, `${key}=1`])
})

test('a watched shard can move at once, although watchers are waiting', async () => {
  const mesh = await peers('abc')
  await mesh.await(kvAt(mesh, 'a').put('k', 0))
  const seen = collect(kvAt(mesh, 'a').watch('k'))
  await mesh.untilTrue(() => seen.seen.length === 1)
  const actor = [...mesh.registry.shards.values()].find(({ key }) => key === `mesh:kv/${shardOf('k')}`)!
  const began = mesh.clock.now
  await mesh.await(mesh.move(actor.key))
  await mesh.untilTrue(() => mesh.registry.shards.of(actor.key)!.epoch > actor.epoch)
  expect(mesh.clock.now - began).toBeLessThan(900) // sooner than other reads time out
  await mesh.await(kvAt(mesh, 'b').put('k', 1))
  await mesh.untilTrue(() => seen.seen.length === 2)
})

test('a value that a method puts is put once, even if the method runs again elsewhere', async () => {
  let at: RuntimeMesh | undefined
  class Tally extends Actor<{ count: number }> {
    override state = { count: 0 }
    async bump(): Promise<number> {
      const kv = kvAt(at!, this.context.peer)
      const version = await kv.put('tally', ++this.state.count)
      for (let n = 0; n < 5; n++) await kv.get('slow') // the host is killed during these reads
      return version
    }
  }
  at = runtimeMesh(5)
  for (const name of 'abcd') await at.add(name, [Tally, Counter])
  const mesh = at
  await mesh.await(mesh.node('a').runtime.ref(Tally, 't').bump())
  const host = mesh.hostOf('Tally/t')
  const caller = [...'abcd'].find((name) => name !== host && name !== ownerOf(mesh, 'tally'))!
  const seen = collect(kvAt(mesh, caller).watch('tally'))
  await mesh.untilTrue(() => seen.seen.length === 1)
  const running = mesh.node(caller).runtime.ref(Tally, 't').bump()
  await mesh.untilTrue(() => brief(seen.seen).includes('tally=2'))
  mesh.crash(host)
  const version = await mesh.await(running)
  expect(await mesh.await(kvAt(mesh, caller).get('tally'))).toEqual({ key: 'tally', value: 2, version })
  expect(brief(seen.seen)).toEqual(['tally=1', 'tally=2'])
})

test('a waiting watch can be ended at once, and leaves nothing behind', async () => {
  const mesh = await peers('ab')
  const { runtime } = mesh.node('a')
  const changes = runtime.kv.watch({ prefix: '' })[Symbol.asyncIterator]()
  const waiting = changes.next()
  await mesh.clock.run(500)
  expect(runtime.watches.streams.begun).toBeGreaterThan(0)
  await changes.return?.()
  expect(await mesh.await(waiting)).toEqual({ done: true, value: undefined })
  await mesh.clock.run(100)
  expect(runtime.watches.streams.begun).toBe(0)
})

test('a watch ends with its signal, and with its node', async () => {
  const mesh = await peers('ab')
  const controller = new AbortController()
  const cancelled = collect(kvAt(mesh, 'a').watch('k', { signal: controller.signal }))
  const closed = collect(kvAt(mesh, 'b').watch('k'))
  await mesh.clock.run(100)
  controller.abort()
  mesh.node('b').runtime.close()
  await mesh.untilTrue(() => cancelled.error !== undefined && closed.error !== undefined)
  expect([cancelled.error?.code, closed.error?.code]).toEqual(['CALL_CANCELLED', 'MESH_UNAVAILABLE'])
  expect(mesh.node('a').runtime.client.pending).toBe(0)
})

test('a read that expired because its peer was fenced is repeated', async () => {
  const call = vi.fn().mockRejectedValueOnce(new MeshError('CALL_EXPIRED', 'fenced', { executed: 'unknown' }))
  const kv = new KeyValue({ call, clock: { now: () => 0 } } as never)
  await expect(kv.get('key')).resolves.toBeUndefined()
  expect(call).toHaveBeenCalledTimes(2)
})

test('[full-disk-refuses-growth]: a key can be deleted, but not put', async () => {
  const { mesh, runtime, disk } = await boxes(runtimeMesh())
  await disk('low')
  await mesh.await(runtime.kv.put('key', 1))
  await disk('full')
  await expect(mesh.await(runtime.kv.put('other', 1))).rejects.toMatchObject(REFUSED)
  expect(await mesh.await(runtime.kv.delete('key'))).toBe(true)
})

test('reads write nothing', async () => {
  const mesh = await peers('abc')
  const kv = kvAt(mesh, 'c')
  expect(await mesh.await(Promise.all([kv.get('key'), kv.keys()]))).toEqual([undefined, []])
  for (const name of 'abc') expect(await mesh.blocksOf(name)).toBe(0)
})
