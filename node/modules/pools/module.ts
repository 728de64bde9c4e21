// Adds pools to a kernel, and implements `node.admin.pools`. See README.md.

import { hasMethod, versionAt } from '../../../mesh/capabilities.ts'
import { actorKey, nameOfActor } from '../../../mesh/ids.ts'
import type { PeerEntry } from '../../../mesh/registry/types.ts'
import type { ActorClass } from '../../api/actor.ts'
import { MeshError } from '../../api/errors.ts'
import { checkOptions, FLAG } from '../../api/option-names.ts'
import type { PoolProgress, PoolSubmitOptions, PoolSubmitted } from '../../api/pools.ts'
import type { CompanionType } from '../../kernel/activation/run/actor-module.ts'
import type { Kernel } from '../../kernel/kernel.ts'
import type { Module } from '../../kernel/module.ts'
import { POOL_JOBS_TYPE } from '../../kernel/type/reserved.ts'
import { JobCompanion } from './dispatcher.ts'
import { JobActor } from './job.ts'
import { checkWorkers, cursorOf, encodeAll, isGone, JobClient, partsOf, shown } from './job-client.ts'
import { FIRST_INPUT } from './job-state.ts'

/** How many jobs a list asks at a time. */
const LIST_PAGE = 100

export class Pools implements Module {
  readonly actors: readonly ActorClass[] = [JobActor]
  readonly companion: CompanionType
  readonly #kernel: Kernel

  constructor(kernel: Kernel) {
    this.#kernel = kernel
    this.companion = {
      isNeeded: ({ info }) => info.name === POOL_JOBS_TYPE,
      make: (actor) => new JobCompanion(actor, kernel.culprits),
    }
  }

  /**
   * With `type`, rejects with UNKNOWN_TYPE unless a peer has such workers. Resolves with the ID of the mesh, for a job's plan.
   */
  async check(type?: string): Promise<string> {
    const { mesh } = this.#kernel.parts
    const hasWorkers = (): boolean => type === undefined || this.#hostsOf(type).length > 0
    if (mesh.registry === undefined || !hasWorkers()) await mesh.catchUp()
    if (!hasWorkers())
      throw new MeshError(
        'UNKNOWN_TYPE',
        `no peer has a class ${shown(type)} that extends PoolWorker. Add such a class to the "actors" of the peers that should do the work`,
      )
    return mesh.registry!.meshId
  }

  #hostsOf(type: string): readonly PeerEntry[] {
    const peers = this.#kernel.parts.mesh.registry?.peers.values() ?? []
    return [...peers].filter((peer) => peer.canHost && hasMethod(peer, type, 'workOnBatch'))
  }

  async job(name: string): Promise<JobClient> {
    await this.check()
    return this.#client(name)
  }

  #client(name: string): JobClient {
    return new JobClient({ actor: this.#kernel.ref.bind(this.#kernel) }, name)
  }

  async submit(
    type: string,
    name: string,
    inputs: readonly unknown[],
    options: PoolSubmitOptions,
  ): Promise<PoolSubmitted> {
    checkOptions(options, { workers: true, after: true, hasMore: FLAG }, 'options')
    const { workers, after, hasMore = false } = options
    checkWorkers(workers)
    if (!Array.isArray(inputs)) throw new MeshError('BAD_INPUT', `inputs is ${shown(inputs)}: give an array`)
    const { count, tie: digest } = partsOf(after ?? cursorOf(FIRST_INPUT.count, FIRST_INPUT.digest))
    const encoded = encodeAll(inputs, count)
    const job = this.#client(name)
    const meshId = await this.check(this.#kernel.typeName(type))
    // As in a send without the class, the inputs are meant for the oldest version in the mesh.
    const version = Math.min(...this.#hostsOf(type).map((host) => versionAt(host, type)))
    // A later part opens no job, or it would begin a cancelled one anew.
    const opening =
      after === undefined
        ? job.ref.open({ type, versions: [version, version], workers, isMap: false, meshId })
        : job.ref.view()
    const { id } = await opening.catch(job.explain)
    const position = await job.add(id, { count, digest }, encoded, !hasMore)
    return { progress: await job.progress(), cursor: cursorOf(position.count, position.digest) }
  }

  async list(): Promise<readonly PoolProgress[]> {
    const prefix = actorKey(POOL_JOBS_TYPE, '')
    const jobs: PoolProgress[] = []
    for (let after: string | undefined = ''; after !== undefined;) {
      const { actors } = await this.#kernel.directory.listComplete({ prefix, after, limit: LIST_PAGE })
      const asked = actors.map(({ key }) =>
        this.#client(nameOfActor(key))
          .progress()
          .catch((error: unknown) => (isGone(error) ? [] : Promise.reject(error))),
      )
      jobs.push(...(await Promise.all(asked)).flat())
      after = actors.length < LIST_PAGE ? undefined : actors.at(-1)?.key
    }
    return jobs
  }
}
