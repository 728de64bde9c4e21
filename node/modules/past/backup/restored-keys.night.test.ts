// Work runs after a backup, and again after its restore. An outside service must see the same keys [seed-outlasts-restore].

import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { temporaryDirectory } from '../../../../checkpoint/store/test-support/temporary-directory.ts'
import { CLOSE } from '../../../api/close.ts'
import { Actor, createNode, restoreMesh, type Workflow } from '../../../index.ts'

let isOpen = false
let seen = new Map<string, string>()
const RETRY = { retry: { attempts: 10_000, delayMs: 100, factor: 1 } }

class Service extends Actor {
  static readonly options = RETRY
  protected override onActivate(): void {
    if (this.context.name === 'main' && !this.context.restored)
      this.schedule.after(0, this.charge, 'alarm of a hook')
  }
  async begin(of: string): Promise<void> {
    this.schedule.after(0, this.charge, `alarm${of}`)
    this.workflows.start(`flow${of}`, this._run, `step${of}`)
    await this.context.actor(Service, 'bank').send.charge(`send${of}`)
  }
  async charge(by: string): Promise<void> {
    this.#show(by, this.context.idempotencyKey)
    if (by === 'alarm') await this.begin(' of an alarm')
  }
  job(dueAt: Date): void {
    seen.set(`job ${+dueAt}`, this.context.idempotencyKey)
  }
  async _run(flow: Workflow, by: string): Promise<void> {
    await flow.step('charge', ({ key }) => this.#show(by, key))
  }
  #show(by: string, key: string): void {
    if (!isOpen) throw new Error('closed')
    seen.set(by, `${key} ${this.context.randomUUID()}`)
  }
}

test('sends, alarms, steps and jobs keep their keys, and so does the work that they cause', async () => {
  const directory = await temporaryDirectory()
  const file = join(directory, 'backup')
  const jobs = { often: { cron: '* * * * * *', timeZone: 'UTC', actor: 'Service', method: 'job' } }
  const start = async (name: string) => {
    const node = await createNode({ actors: { Service }, jobs, dataDir: join(directory, name) })
    onTestFinished(() => node[CLOSE]())
    return node
  }
  const of = (keys: typeof seen, isJob: boolean) =>
    [...keys].filter(([by]) => by.startsWith('job') === isJob).sort()
  const whenDone = () => vi.waitUntil(() => of(seen, false).length === 7 && of(seen, true).length > 1, 30_000)

  const first = await start('first')
  await first.actor(Service, 'main').begin('')
  await vi.waitUntil(() => seen.size > 0, 30_000)
  await first.admin.backup(file)
  const runsSoFar = seen.size
  isOpen = true
  await vi.waitUntil(() => of(seen, true).length > runsSoFar, 30_000)
  await whenDone()
  await first[CLOSE]()
  const before = seen
  seen = new Map()

  await restoreMesh(file, join(directory, 'second'))
  await (await start('second')).admin.resume()
  await whenDone()
  expect(of(seen, false)).toEqual(of(before, false))
  expect(of(before, true)).toContainEqual(of(seen, true)[0])
  expect(new Set(before.values()).size).toBe(before.size)
})
