// All that can grow in a real mesh. Sizes are sums over the hosts, but those of the registry are of the largest copy.

import type { MeshSystem } from '../day/mesh.ts'
import { childrenOf, descriptorsOf, isRunning } from '../harness/processor.ts'
import type { Row } from './level.ts'

const MIB = 2 ** 20

export class RealSizes {
  readonly #mesh: MeshSystem
  /** The hosts' children stay here until they end, so that those count which outlive their host. */
  readonly #children = new Set<number>()

  constructor(mesh: MeshSystem) {
    this.#mesh = mesh
  }

  /** Call it before a host ends. */
  noteChildren(): void {
    for (const pid of this.#mesh.processes().flatMap(childrenOf)) this.#children.add(pid)
    for (const pid of this.#children) if (!isRunning({ pid })) this.#children.delete(pid)
  }

  async sample(): Promise<Row> {
    const hosts = this.#mesh.processes()
    const seen = await Promise.all(hosts.map((host) => host.run('sample')))
    const sum = (sizeOf: (sample: (typeof seen)[number]) => number): number =>
      seen.reduce((all, each) => all + sizeOf(each), 0)
    this.noteChildren()
    return {
      memoryMiB: sum(({ rss }) => rss) / MIB,
      callerMiB: process.memoryUsage.rss() / MIB,
      descriptors: descriptorsOf([...hosts, process]),
      processes: hosts.length + this.#children.size,
      diskMiB: sum(({ used }) => used.journals + used.registry + used.other) / MIB,
      retainedMiB: sum(({ used }) => used.retained) / MIB,
      archiveMiB: Math.max(...seen.map(({ archiveBytes }) => archiveBytes)) / MIB,
      registryKiB: Math.max(...seen.map(({ used }) => used.registry)) / 1024,
      journals: Math.max(...seen.map(({ journals }) => journals)),
    }
  }
}
