import { afterEach, describe, expect, test } from 'vitest'
import type { ActorKey } from '../../../../mesh/ids.ts'
import type { ShardTable } from '../../../../mesh/registry/shard-table.ts'
import { type KernelMesh, kernelMesh } from '../../../../testnet/in-process/test-support/kernel-mesh.ts'
import type { ActorClass } from '../../../api/actor.ts'
import { Actor } from '../../../api/actor.ts'
import type { ActorOptions } from '../../../api/actor-options.ts'
import { describeType } from '../../type/type-info.ts'

class First extends Actor<{ name: string }> {
  static readonly actorName = 'Person'
  static readonly options: ActorOptions = { methods: { look: { read: true } } }
  override state = { name: 'Ada Lovelace' }
  add(name: string): string {
    this.state.name += ` ${name}`
    return this.state.name
  }
  look(): unknown {
    return this.state
  }
}

let migrations: number[] = []
let during: () => void = () => {}
class Third extends Actor<{ names: string[] }> {
  static readonly actorName = 'Person'
  static readonly version: number = 3
  static readonly options: ActorOptions = { methods: { look: { read: true } }, idleMs: 1000 }
  static migrate(state: { name: string }, fromVersion: number): { names: string[] } {
    migrations.push(fromVersion)
    during()
    const { name } = state
    state.name = 'half done'
    if (name.includes('Unlucky')) throw new RangeError('no such people')
    return { names: name.split(' ') }
  }
  override state = { names: [] as string[] }
  add(name: string): number {
    return this.state.names.push(name)
  }
  look(): unknown {
    return this.state
  }
}

class NoMigrate extends Actor {
  static readonly actorName = 'Person'
  static readonly version = 1
  add(): void {}
}

afterEach(() => {
  migrations = []
  during = () => {}
})
async function peers(names: string, type: ActorClass): Promise<KernelMesh> {
  const mesh = kernelMesh(1)
  for (const name of names) await mesh.add(name, [type])
  return mesh
}
const key = 'Person/x' as ActorKey
const entry = (mesh: KernelMesh) => mesh.registry.shards.of(key)!
const call = (mesh: KernelMesh, from: string, method: string, ...args: unknown[]): Promise<unknown> =>
  mesh.await(mesh.node(from).runtime.call('Person', 'x', method, args))
async function moved(mesh: KernelMesh, to: string): Promise<void> {
  void mesh.move(key, to)
  await mesh.untilTrue(() => mesh.hostOf('Person/x') === to)
}

/** A mesh in which only `d` has the class, so that the actor cannot go back to an older one. */
async function withOneHost(type: ActorClass): Promise<KernelMesh> {
  const mesh = kernelMesh()
  for (const name of 'abc') await mesh.add(name, [])
  await mesh.add('d', [type])
  return mesh
}
async function upgrade(mesh: KernelMesh, type: ActorClass): Promise<void> {
  mesh.crash('d')
  await mesh.add('d', [type])
}

describe('versions of a state', () => {
  test('an older state is migrated once, and every later owner finds the new one', async () => {
    const mesh = await peers('abc', First)
    await call(mesh, 'a', 'add', 'King')
    await mesh.add('d', [Third])
    await mesh.add('e', [Third])
    await moved(mesh, 'd')
    expect(await call(mesh, 'e', 'look')).toEqual({ names: ['Ada', 'Lovelace', 'King'] })
    expect(await call(mesh, 'd', 'add', 'Byron')).toBe(4)
    expect(migrations).toEqual([0])
    // The actor is passivated and loaded in its new version.
    await mesh.untilTrue(() => mesh.node('d').runtime.host.passive === 1)
    expect(await call(mesh, 'e', 'add', 'Countess')).toBe(5)
    await moved(mesh, 'e')
    expect(await call(mesh, 'e', 'look')).toEqual({ names: ['Ada', 'Lovelace', 'King', 'Byron', 'Countess'] })
    expect(migrations).toEqual([0])
  })

  test('a rolling upgrade: every peer restarts with the newer class, and the state is migrated once', async () => {
    const mesh = await peers('abc', First)
    await call(mesh, 'a', 'add', 'King')
    for (const name of ['a', 'b', 'c']) {
      mesh.crash(name)
      await mesh.add(name, [Third])
    }
    expect(await call(mesh, 'a', 'look')).toEqual({ names: ['Ada', 'Lovelace', 'King'] })
    mesh.crash(mesh.hostOf('Person/x'))
    const [other] = [...mesh.nodes.keys()]
    expect(await call(mesh, other!, 'look')).toEqual({ names: ['Ada', 'Lovelace', 'King'] })
    expect(migrations).toEqual([0])
  })

  test('a state that is too new for this class waits, says why, and never counts as a failed start, even in a registry without versions', async () => {
    class Careful extends First {
      static override readonly options: ActorOptions = { ...First.options, maxRestarts: 1 }
    }
    const mesh = await withOneHost(Careful)
    await call(mesh, 'a', 'add', 'King')
    await mesh.add('e', [Third])
    await moved(mesh, 'e')
    await call(mesh, 'a', 'add', 'Byron')
    const { version, ...before } = entry(mesh)
    expect(version).toBe(3)
    for (const { peer } of mesh.nodes.values()) (peer.registry!.shards as ShardTable).set(before.key, before)
    mesh.crash('e')
    await mesh.untilTrue(() => entry(mesh).epoch > before.epoch)
    const why = /version 3 of Person, but this peer has version 0. Start this peer with the newer class/
    await expect(call(mesh, 'a', 'look')).rejects.toMatchObject({
      code: 'ACTOR_UNAVAILABLE',
      why: expect.stringMatching(why),
    })
    expect(entry(mesh).notices).toMatchObject([{ status: 'unfit', text: expect.stringMatching(why) }])
    expect(entry(mesh)).toMatchObject({ status: { kind: 'running' }, version: 3 })
    mesh.crash('a') // the next head writes its table into a new log. The old log still has the version
    await mesh.restart('a')
    await mesh.add('e', [Third])
    await moved(mesh, 'e')
    expect(await call(mesh, 'a', 'look')).toEqual({ names: ['Ada', 'Lovelace', 'King', 'Byron'] })
    expect(migrations).toEqual([0])
  })

  test('a migration that throws, or is missing, changes nothing: the actor waits for a class that has it', async () => {
    const mesh = await withOneHost(First)
    await call(mesh, 'a', 'add', 'Unlucky')
    await upgrade(mesh, Third)
    await expect(call(mesh, 'a', 'look')).rejects.toMatchObject({
      why: expect.stringContaining(
        'Person.migrate failed for a state of version 0: RangeError: no such people',
      ),
    })
    await upgrade(mesh, NoMigrate)
    await expect(call(mesh, 'a', 'add')).rejects.toMatchObject({
      why: expect.stringContaining('version 1 and no static migrate(state, fromVersion). Add one'),
    })
    await upgrade(mesh, First)
    expect(await call(mesh, 'a', 'look')).toEqual({ name: 'Ada Lovelace Unlucky' })
  })

  test('[start-is-a-change]: a migrated state is durable before anybody sees it', async () => {
    const mesh = await peers('abc', First)
    await call(mesh, 'a', 'add', 'King')
    await mesh.add('d', [Third])
    during = () => mesh.abandon('d')
    await moved(mesh, 'd')
    let heard = false
    const asked = mesh.node('d').runtime.call('Person', 'x', 'look', [])
    asked.then(
      () => {
        heard = true
      },
      () => {},
    )
    await mesh.untilTrue(() => migrations.length > 0)
    await mesh.untilTrue(() => entry(mesh).epoch > 2)
    expect(heard).toBe(false)
    // Its owner was lost before the record was written, so the next one finds the old state.
    expect(await call(mesh, 'a', 'look')).toEqual({ name: 'Ada Lovelace King' })
    expect(heard).toBe(false)
  })

  test('a version must be a whole number, and migrate needs one', () => {
    class Odd extends Actor {
      static readonly version = 1.5
    }
    class Without extends Actor {
      static migrate(state: object): object {
        return state
      }
    }
    expect(() => describeType(Odd)).toThrow('Odd.version is 1.5, but must be a whole number of at least 0')
    expect(() => describeType(Without)).toThrow('Without has migrate and no version: set static version')
  })

  test('a migrate that returns a promise, or nothing, is refused with an explanation', async () => {
    class Late extends Actor {
      static readonly actorName = 'Person'
      static readonly version = 1
      static async migrate(state: object): Promise<object> {
        return state
      }
      look(): void {}
    }
    class Nothing extends Actor {
      static readonly actorName = 'Person'
      static readonly version = 1
      static migrate(): object {
        return undefined as unknown as object
      }
      look(): void {}
    }
    for (const [type, what] of [
      [Late, 'it returned a promise, but must return the state, an object, at once'],
      [Nothing, 'it returned undefined'],
    ] as const) {
      const mesh = await withOneHost(First)
      await call(mesh, 'a', 'add', 'King')
      await upgrade(mesh, type)
      await expect(call(mesh, 'a', 'look')).rejects.toMatchObject({ why: expect.stringContaining(what) })
    }
  })
})
