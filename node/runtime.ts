// The actor runtime of one peer: the kernel, and this list of modules. A module gets those that it builds on as arguments.
// Clock and mesh are arguments too, so the runtime is the same in the simulator.

import { Kernel, type KernelInit } from './kernel/kernel.ts'
import { ConnectionsModule } from './modules/connections/connections.ts'
import { Eraser } from './modules/erasure/eraser.ts'
import { declaredIntervals } from './modules/intervals/declaration.ts'
import { type IntervalsOptions, intervals } from './modules/intervals/intervals.ts'
import { DeclaredJobs, type JobsOptions } from './modules/jobs/declared-jobs.ts'
import { keyValueStore } from './modules/kv/module.ts'
import { Past, type PastOptions } from './modules/past/past.ts'
import { Pools } from './modules/pools/module.ts'
import { Queries, type QueriesOptions } from './modules/queries/queries.ts'
import { declaredIndexes } from './modules/queries/rows/indexes.ts'
import { RecheckLog } from './modules/rechecks/recheck-log.ts'
import { Watches, type WatchesOptions } from './modules/watches/watches.ts'
import { type WorkersOptions, workers } from './modules/workers/workers.ts'
import { WorkflowsModule } from './modules/workflows/workflows.ts'
import { STORED_KINDS } from './stored-kinds.ts'

export type RuntimeInit = KernelInit &
  PastOptions &
  QueriesOptions &
  JobsOptions &
  IntervalsOptions &
  WatchesOptions &
  WorkersOptions

export class Runtime extends Kernel {
  readonly past: Past
  readonly watches: Watches
  readonly connections: ConnectionsModule
  readonly queries: Queries
  readonly workflows: WorkflowsModule
  readonly jobs: DeclaredJobs
  readonly eraser: Eraser
  readonly pools: Pools

  constructor(init: RuntimeInit) {
    super(init, [declaredIndexes, declaredIntervals], STORED_KINDS)
    this.past = this.add(new Past(this, init))
    this.watches = this.add(new Watches(this, init))
    this.connections = this.add(new ConnectionsModule(this))
    this.queries = this.add(new Queries(this, this.past, this.watches, init))
    this.workflows = this.add(new WorkflowsModule(this))
    this.jobs = this.add(new DeclaredJobs(this, init))
    this.eraser = this.add(new Eraser(this, this.past, this.queries))
    this.pools = this.add(new Pools(this))
    this.add(intervals(init))
    this.add(keyValueStore(this))
    this.add(workers(this, this.queries, this.connections, init))
    this.add({ actors: [RecheckLog] })
    this.start()
  }
}
