// Loses a host. Fills it with actors, calls them for a while, kills or freezes the host, and then calls each actor at
// once.

import { processorUs } from '../harness/processor.ts'
import type { Measured } from '../harness/statistics.ts'
import type { Mesh } from './mesh.ts'

/** A host that returns gets its share of the shards at once, so that nothing moves during the next round. */
export const RETURN_AT_ONCE = { rebalanceMoves: 128 }

const BYTES = 64
const IN_FLIGHT = 64

export interface Loss {
  /** Different in each round. Part of the actors' names, and decides which host is lost. */
  readonly turn: number
  readonly actors: number
  readonly signal: 'SIGKILL' | 'SIGSTOP'
  /** Loses the host that is the head. Default: another one. */
  readonly head?: boolean
  /** Time for which the actors are called first, so that the lost peer has run for a while. */
  readonly busyMs: number
}

/** Creates `count` cells, each with a state and three replicas, on host `victim`. Resolves with their names. */
export async function populate(
  mesh: Mesh,
  prefix: string,
  count: number,
  victim: number,
): Promise<readonly string[]> {
  await mesh.client.run('balanced', mesh.hosts.length)
  const names = await mesh.client.run('cellsOn', { host: `host-${victim}`, prefix, count })
  await mesh.client.run('create', { type: 'Cell', names, inFlight: 256 })
  await mesh.client.run('once', { type: 'Cell', method: 'set', names, inFlight: 256, bytes: BYTES })
  await mesh.client.run('kept', { type: 'Cell', replicas: 3 })
  return names
}

/** Index of a host that is the head, or that is not. */
export async function victimOf(mesh: Mesh, turn: number, wantsHead: boolean): Promise<number> {
  const head = await mesh.client.run('head')
  const fits = mesh.hosts.map((_, n) => n).filter((n) => (`host-${n}` === head) === wantsHead)
  const victim = fits[turn % fits.length]
  if (victim === undefined) throw new Error(`the head is ${head}, which is none of the hosts`)
  return victim
}

/** Returns the times from the loss until each actor has acknowledged its next call. Starts the host again afterwards. */
export async function loseHost(
  mesh: Mesh,
  { turn, actors, signal, head = false, busyMs }: Loss,
): Promise<Measured> {
  const victim = await victimOf(mesh, turn, head)
  const names = await populate(mesh, `lost-${turn}`, actors, victim)
  const target = { type: 'Cell', method: 'set', names, bytes: BYTES }
  await mesh.client.run('calls', { ...target, inFlight: IN_FLIGHT, forMs: busyMs })
  const survivors = mesh.all.filter((peer) => peer !== mesh.hosts[victim])
  const [usedBefore, since] = [processorUs(survivors), Date.now()]
  mesh.hosts[victim]!.signal(signal)
  const result = await mesh.client.run('served', { ...target, since })
  const used = processorUs(survivors) - usedBefore
  await mesh.hosts[victim]!.kill()
  await mesh.restart(victim)
  await mesh.client.run('remove', { type: 'Cell', names })
  return { ...result, processorUs: used / actors }
}
