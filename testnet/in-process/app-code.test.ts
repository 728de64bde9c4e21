// The door for the app's code. sim/app-code-blame.slow.test.ts has scenarios, and testnet/culprits.night.test.ts ends real processes.

import { expect, onTestFinished, test } from 'vitest'
import { Actor } from '../../node/api/actor.ts'
import { index } from '../../node/api/indexes.ts'
import type { Workflow } from '../../node/api/workflow-types.ts'
import { runningOrigin } from '../../node/kernel/call/app-code.ts'
import { currentStrayed } from '../../node/kernel/call/scope.ts'
import { restoreOne } from '../../node/modules/past/backup/test-support/restore-one.ts'
import { createTestMesh } from './index.ts'

type State = { text: string }

/** Is called from each kind of code. */
let reach = (_place: string): void => {}

function passing<Value>(place: string, value: Value): Value {
  reach(place)
  return value
}

class Note extends Actor<State> {
  override state = { text: '' }
  write(text: string): void {
    this.state.text = text
  }
}

class Everything extends Note {
  static readonly version = 1
  static readonly options = {
    methods: { watched: { read: true }, together: { transaction: true } },
    idleMs: 1000,
  }
  static readonly indexes = { all: index(({ text }: State) => passing('index', { key: text })) }
  static readonly schema = {
    '~standard': { version: 1, vendor: 'test', validate: (value: unknown) => passing('schema', { value }) },
  } as const
  static migrate = (state: State) => passing('migrate', state)
  static downgrade = (state: State) => passing('downgrade', state)
  constructor() {
    super()
    reach('constructor')
  }
  async begin(): Promise<void> {
    await this.context.actor(Everything, 'other').write('')
    reach('method')
    this.schedule.after(100, this.rung)
    this.workflows.start('only', this._work)
  }
  rung(): void {
    reach('alarm')
  }
  job(): void {
    reach('job')
  }
  watched(): void {
    reach('watch')
  }
  async together(): Promise<void> {
    this.write('changed')
    await this.context.index(Everything, 'all').page()
  }
  async cancelled(): Promise<void> {
    await new Promise((resolve) =>
      this.context.signal.addEventListener('abort', () => resolve(reach('abort'))),
    )
  }
  async _work(flow: Workflow): Promise<void> {
    reach('workflow')
    await flow.step('step', () => reach('step'))
    await flow.turn('turn', () => reach('turn'))
  }
}

class OwnFields extends Actor {
  static readonly options = { idleMs: 1000 }
  protected override onActivate(): void {
    reach('onActivate')
  }
  protected override onDeactivate(): void {
    reach('onDeactivate')
  }
  touch(): void {}
  getState(): object {
    return passing('getState', {})
  }
  loadState(): void {
    reach('loadState')
  }
}

test('all code of the app has an origin, and its uncaught errors are reported', async () => {
  const mesh = await createTestMesh({ peers: 3, log: () => {}, actors: { Note, OwnFields } })
  onTestFinished(() => mesh.close())
  for (const name of ['a', 'b']) await mesh.actor(Note, name).write(name)
  const [reached, unnamed] = [new Set<string>(), new Set<string>()]
  reach = (place) => (runningOrigin() && currentStrayed() ? reached : unnamed).add(place)
  const jobs = { job: { cron: '* * * * * *', timeZone: 'UTC', actor: 'Note', method: 'job' } }
  await mesh.deploy({ actors: { Note: Everything, OwnFields }, jobs })
  const note = mesh.actor(Everything, 'a')
  await note.begin()
  await note.together()
  await note.watch.watched().fresh()
  await expect(note.with({ timeoutMs: 100 }).cancelled()).rejects.toThrow()
  await mesh.node.index(Everything, 'all').page({ states: true })
  await restoreOne(mesh.node, 'Note', 'b', { record: 2 })
  for (let n = 0; n < 2; n++) {
    await mesh.actor(OwnFields, 'a').touch()
    await mesh.advance('3 seconds')
  }
  await mesh.node.admin.actors.migrate(Everything, { to: 0 })
  expect([...unnamed]).toEqual([])
  expect([...reached].sort().join(' ')).toBe(
    'abort alarm constructor downgrade getState index job loadState method migrate onActivate onDeactivate schema step turn watch workflow',
  )
})
