// Tests of the checker itself.

import { expect, test } from 'vitest'
import { nameOf } from '../testnet/in-process/mesh.ts'
import { meshOf } from './actor-stage.ts'
import { Invariants } from './invariants.ts'
import { Machines } from './machines.ts'

const [A, B, C] = [nameOf(0), nameOf(1), nameOf(2)]

async function counted(peers: number) {
  const at = await meshOf(peers)
  const machines = new Machines(at.mesh, new Invariants(at.mesh), 3)
  await at.place('a', A, 'token 12')
  await at.mesh.clock.run(1000)
  return { at, mesh: at.mesh, machines }
}

test('[answered-on-two-disks] a change must be on two disks, and a longer text does not stand for it', async () => {
  const { mesh, machines } = await counted(3)
  mesh.wipe(C)
  machines.answered('token 12')
  expect(machines.broken).toEqual([])
  machines.answered('token 1')
  mesh.wipe(B)
  machines.answered('token 12')
  expect(machines.broken).toEqual([expect.stringContaining('[]'), expect.stringContaining(`[${A}]`)])
})

test('[answered-on-two-disks] a disk counts with what it had synced before its files were cut, and with nothing else', async () => {
  const { mesh, machines } = await counted(3)
  machines.cuts(B)
  for (const id of [B, C]) mesh.wipe(id)
  for (const token of ['token 12', 'token 13']) machines.answered(token)
  expect(machines.broken).toEqual([expect.stringContaining('token 13')])
})

test('[serves-without-minority] a machine that has lost its disk is the one to spare, until the mesh is whole again', async () => {
  const { mesh, machines } = await counted(3)
  const spare = () => [A, B, C].filter((id) => machines.canSpare([id]))
  expect([spare(), machines.canSpare([A, B])]).toEqual([[A, B, C], false])
  machines.loses(C)
  mesh.wipe(C)
  await mesh.clock.run(10_000)
  await mesh.start(C)
  expect(spare()).toEqual([C])
  await mesh.clock.run(10_000)
  expect(spare()).toEqual([A, B, C])
})

test('a mesh of two is never whole', async () => {
  const { machines } = await counted(2)
  expect(machines.canSpare([])).toBe(false)
})

test('[answered-on-two-disks] a machine counts once, with what it had at each of its losses', async () => {
  const { at, mesh, machines } = await counted(3)
  mesh.wipe(C) // so the mesh is not whole again in between
  machines.loses(B)
  await at.call(A, 'a', 'add', 'later')
  machines.loses(B)
  mesh.wipe(B)
  machines.answered('later')
  expect(machines.broken).toEqual([])
  mesh.wipe(A)
  machines.answered('token 12')
  expect(machines.broken).toEqual([expect.stringContaining(`[${B}]`)])
})
