// One peer whose class counts euros or cents, in a process of its own, for ../raised.night.test.ts.
//
//     peer.ts <its Setup, as JSON>

import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { pino } from 'pino'
import type * as Library from '../../../node/index.ts'
import { serve, tell } from '../remote.ts'

export interface Setup {
  /** The folder of the release of actor-mesh. */
  readonly folder: string
  readonly dataDir: string
  /** Under `euros`, all work stands still after its `once`. Under `undeclared`, it waits, because `migrateWork` has no entry. */
  readonly app: 'euros' | 'undeclared' | 'declared'
}

const { folder, dataDir, app } = JSON.parse(process.argv[2]!) as Setup
const { Actor, createNode } = (await import(
  pathToFileURL(join(folder, 'node/index.ts')).href
)) as typeof Library

/** `entry`: that of `migrateWork` for version 0. */
const accountWith = (entry: 'unchanged' | ((work: Library.StoredWork) => Library.StoredWork)) =>
  class Account extends Actor {
    static readonly version = app === 'euros' ? 0 : 1
    static {
      if (app !== 'euros')
        Object.assign(Account, { migrate: (state: object) => ({ ...state, isMigrated: true }) })
    }
    static readonly migrateWork = app === 'declared' ? { 0: entry } : {}
    static readonly options = { methods: { view: { read: true } } }
    override state = { fees: [] as number[], hasCheckpoint: false, isMigrated: false }

    async #fee(what: string): Promise<number> {
      const fee = await this.context.once('fee', async () => (app === 'euros' ? 20 : 2000))
      await this.context.once(what, async () => {}) // Stores the answer before it.
      tell(`${this.context.key}`)
      if (app === 'euros') await new Promise(() => {})
      return fee
    }
    async charge(what: string): Promise<void> {
      this.state.fees.push(await this.#fee(what))
    }
    async compute(what: string): Promise<unknown> {
      if (this.state.hasCheckpoint) return this.charge(what)
      this.state.hasCheckpoint = true
      return this.checkpoint()
    }
    start(what: string): void {
      this.workflows.start('flow', this._flow, what)
    }
    async _flow(flow: Library.Workflow, what: string): Promise<void> {
      const fee = await flow.step('fee', () => this.#fee(what))
      await flow.turn('note', () => void this.state.fees.push(fee))
    }
    add(fee: number): number {
      this.state.fees.push(fee)
      return fee
    }
    view() {
      return this.state
    }
  }

const node = await createNode({
  dataDir,
  actors: { Changed: accountWith((work) => work), Unchanged: accountWith('unchanged') },
  logger: pino({ level: 'error' }),
})

const requests = {
  call: (
    type: string,
    name: string,
    method: string,
    args: unknown[] = [],
    options: Library.CallOptions = {},
  ) => node.call(type, name, method, args, options),
  send: (type: string, name: string, method: string) => node.actor(type, name).send[method]!('order'),
  finalize: () => node.admin.upgrade.finalize(),
  letters: () => node.admin.deadLetters.list(),
  retry: (ids: number[]) => node.admin.deadLetters.retry(ids, { force: true }),
}
export type Requests = typeof requests

serve(requests)
