// The registry of a mesh with much data, without the data. Three hosts fill journals, and each journal has records of all
// its host's shards. Each deployment ends the journals early, and moves every shard twice, some once more.

import { bootId, logKey, peerId, shardKey, storeId } from '../ids.ts'
import { journalBytesFor } from '../logs/journal-size.ts'
import { hash53 } from '../placement/hash.ts'
import { emptyRegistry, type RegistryTable } from '../registry/state.ts'
import type { Segment } from '../registry/types.ts'
import { defaultMeshSettings } from '../settings.ts'

const BLOCK_BYTES = 64 * 1024
const options = { class: { replicas: 3 }, labels: {} }
const id = (n: number, length: number): string => n.toString(16).padStart(length, '0')
const replicas = [0, 1, 2].map((n) => ({ peer: peerId(id(n, 52)), store: storeId(id(n, 32)) }))
const copies = { wanted: replicas, whole: replicas.map(({ store }) => store) }

export function madeUpRegistry(size: { bytes: number; types: number; deployments: number }): RegistryTable {
  const table = emptyRegistry(logKey(id(0, 64)))
  const { journals, shards } = table
  for (let n = 0; n < size.types; n++) shards.types.set(`Type${n}`, { layout: 'hashed', options })
  const rows = [...shards.types.keys()].flatMap((type) =>
    Array.from({ length: shards.perType }, (_, n) => ({
      key: shardKey(type, n),
      epoch: 0,
      host: 0,
      segments: [] as Segment[],
    })),
  )
  const bootOf = (host: number, deployment: number) => bootId(replicas[host]!.peer, id(deployment, 32))

  for (let deployment = 1; deployment <= size.deployments; deployment++) {
    for (const row of rows) {
      const chance = hash53(`${row.key} ${deployment}`)
      row.host = chance % replicas.length
      row.epoch += chance % 4 === 0 ? 3 : 2
    }
    for (const [host, own] of Map.groupBy(rows, (row) => row.host)) {
      const boot = bootOf(host, deployment)
      const status = deployment === size.deployments ? 'live' : 'dead'
      table.boots.set(boot, { boot, store: replicas[host]!.store, status })
      for (let left = Math.ceil(size.bytes / size.deployments / replicas.length); left > 0;) {
        const bytes = Math.min(left, Math.ceil(journalBytesFor(journals.coldBytes, defaultMeshSettings)))
        const [ordinal, length] = [table.nextOrdinal++, Math.ceil(bytes / BLOCK_BYTES)]
        const key = logKey(id(ordinal, 64))
        journals.set(key, {
          key,
          boot,
          class: options.class,
          replicas,
          ordinal,
          status: { kind: 'closed', length },
          coldSegment: { bytes, ...copies },
        })
        for (const [epoch, alike] of Map.groupBy(own, (row) => row.epoch)) {
          const segment: Segment = {
            journal: key,
            length,
            epoch,
            ordinal,
            dueFrom: Number.MAX_SAFE_INTEGER,
            survey: 'plain',
          }
          for (const row of alike) row.segments.push(segment)
        }
        left -= bytes
      }
    }
  }
  for (const { key, epoch, host, segments } of rows)
    shards.set(key, {
      key,
      options,
      epoch,
      owner: bootOf(host, size.deployments),
      segments: segments.reverse(),
      restarts: 0,
      status: { kind: 'running' },
    })
  return table
}
