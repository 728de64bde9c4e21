// What a mesh still has of features that 0.4 or 0.5 had, and this release lacks. Each warning stays until an operator has acted.

import {
  GIVE_OLD_KEYS,
  OLD_KEY_FILE,
  whyKeysAreMissing,
} from '../../../checkpoint/old-formats/0.4-encryption.ts'
import { neededOldKeys } from '../../../checkpoint/old-formats/0.4-registry.ts'
import { shardsOfType } from '../../../mesh/registry/migrations.ts'
import type { RegistryState } from '../../../mesh/registry/types.ts'
import { commandLine } from '../../api/command-line.ts'
import { REMOVED_CONSUMERS_TYPE } from '../../kernel/type/reserved.ts'
import type { Warning } from './lasting-warnings.ts'

const CONSUMERS: Warning = {
  key: 'consumers',
  code: 'REMOVED_FEATURE',
  text: `this mesh had consumers, which this release does not run, so their copies fall behind. Make each an actor, as docs/guide/consumers.md shows: it fills its copy anew. Then discard the old cursors with "${commandLine('mesh actors delete --all', [REMOVED_CONSUMERS_TYPE])}"`,
  over: 'the cursors of the old consumers are discarded',
  afterMs: 0,
}

export function oldDataWarnings(registry: RegistryState | undefined): readonly Warning[] {
  if (registry === undefined) return []
  const { shards } = registry
  const hasConsumers =
    shards.types.has(REMOVED_CONSUMERS_TYPE) && shardsOfType(registry, REMOVED_CONSUMERS_TYPE).length > 0
  return [...(hasConsumers ? [CONSUMERS] : []), ...encryptedRecords(registry)]
}

function encryptedRecords(registry: RegistryState): readonly Warning[] {
  const ids = neededOldKeys(registry)
  if (ids.length === 0) return []
  const why = whyKeysAreMissing(ids)
  const advice =
    why === undefined
      ? `New records are not encrypted, so keep the data directories on encrypted volumes. Run "mesh actors erase --all" to rewrite the old records, and keep ${OLD_KEY_FILE} until then`
      : `This peer cannot run their actors, because ${why}. ${GIVE_OLD_KEYS}`
  return [
    {
      key: 'old keys',
      code: 'REMOVED_FEATURE',
      text: `this mesh has records that actor-mesh 0.4 has encrypted. ${advice}`,
      over: `no actor needs the keys of 0.4 any more. Only earlier backups and restore points need ${OLD_KEY_FILE}`,
      afterMs: 0,
    },
  ]
}
