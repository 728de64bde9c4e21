// Histories and restores of actors, while hosts are lost.

import { describe, expect, test } from 'vitest'
import { actorKey, peerId } from '../../../../mesh/ids.ts'
import { type RuntimeMesh, runtimeMesh } from '../../../../testnet/in-process/test-support/runtime-mesh.ts'
import type { ActorRef } from '../../../api/actor.ts'
import { Actor } from '../../../api/actor.ts'
import type { ActorOptions } from '../../../api/actor-options.ts'
import { hasCode } from '../../../api/errors.ts'
import { historyOfRef } from '../../../kernel/test-support/refs.ts'
import { restoreOne } from '../backup/test-support/restore-one.ts'

class Diary extends Actor<{ lines: string[] }> {
  static readonly options: ActorOptions = { methods: { all: { read: true } } }
  override state = { lines: [] as string[] }
  constructor(first?: string) {
    super()
    if (first !== undefined) this.state.lines.push(first)
  }
  write(line: string): number {
    return this.state.lines.push(line)
  }
  all(): readonly string[] {
    return this.state.lines
  }
  async tell(name: string, method: string): Promise<void> {
    await this.context.actor('Diary', name).send[method]!(1)
  }
  arm(): void {
    this.schedule.after(10, this.write, 'rung')
  }
  async slow(line: string): Promise<number> {
    const length = this.state.lines.push(line)
    for (let time = 0; time < 5; time++) await this.context.actor(Diary, 'other').all()
    return length
  }
}

/** Keeps its state in its own fields. */
class Fields extends Actor {
  #lines: string[] = []
  write(line: string): number {
    return this.#lines.push(line)
  }
  all(): readonly string[] {
    return this.#lines
  }
  getState(): { lines: string[] } {
    return { lines: this.#lines }
  }
  loadState({ lines }: { lines: string[] }): void {
    this.#lines = lines
  }
}

/** A later version of the diary. */
class Dated extends Actor<{ days: string[] }> {
  static readonly actorName = 'Diary'
  static readonly version = 2
  static migrate({ lines }: { lines: string[] }): object {
    return { days: lines.map((line) => `day of ${line}`) }
  }
  override state = { days: [] as string[] }
  all(): readonly string[] {
    return this.state.days
  }
}

async function peers(names: string, seed = 1): Promise<RuntimeMesh> {
  const mesh = runtimeMesh(seed)
  for (const name of names) await mesh.add(name, [Diary, Fields])
  return mesh
}
const diary = (mesh: RuntimeMesh, at: string, name = 'x'): ActorRef<Diary> =>
  mesh.node(at).runtime.ref(Diary, name)
const host = (mesh: RuntimeMesh, name = 'x'): string => mesh.hostOf(`Diary/${name}`)
const others = (mesh: RuntimeMesh, ...but: string[]): string[] =>
  [...mesh.nodes.keys()].filter((id) => !but.includes(id))

describe('history', () => {
  test('lists what made each record, newest first, from every peer', async () => {
    const mesh = await peers('abcd')
    await mesh.await(diary(mesh, 'a').write('one'))
    await mesh.await(diary(mesh, 'b').arm())
    await mesh.clock.run(200)
    for (const at of 'abcd') {
      const { records, missing, unreadable } = await mesh.await(historyOfRef(diary(mesh, at)))
      expect({ missing, unreadable }).toEqual({ missing: [], unreadable: [] })
      expect(records.map(({ record, kind, method, caller }) => [record, kind, method, caller])).toEqual([
        [5, 'alarm', 'write', undefined],
        [4, 'taskQueue', undefined, undefined],
        [3, 'call', 'arm', 'b'],
        [2, 'call', 'write', 'a'],
        [1, 'snapshot', undefined, undefined],
      ])
      for (const { at: time, bytes, epoch, foldedInto } of records) {
        expect(time).toBeGreaterThan(1_700_000_000_000)
        if (foldedInto === undefined) expect(bytes).toBeGreaterThan(0)
        expect(epoch).toBe(1)
      }
    }
  })

  test('comes in pages, and lists every change, even if several were written as one snapshot', async () => {
    const mesh = await peers('abc')
    const total = 300
    for (let n = 0; n < total; n += 10)
      await mesh.await(Promise.all(Array.from({ length: 10 }, (_, i) => diary(mesh, 'a').write(`${n + i}`))))
    const seen: number[] = []
    let snapshots = 0
    for (let before: number | undefined; before !== 1; before = seen.at(-1)!) {
      const page = await mesh.await(
        historyOfRef(diary(mesh, 'b'), { limit: 7, ...(before !== undefined && { before }) }),
      )
      expect(page).toMatchObject({ missing: [], unreadable: [] })
      for (const { record, kind, method, whole, restorable, foldedInto } of page.records) {
        seen.push(record)
        if (whole) snapshots++
        expect(restorable).toBe(foldedInto === undefined)
        if (record > 1) expect([kind, method]).toEqual(['call', 'write'])
      }
    }
    expect(seen).toEqual(Array.from({ length: total + 1 }, (_, n) => total + 1 - n))
    expect(snapshots).toBeGreaterThan(1)
  })

  test('[read-only-committed]: a host that is cut off lists only acknowledged records', async () => {
    const mesh = await peers('abcd')
    await mesh.await(diary(mesh, 'a').write('one'))
    const owner = host(mesh)
    mesh.lose(['append'], owner)
    const lost = diary(mesh, owner).write('lost')
    lost.catch(() => {})
    await mesh.clock.run(200)
    const { records } = await mesh.await(historyOfRef(diary(mesh, owner)))
    expect(records.map(({ record }) => record)).toEqual([2, 1])
  })

  test('continues over several hosts, and names the records that were removed with their journals', async () => {
    const mesh = await peers('abcde')
    mesh.retainedBytes = 0
    for (const line of ['1', '2', '3']) await mesh.await(diary(mesh, 'a').write(line))
    const first = host(mesh)
    const [at] = others(mesh, first)
    mesh.crash(first)
    await mesh.await(diary(mesh, at!).write('4'))
    const soon = await mesh.await(historyOfRef(diary(mesh, at!)))
    expect(soon.records.find(({ kind }) => kind === 'call')).toMatchObject({
      method: 'write',
      caller: at,
      epoch: 2,
    })
    const numbers = new Set(soon.records.map(({ record }) => record))
    for (const { from, to } of soon.missing) for (let n = from; n <= to; n++) numbers.add(n)
    expect(numbers.size).toBe(soon.records[0]!.record)
    // Its state is copied, so nobody needs the journal of the lost host any more.
    await mesh.untilTrue(() => {
      const { shards, journals } = mesh.node(at!).peer.registry!
      const isCopied = shards.of(actorKey('Diary', 'x'))!.segments.length === 0
      return isCopied && [...journals.values()].every(({ status }) => status.kind === 'open')
    })
    const later = await mesh.await(historyOfRef(diary(mesh, at!)))
    expect(later.missing.at(-1)!.from).toBe(1)
    expect(later.records.length).toBeGreaterThan(0)
    await expect(
      mesh.await(restoreOne(mesh.node(at!).runtime.past.backups, 'Diary', 'x', { record: 2 })),
    ).rejects.toThrow('is not kept')
  })

  test('names the parts that cannot be read at present', async () => {
    const mesh = await peers('abcde')
    await mesh.await(diary(mesh, 'a').write('one'))
    const owner = host(mesh)
    const [at] = others(mesh, owner)
    mesh.node(owner).peer.sendService = () => true // its answers are lost, but nobody recovers it
    const { records, missing, unreadable } = await mesh.await(historyOfRef(diary(mesh, at!)))
    expect({ records, missing }).toEqual({ records: [], missing: [] })
    expect(unreadable).toEqual([
      expect.stringContaining(`is open at ${owner}`),
      `retired logs may be at ${owner}, which does not answer`,
    ])
  })

  test('fails at a closed node, like everything else', async () => {
    const mesh = await peers('abc')
    await mesh.await(diary(mesh, 'a').write('one'))
    const closed = diary(mesh, 'b')
    mesh.node('b').runtime.close()
    const asked = [
      historyOfRef(closed),
      restoreOne(mesh.node('b').runtime.past.backups, 'Diary', 'x', { record: 1 }),
      closed.all(),
    ]
    for (const { reason } of (await Promise.allSettled(asked)) as readonly PromiseRejectedResult[])
      expect(reason).toMatchObject({
        code: 'MESH_UNAVAILABLE',
        message: 'this node is closed: try again once a new one runs',
      })
  })

  test('is refused for missing actors and wrong options', async () => {
    const mesh = await peers('abc')
    await expect(mesh.await(historyOfRef(diary(mesh, 'a', 'nobody')))).rejects.toThrow(
      'there is no actor Diary/nobody',
    )
    await mesh.await(diary(mesh, 'a').write('one'))
    await expect(mesh.await(historyOfRef(diary(mesh, 'a'), { limit: 0 }))).rejects.toThrow('limit is 0')
    await expect(mesh.await(historyOfRef(diary(mesh, 'a'), { before: 1.5 }))).rejects.toThrow(
      expect.objectContaining({ name: 'MeshError', code: 'BAD_INPUT' }),
    )
  })
})

describe('a restore to a record', () => {
  test('writes an earlier state as a new record, and erases nothing', async () => {
    const mesh = await peers('abcd')
    for (const line of ['one', 'two', 'three']) await mesh.await(diary(mesh, 'a').write(line))
    await mesh.await(restoreOne(mesh.node('b').runtime.past.backups, 'Diary', 'x', { record: 3 }))
    expect(await mesh.await(diary(mesh, 'c').all())).toEqual(['one', 'two'])
    expect(await mesh.await(diary(mesh, 'c').write('other'))).toBe(3)
    await mesh.await(restoreOne(mesh.node('b').runtime.past.backups, 'Diary', 'x', { record: 4 }))
    expect(await mesh.await(diary(mesh, 'c').all())).toEqual(['one', 'two', 'three'])
    const { records, unreadable } = await mesh.await(historyOfRef(diary(mesh, 'd')))
    expect(unreadable).toEqual([])
    expect(records.map(({ kind, method }) => `${kind} ${method}`)).toEqual([
      'restore record 4',
      'call write',
      'restore record 3',
      'call write',
      'call write',
      'call write',
      'snapshot undefined',
    ])
    expect(records[0]!.caller).toBe('b')
  })

  test('[exactly-once-in-state]: happens once, whenever the host dies', { tags: 'night' }, async () => {
    for (let seed = 1; seed <= 12; seed++) {
      const mesh = await peers('abcde', seed)
      for (const line of ['one', 'two', 'three']) await mesh.await(diary(mesh, 'a').write(line))
      const owner = host(mesh)
      const [at] = others(mesh, owner)
      const restoring = restoreOne(mesh.node(at!).runtime.past.backups, 'Diary', 'x', { record: 2 })
      mesh.clock.set(seed * 2, () => mesh.crash(owner))
      const outcome = await mesh.await(restoring.then(String, (error: Error) => error))
      await mesh.await(diary(mesh, at!).write('next'))
      // If the journal was removed, the record may be gone. Then nothing was changed.
      const before = hasCode(outcome, 'BAD_INPUT') ? ['one', 'two', 'three'] : ['one']
      expect(await mesh.await(diary(mesh, at!).all())).toEqual([...before, 'next'])
    }
  })

  test('a record that was never written is refused', async () => {
    const mesh = await peers('abc')
    await mesh.await(diary(mesh, 'a').write('one'))
    for (const record of [0, 3, 99, Number.NaN])
      await expect(
        mesh.await(restoreOne(mesh.node('a').runtime.past.backups, 'Diary', 'x', { record })),
      ).rejects.toMatchObject({
        code: 'BAD_INPUT',
      })
    expect(await mesh.await(diary(mesh, 'a').all())).toEqual(['one'])
  })
})

test('a state in the fields of a class can be restored and copied, too', async () => {
  const mesh = await peers('abc')
  const fields = mesh.node('a').runtime.ref(Fields, 'x')
  for (const line of ['one', 'two']) await mesh.await(fields.write(line))
  await mesh.await(restoreOne(mesh.node('a').runtime.past.backups, 'Fields', 'x', { record: 2 }))
  expect(await mesh.await(fields.all())).toEqual(['one'])
  expect(await mesh.await(fields.write('other'))).toBe(2)
})

test('a state of an older version is migrated when it is restored', async () => {
  const mesh = await peers('a')
  for (const replica of 'klmn') await mesh.add(replica, []) // enough, so that no later peer makes it roll
  for (const line of ['one', 'two']) await mesh.await(diary(mesh, 'a').write(line))
  for (const name of 'bc') await mesh.add(name, [Dated])
  const { key: actor, epoch } = mesh.registry.shards.of(actorKey('Diary', 'x'))!
  // The actor moves to a peer with the newer class. Its old owner and journal remain.
  mesh
    .node('a')
    .peer.command({ kind: 'move', shard: actor, epoch, to: peerId('b') })
    .catch(() => {})
  await mesh.untilTrue(() => mesh.registry.shards.of(actor)!.owner?.startsWith('b/') === true)
  const ref = mesh.node('b').runtime.ref(Dated, 'x')
  expect(await mesh.await(ref.all())).toEqual(['day of one', 'day of two'])
  await mesh.await(restoreOne(mesh.node('b').runtime.past.backups, 'Diary', 'x', { record: 2 }))
  expect(await mesh.await(ref.all())).toEqual(['day of one'])
})

test('no actor can send a restore to another', async () => {
  const mesh = await peers('a')
  await mesh.await(diary(mesh, 'a').write('one'))
  await mesh.await(diary(mesh, 'a', 'other').tell('x', '#restore')).catch(() => {})
  await mesh.clock.run(1000)
  const { records } = await mesh.await(historyOfRef(diary(mesh, 'a')))
  expect(records.map(({ kind }) => kind)).not.toContain('restore')
})
