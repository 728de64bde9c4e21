// Continues without a lost majority, because a person decided so: of the registry (rescue), or of the journals of one
// lost boot (recover). Without `acceptLoss`, both only say what they would do. They report every shard.

import { generationOf, withinGeneration } from '../../mesh/generation.ts'
import { mayLead } from '../../mesh/head/election.ts'
import { type BootId, machineOf, parseBootId, peerOfBoot } from '../../mesh/ids.ts'
import { isCalled, knownNames, withNames } from '../../mesh/peer-names.ts'
import { journalsOf, needsRecovery } from '../../mesh/registry/recover.ts'
import type { RegistryState } from '../../mesh/registry/types.ts'
import type { ActorsRescue, RegistryRescue } from '../api/admin.ts'
import { MeshError } from '../api/errors.ts'
import type { MeshDriver } from '../driver/driver.ts'
import { Fenced } from '../driver/mesh-handle.ts'
import { missingRegistryReplicas } from '../driver/presence.ts'
import { checkHost } from '../driver/rights.ts'
import { until } from '../ports/real-world.ts'
import { peerRef } from './observe/node-status.ts'

/**
 * Without a majority, a recovery first gives every replica time to answer. After this long, the result is left to
 * `reports`.
 */
const RECOVERED_WITHIN_MS = 30_000

export async function rescueMesh(driver: MeshDriver, acceptLoss: boolean): Promise<RegistryRescue> {
  checkHost(driver, 'a rescue')
  if (driver.members().some(({ peer, description }) => peer === driver.self && !mayLead(peer, description)))
    throw new MeshError(
      'BAD_INPUT',
      'a rescue makes its peer the head, and this one neither hosts nor keeps. Run it on another peer',
    )
  const before = driver.pointer?.rescues.length ?? 0
  const result = await driver.rescue(acceptLoss)
  if (!result.ok) {
    const text = withNames(result.detail, knownNames(driver))
    throw result.why === 'not-needed'
      ? new MeshError('NOT_NEEDED', text)
      : new MeshError('MESH_UNAVAILABLE', text)
  }
  const { account, done } = result
  const ref = (peer: typeof account.holder) => peerRef(driver, peer)
  const outcome = {
    done,
    generation: generationOf(account.term),
    term: withinGeneration(account.term),
    records: account.records,
    holder: ref(account.holder),
    replicas: account.replicas.map(ref),
    missing: account.missing.map(ref),
  }
  if (!done) return { ...outcome, reports: [] }
  await untilRegistry(
    driver,
    ({ lostOrdinals, boots }) =>
      lostOrdinals.length > before && ![...boots.values()].some(({ lossAccepted }) => lossAccepted),
  )
  const { reports } = driver.registry!
  const first = reports.findLastIndex(({ kind }) => kind === 'rescue')
  return { ...outcome, reports: reports.slice(Math.max(0, first)) }
}

export async function recoverBoot(
  driver: MeshDriver,
  target: string,
  acceptLoss: boolean,
): Promise<ActorsRescue> {
  checkHost(driver, 'accepting a loss')
  const state = driver.registry
  if (!state)
    throw new MeshError('MESH_UNAVAILABLE', 'this peer has not read the registry yet. Try again in a moment')
  const nameOf = knownNames(driver)
  const boot = findBoot(state, target, nameOf)
  const name = withNames(boot, nameOf)
  const outcome = {
    boot,
    peer: peerRef(driver, peerOfBoot(boot)),
    actors: shardsOf(state, boot),
    waitingFor: withNames(driver.recoveries().get(boot)?.waitingFor ?? '', nameOf),
  }
  const refused = (why: string): MeshError<'NOT_NEEDED'> =>
    new MeshError('NOT_NEEDED', `no loss was accepted for ${name}: ${withNames(why, nameOf)}`)
  if (!acceptLoss) {
    const refusal = driver.lossRefusal(boot) ?? null
    if (refusal !== null) throw refused(refusal)
    if (missingRegistryReplicas(driver).length > 0)
      throw new MeshError(
        'MESH_UNAVAILABLE',
        `nothing of ${name} can be recovered while the registry has no majority. "mesh status" says which peers to start. If their disks are gone for good, begin with "mesh rescue"`,
        { executed: 'no' },
      )
    return { ...outcome, done: false, reports: [] }
  }
  const known = new Set(state.reports.map(({ id }) => id))
  const result = await driver.command({ kind: 'acceptLoss', boot, refusal: null }).catch((error: unknown) => {
    throw error instanceof Fenced ? maybeAccepted(name) : error
  })
  if (!result.ok) throw refused(result.detail)
  await untilRegistry(driver, ({ boots }) => boots.get(boot)?.lossAccepted !== true)
  const reports = driver.registry!.reports.filter((report) => report.boot === boot && !known.has(report.id))
  return { ...outcome, done: true, reports }
}

/** The command is not repeated under another boot, because by then there may be more to lose [command-applies-once]. */
const maybeAccepted = (name: string): MeshError<'MESH_UNAVAILABLE'> =>
  new MeshError(
    'MESH_UNAVAILABLE',
    `this peer was cut off before it got an answer, so the loss of ${name} may have been accepted or not. If "mesh reports" does not have it, run the command again`,
    { executed: 'unknown' },
  )

/** A boot, or the one boot of a machine or a process (by name, ID or short ID) that still has something to recover. */
function findBoot(state: RegistryState, target: string, nameOf: (peer: string) => string): BootId {
  const exact = state.boots.get(parseBootId(target))
  if (exact) return exact.boot
  const isMeant = (boot: BootId): boolean => {
    const ids = [peerOfBoot(boot), machineOf(peerOfBoot(boot))]
    const peers = [...state.peers.values(), ...state.access.expelled].filter(({ peer }) => ids.includes(peer))
    return peers.some((peer) => isCalled(peer, target)) || withNames(boot, nameOf) === target
  }
  const boots = [...state.boots.values()]
    .filter(
      (entry) => isMeant(entry.boot) && (needsRecovery(entry) || journalsOf(state, entry.boot).length > 0),
    )
    .map(({ boot }) => boot)
  const [only, ...others] = boots
  if (only && others.length === 0) return only
  throw new MeshError(
    'BAD_INPUT',
    only
      ? `${target} can mean several: name one of ${boots.map((boot) => withNames(boot, nameOf)).join(', ')}`
      : `nothing of ${target} is left to recover. "mesh status" and "mesh reports" name the peers that were lost`,
  )
}

/** Shards of the boot, and shards that wait for something in its journals. */
function shardsOf({ shards, journals }: RegistryState, boot: BootId): readonly string[] {
  return [...shards.values()]
    .filter(
      ({ owner, segments }) =>
        owner === boot || segments.some(({ journal }) => journals.get(journal)?.boot === boot),
    )
    .filter((shard) => shard.vacancy === undefined)
    .map(({ key }) => key)
}

/** Waits until the registry fulfils the condition, or the time is up. Later results are in the reports. */
async function untilRegistry(driver: MeshDriver, done: (state: RegistryState) => boolean): Promise<void> {
  await until(() => driver.registry !== undefined && done(driver.registry), RECOVERED_WITHIN_MS)
}
