// The life of a mesh with much data that sleeps: it is filled, has an ordinary day, loses a machine, erases some actors,
// and runs out of space. In the end, every actor is read back.

import assert from 'node:assert'
import { randomUUID } from 'node:crypto'
import { statfs } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { type MeshSystem, meshSystem } from '../day/mesh.ts'
import { type DayPlan, dayOf, type Phase, runPhases, type Turn } from '../day/phases.ts'
import { baseBackupSeconds } from '../day/postgres.ts'
import { phaseTable } from '../day/report.ts'
import { ready, SERVERS, type System } from '../day/system.ts'
import { type Case, metric, type Row } from '../harness/case.ts'
import { each, paced } from '../harness/drive.ts'
import { processorUs, writtenBytes } from '../harness/processor.ts'
import { tables } from '../harness/table.ts'
import { DOCUMENT_BYTES, DOCUMENT_TYPES } from './host.ts'

export const HOST = new URL('./host.ts', import.meta.url)
export const IN_FLIGHT = 32
const PARTS = 4
const LIGHT_LOAD = 20
const ERASED = 10
const COMPARED = [
  ['steady', 'p99Ms', 'p99', 'ms'],
  ['steady', 'memoryMiB', 'memory', 'MiB'],
  ['deploy', 'p99Ms', 'p99 in a deployment', 'ms'],
  ['deploy', 'seconds', 'its duration', 's'],
  ['kill', 'maxMs', 'the longest call through a kill', 'ms'],
] as const

export const addressOf = (n: number) => [DOCUMENT_TYPES[n % DOCUMENT_TYPES.length]!, `${n}`] as const

export const gigabytes = (plan: DayPlan, bytes: number): Case => ({
  name: 'gigabytes',
  about: 'writes, an ordinary day, a replaced machine and an erasure, with much data that sleeps',
  async run(bench) {
    const postgresSeconds = await baseBackupSeconds(bench, bytes)
    const mesh = await meshSystem(bench, [], HOST)
    const { node } = mesh
    const rows: Row[] = []
    const report = (...more: Row[]): void => {
      rows.push(...more)
      bench.say(tables(more)) // The rest takes minutes.
    }
    const cost = async (work: () => Promise<unknown>) => {
      const before = writtenBytes(mesh.processes())
      const seconds = await secondsOf(work())
      return { seconds, written: (writtenBytes(mesh.processes()) - before) / SERVERS.length }
    }

    const without = await turnsOf(mesh, plan, 'early')
    const digests: unknown[] = []
    const count = Math.round(bytes / DOCUMENT_BYTES / PARTS)
    for (let part = 0; part < PARTS; part++) {
      const write = async (n: number): Promise<void> => {
        digests[part * count + n] = await node.call(...addressOf(part * count + n), 'write', [])
      }
      const { seconds, written } = await cost(() => each(count, IN_FLIGHT, write))
      const name = `part ${part + 1} of ${PARTS}`
      report(
        metric('to each disk, for each new byte', name, 'bytes', written / count / DOCUMENT_BYTES),
        metric('new data', name, 'MB/s', (count * DOCUMENT_BYTES) / 1e6 / seconds),
      )
    }
    const beside = await turnsOf(mesh, plan, 'late')
    report(
      ...COMPARED.map(([phase, figure, name, unit]) => {
        const of = (day: readonly Phase[]): number => day.find((each) => each.name === phase)![figure]
        return metric('the day', name, unit, of(beside), ['without the data', of(without)])
      }),
    )

    const replaced = await replaceMachine(mesh, bytes, postgresSeconds)
    report(...replaced.rows)
    await mesh.replace(1)
    await sleep(replaced.seconds * 500)
    await mesh.servers.kill(1)
    report(
      metric('a new machine', 'the rest, after a kill half way', 's', await secondsOf(mesh.servers.start(1))),
    )

    for (let n = 0; n < digests.length; n += Math.ceil(digests.length / ERASED)) {
      await node.deleteActor(...addressOf(n))
      digests[n] = ''
    }
    const erasure = await cost(() => node.admin.actors.erase())
    report(
      metric(`erasing ${ERASED} actors`, 'duration', 's', erasure.seconds),
      metric(`erasing ${ERASED} actors`, 'to each disk', 'MB', erasure.written / 1e6),
    )

    // A reserve of more than the free space makes the disks full, and leaves this machine usable.
    const { bavail, bsize } = await statfs(bench.directory())
    const grow = () => node.call(DOCUMENT_TYPES[0]!, randomUUID(), 'write', [])
    await mesh.restartAll({ diskReserveBytes: 2 * bavail * bsize })
    await ready(() => assert.rejects(grow(), { code: 'DISK_FULL' }))
    await node.deleteActor(...addressOf(1))
    digests[1] = ''

    await mesh.servers.kill(0) // The other two have only what they have copied.
    const reading = await each(digests.length, IN_FLIGHT, async (n) => {
      if ((await node.call(...addressOf(n), 'digest', [])) !== digests[n])
        throw new Error(`${addressOf(n).join('/')} is wrong`)
    })
    report(metric('reading back, from full disks', `all ${digests.length} actors`, '/s', reading.perSecond))
    await mesh.restartAll({})
    await ready(grow)
    return rows
  },
})

/** From the kill of the old process until the new one has all its copies, beside a light load. */
async function replaceMachine(mesh: MeshSystem, bytes: number, postgresSeconds: number) {
  const senders = mesh.processes().slice(0, 2)
  const before = processorUs(senders)
  const replacing = secondsOf(mesh.replace(2).then(() => mesh.whole()))
  await paced((n) => mesh.update(`light-${n % 100}`, 0, 'text'), LIGHT_LOAD, replacing)
  const seconds = await replacing
  const cost = (name: string, us: number) =>
    metric('processor time for each MB', name, 'ms', (us * 1000) / bytes)
  const rows = [
    metric('a new machine', 'until it has its copies', 's', seconds, ['pg_basebackup', postgresSeconds]),
    cost('the new machine', processorUs(mesh.processes().slice(2))),
    cost('the other two', processorUs(senders) - before),
  ]
  return { seconds, rows }
}

export async function secondsOf(work: Promise<unknown>): Promise<number> {
  const since = performance.now()
  await work
  return (performance.now() - since) / 1000
}

/** The deployment comes first, so that the rest is measured on processes that have not written the data. */
async function turnsOf(mesh: MeshSystem, plan: DayPlan, prefix: string): Promise<readonly Phase[]> {
  const own: System = {
    ...mesh,
    insert: (name, fields) => mesh.insert(prefix + name, fields),
    read: (name) => mesh.read(prefix + name),
    update: (name, field, text) => mesh.update(prefix + name, field, text),
  }
  const alone = new Map([['mesh', dayOf(own, plan)]])
  const phases: Turn[] = []
  for await (const [, turn] of runPhases(alone, ['deploy', 'steady', 'kill'], 1)) phases.push(turn)
  if (phases.some(({ wrong, failures }) => wrong + failures.length > 0))
    throw new Error(`calls have failed, or were wrong\n${phaseTable('mesh', phases)}`)
  return phases
}
