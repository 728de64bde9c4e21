// The requests about pools that carry inputs or results. Those are tagged JSON (tagged.ts), so that a program gets each value whole.
// The other requests about pools come from ../operations.ts.

import { anything, count, flag, list, optional } from '../../../checkpoint/shapes.ts'
import type { MeshNode } from '../../api/node.ts'
import { route } from './serve.ts'
import { fromTagged, toTagged } from './tagged.ts'
import { filled, positive } from './wire.ts'

export const poolRoutes = ({ admin }: Pick<MeshNode, 'admin'>) => ({
  'POST /v1/pools/submit': route(
    {
      type: filled,
      name: filled,
      inputs: list(anything),
      workers: positive,
      after: optional(filled),
      hasMore: optional(flag),
    },
    ({ type, name, inputs, ...options }) => admin.pools.submit(type, name, inputs.map(fromTagged), options),
  ),
  'POST /v1/pools/page': route({ name: filled, after: optional(filled) }, async ({ name, ...options }) => {
    const { results, cursor } = await admin.pools.page(name, options)
    return { results: results.map(({ index, value }) => ({ index, value: toTagged(value) })), cursor }
  }),
  'POST /v1/pools/failures': route(
    { name: filled, after: optional(count), limit: optional(positive) },
    async ({ name, ...options }) =>
      (await admin.pools.failures(name, options)).map((failure) => ({
        ...failure,
        input: toTagged(failure.input),
      })),
  ),
})
