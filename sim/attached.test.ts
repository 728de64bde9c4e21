// Machines with several processes (docs/adr/0078).

import { expect, test } from 'vitest'
import { attachedPeer, machineOf, type PeerId } from '../mesh/ids.ts'
import { Actor } from '../node/api/actor.ts'
import { runtimeMesh } from '../testnet/in-process/test-support/runtime-mesh.ts'

class Counter extends Actor {
  override state = { count: 0 }
  /** Starts again with each object. */
  #calls = 0
  add(): readonly [count: number, calls: number] {
    return [++this.state.count, ++this.#calls]
  }
}

const NAMES = Array.from({ length: 40 }, (_, n) => `${n}`)

async function machines(names: string, processes: number) {
  const mesh = runtimeMesh()
  for (const machine of names) await mesh.add(machine, [Counter])
  for (const machine of names)
    for (let n = 1; n < processes; n++) await mesh.add(attachedPeer(machine as PeerId, `${n}`), [Counter])
  const addAll = (at: string) =>
    mesh.await(Promise.all(NAMES.map((name) => mesh.node(at).runtime.ref(Counter, name).add())))
  const hosts = () => NAMES.map((name) => mesh.hostOf(`Counter/${name}`) as string as PeerId)
  return { mesh, addAll, hosts }
}

test.each(['a', 'abc'])(
  'on the machines %s, a lost process moves only its actors, and within its machine',
  async (names) => {
    const { mesh, addAll, hosts } = await machines(names, 3)
    await addAll('a.1')
    const before = hosts()
    expect(new Set(before).size).toBe(3 * names.length)
    mesh.crash('a.2')
    expect(await addAll('a.1')).toEqual(before.map((host) => [2, host === 'a.2' ? 1 : 2]))
    expect(hosts().map(machineOf)).toEqual(before.map(machineOf))
  },
)

test.each(['a', 'abc'])(
  'on the machines %s, actors stay in memory while the holder changes [processes-outlive-holder]',
  async (names) => {
    const { mesh, addAll, hosts } = await machines(names, 3)
    await addAll('a.1')
    const before = hosts()
    mesh.crash('a')
    await mesh.clock.run(3000)
    await mesh.add('a', [Counter])
    expect(await addAll('a.1')).toEqual(before.map((host) => [2, host === 'a' ? 1 : 2]))
  },
)
