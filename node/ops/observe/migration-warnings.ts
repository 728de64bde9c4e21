// Warns where a release and the stored states do not fit. If many states fail, the release is to blame, and a roll-out has to
// stop. If a few do, they wait for a repair. Either way a type gets one sentence, however many actors it has.

import { versionAt } from '../../../mesh/capabilities.ts'
import type { ActorKey } from '../../../mesh/ids.ts'
import {
  liveHostsOf,
  type MigrationStatus,
  migrationOf,
  unfitActors,
} from '../../../mesh/registry/migrations.ts'
import type { RegistryState } from '../../../mesh/registry/types.ts'
import { commandLine } from '../../api/command-line.ts'
import type { Queries } from '../../modules/queries/queries.ts'
import { count } from './explain.ts'
import type { Warning } from './lasting-warnings.ts'

/** Every peer has these. */
export function migrationWarnings(registry: RegistryState | undefined): readonly Warning[] {
  if (registry === undefined) return []
  return [...registry.shards.types].flatMap(([type, { migration, downgradeTo }]) => {
    // This runs each second, and a status reads all shards.
    const isCalm = downgradeTo === undefined && !migration?.failed && unfitActors(registry, type).length === 0
    const status = isCalm ? undefined : migrationOf(registry, type)
    return status ? [...unfitStates(status), ...missingOlderClass(registry, status)] : []
  })
}

function unfitStates({ type, version, failed, failsBroadly, unfit }: MigrationStatus): readonly Warning[] {
  if (failed === 0) return []
  const first = unfit[0] ? ` ${unfit[0].actor}: ${unfit[0].why}` : ''
  const what = `${count(failed, 'state')} of ${type} cannot be brought to version ${version}`
  const text = `${what}${failsBroadly ? ', so the release seems broken' : ''}. "${commandLine('mesh actors migrate', [type])}" has the list.${first}`
  const actors = unfit.slice(0, 1).map(({ actor }) => actor as ActorKey)
  return [{ ...failing(failsBroadly, `states ${type}`, text, `states of ${type}`), actors }]
}

function missingOlderClass(
  registry: RegistryState,
  { type, version, isDowngrade, phase }: MigrationStatus,
): readonly Warning[] {
  if (!isDowngrade || phase === 'running') return []
  const versions = liveHostsOf(registry, type).map((host) => versionAt(host, type))
  if (versions.length === 0 || Math.min(...versions) <= version) return []
  return [
    {
      key: `downgrade ${type}`,
      code: 'ACTORS_WAIT' as const,
      text: `all calls of ${type} wait, because its states were taken back to version ${version}. Start a host with that release, or undo it with "${commandLine('mesh actors migrate', [type], { '--to': Math.max(...versions) })}"`,
      over: `calls of ${type} are no longer waiting for an older release`,
    },
  ]
}

/** Only a host knows how its own classes and index replicas fare. */
export function classWarnings({ trials, replicas }: Queries, peerName: string): readonly Warning[] {
  const ofTrials = trials.failures().map(({ type, why }) => ({
    key: `trial ${type}`,
    code: 'RELEASE_FAILS' as const,
    text: `do not roll out the release of ${peerName}: ${why}`,
    over: `the class ${type} of ${peerName} can use the stored states now`,
  }))
  const failed = replicas.statuses.filter(({ failed }) => failed > 0)
  const ofIndexes = Array.from(
    Map.groupBy(failed, ({ type }) => type),
    ([type, its]) => {
      const isBroad = its.some(({ failsBroadly }) => failsBroadly)
      const what = its.map(
        ({ title, failed }) => `${title} cannot make the rows of ${count(failed, 'actor')}`,
      )
      const text = `${what.join(', and ')}${isBroad ? ', so the release seems broken' : ''}. "${commandLine('mesh actors migrate', [type])}" has the list. Change the class, or else change or delete those actors`
      return failing(isBroad, `rows ${type}`, text, `index rows of ${type}`)
    },
  )
  return [...ofTrials, ...ofIndexes]
}

const failing = (isBroad: boolean, key: string, text: string, things: string): Warning =>
  isBroad
    ? {
        key: `many ${key}`,
        code: 'RELEASE_FAILS',
        text,
        over: `the ${things} no longer fail in large numbers`,
      }
    : {
        key,
        code: 'UNFIT_STATES',
        text,
        over: `the ${things} no longer fail, or so many fail now that the release is to blame`,
      }
