// The registry of a mesh with much data, by made-up entries. Each term encodes it once, and every peer decodes it.

import { BlockReader, snapshotBlocks } from '../../mesh/registry/blocks.ts'
import { madeUpRegistry } from '../../mesh/test-support/made-up-registry.ts'
import { registryCodec } from '../../node/net/transport/codec.ts'
import type { Case, MetricRow } from '../harness/case.ts'
import { spread } from '../harness/statistics.ts'

const SIZES = [
  [10, 10],
  [50, 10],
  [1000, 10],
  [1000, 365],
] as const

export const registry: Case = {
  name: 'registry',
  about: 'the size of the registry for up to 1 TB in ten types, by made-up entries',
  run: async ({ rounds }) =>
    SIZES.flatMap(([gigabytes, deployments]) => {
      const table = madeUpRegistry({ bytes: gigabytes * 1e9, types: 10, deployments })
      const blocks = snapshotBlocks(table, registryCodec)
      const group = `${gigabytes} GB, written over ${deployments} deployments`
      const row = (name: string, unit: string, values: number[]): MetricRow => ({
        kind: 'metric',
        group,
        name,
        unit,
        value: spread(values),
      })
      const timed = (name: string, work: () => unknown): MetricRow =>
        row(
          name,
          'ms',
          Array.from({ length: rounds }, () => {
            const start = process.cpuUsage()
            work()
            return process.cpuUsage(start).user / 1000
          }),
        )
      const reader = new BlockReader(registryCodec)
      return [
        row('cold segments', '', [table.journals.size]),
        row('snapshot', 'MiB', [blocks.reduce((sum, { length }) => sum + length, 0) / 2 ** 20]),
        timed('processor time to encode', () => snapshotBlocks(table, registryCodec)),
        timed('processor time to decode', () => blocks.map((block) => reader.next(block, table))),
      ]
    }),
}
