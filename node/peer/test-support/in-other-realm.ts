// The test that ../other-realm.night.test.ts runs in a context of its own.

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { inspect, types } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import { CLOSE } from '../../api/close.ts'
import { Actor, createNode, type MeshNode } from '../../index.ts'

class Shelf extends Actor<{ items: Map<string, unknown>; since: Date }> {
  override state = { items: new Map<string, unknown>(), since: new Date(0) }
  put(name: string, item: unknown): number {
    this.state.items.set(name, item)
    return this.state.items.size
  }
  all(): readonly unknown[] {
    return [...this.state.items.values(), this.state.since]
  }
  break(): never {
    throw new RangeError('broken')
  }
}

async function start(dataDir: string): Promise<MeshNode> {
  const node = await createNode({ dataDir, actors: { Shelf } })
  onTestFinished(() => node[CLOSE]())
  return node
}

test('a peer runs, restarts and reports errors in a test runner with its own realm', async () => {
  const thrown = await import('node:fs/promises').then(({ stat }) => stat('/nowhere')).catch((error) => error)
  expect([types.isNativeError(thrown), thrown instanceof Error]).toEqual([true, false]) // otherwise this test would show nothing
  const dataDir = mkdtempSync(join(tmpdir(), 'realm-'))
  onTestFinished(() => rmSync(dataDir, { recursive: true, force: true }))
  const node = await start(dataDir)
  const shelf = node.actor(Shelf, 'a')
  const cloned = structuredClone([
    new Map([[1, new Date(2)]]),
    new Set([3]),
    new Uint8Array([4]),
    { list: [5] },
  ])
  expect(cloned.map((item) => item instanceof Object)).not.toContain(true)
  const items = [Buffer.from('bytes'), new Map([[1, new Set(['x'])]]), { list: [new Date(5)] }, ...cloned]
  for (const [index, item] of items.entries()) expect(await shelf.put(`${index}`, item)).toBe(index + 1)
  await expect(shelf.break()).rejects.toMatchObject({ name: 'RangeError', message: 'broken' })
  const attached = await start(dataDir)
  expect(await attached.actor(Shelf, 'b').put('cloned', cloned)).toBe(1)
  await attached[CLOSE]()
  await node[CLOSE]()
  const all = await (await start(dataDir)).actor(Shelf, 'a').all()
  expect(inspect(all, { depth: 9 })).toBe(inspect([...items, new Date(0)], { depth: 9 }))
})
