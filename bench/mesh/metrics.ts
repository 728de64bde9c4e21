// The cost of metrics: the same processes make the same calls while they keep metrics, and while they do not.

import type { Bench } from '../harness/case.ts'
import type { Subject } from '../harness/compare.ts'
import type { Mesh } from './mesh.ts'

/** With `--metrics`, the mesh's subjects are compared with themselves, and their floors are left out. */
export function orWithMetrics(bench: Bench, mesh: Mesh, subjects: readonly Subject[]): readonly Subject[] {
  if (!bench.metrics) return subjects
  const switched = ({ name, measure }: Subject, isOn: boolean): Subject => ({
    name: isOn ? `${name} with metrics` : name,
    async measure() {
      await Promise.all(mesh.all.map((peer) => peer.run('keepMetrics', isOn)))
      return measure()
    },
    besides: isOn ? [name] : [],
    watched: mesh.all,
  })
  return subjects
    .filter(({ watched }) => watched?.includes(mesh.client))
    .flatMap((subject) => [switched(subject, false), switched(subject, true)])
}
