// Moves of an actor that is serving callers.

import { expect, test } from 'vitest'
import { type KernelMesh, kernelMesh } from '../../../testnet/in-process/test-support/kernel-mesh.ts'
import { Actor } from '../../api/actor.ts'
import type { ActorOptions } from '../../api/actor-options.ts'

class Import extends Actor<{ rows: number[] }> {
  static readonly options: ActorOptions = { methods: { progress: { read: true }, look: { read: true } } }
  override state = { rows: [] as number[] }
  async run(row: number, ms: number): Promise<number> {
    await pause(ms)
    return this.state.rows.push(row)
  }
  progress(): readonly number[] {
    return this.state.rows
  }
  async look(ms: number): Promise<number> {
    looks++
    await pause(ms)
    return this.state.rows.length
  }
}

class Dedicated extends Import {
  static readonly actorName = 'Import'
  static override readonly options: ActorOptions = { ...Import.options, resources: {} }
}

/** A hashed shard is drained before its actors stop. The actor of a dedicated shard stops at once, and drains itself. */
const KINDS = [
  ['in a hashed shard', Import],
  ['in a dedicated shard', Dedicated],
] as const

const KEY = 'Import/x'
let mesh: KernelMesh
let looks = 0
const pause = (ms: number): Promise<void> => new Promise((resolve) => void mesh.clock.set(ms, resolve))
const actor = (timeoutMs = 120_000) => mesh.node('app').runtime.ref(Import, 'x').with({ timeoutMs })

async function start(type: typeof Import): Promise<void> {
  looks = 0
  mesh = kernelMesh()
  await mesh.add('app', [])
  for (const name of 'abc') await mesh.add(name, [type])
  await mesh.await(actor().run(0, 0))
}

/** Resolves when the actor has another owner, with the time that this took. */
async function move(): Promise<number> {
  const since = mesh.clock.now
  const host = mesh.hostOf(KEY)
  void mesh.move(KEY)
  await mesh.untilTrue(() => ![host, ''].includes(mesh.hostOf(KEY)))
  return mesh.clock.now - since
}

test.each(KINDS)(
  '[drain-before-leaving]: before a move, reads are answered while a long call ends; writes wait and run at the next owner, %s',
  async (_, type) => {
    await start(type)
    const running = actor().run(1, 30_000)
    await mesh.clock.run(100)
    const host = mesh.hostOf(KEY)
    await mesh.await(mesh.move(KEY))
    await mesh.clock.run(1000)
    const waiting = actor().run(2, 0)
    for (let time = 0; time < 5; time++) {
      expect(await mesh.await(actor(500).progress())).toEqual([0])
      await mesh.clock.run(5000)
    }
    expect(await mesh.await(running)).toBe(2)
    expect(await mesh.await(waiting)).toBe(3)
    expect(mesh.hostOf(KEY)).not.toBe(host)
    expect(await mesh.await(actor().progress())).toEqual([0, 1, 2])
  },
)

test.each(KINDS)(
  '[drain-before-leaving]: a long read does not delay a move: it begins again at the next owner, %s',
  async (_, type) => {
    await start(type)
    const look = actor().look(5500)
    await mesh.clock.run(100)
    expect(await move()).toBeLessThan(2000)
    expect(await mesh.await(actor().run(1, 0))).toBe(2)
    await mesh.await(look)
    expect(looks).toBe(2)
  },
)
