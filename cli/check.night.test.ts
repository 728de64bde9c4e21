// `mesh check`, against real nodes and their backups.

import { execFile } from 'node:child_process'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, onTestFinished, test, vi } from 'vitest'
import { CLOSE } from '../node/api/close.ts'
import { Actor, createNode, index, type NodeOptions, unique, type Workflow } from '../node/index.ts'
import { rewriteBackup } from '../node/modules/past/backup/test-support/rewrite.ts'
import type { CheckReport } from '../node/modules/release-check/index.ts'
import { cli, tempDir } from './test-support/run-cli.ts'

class Account extends Actor {
  static readonly indexes = {
    email: unique((state: Account['state']) => state.email),
    byAge: index((state: Account['state']) => ({ key: state.age, value: state.email })),
  }
  override state = { email: '', age: 0 }
  constructor(_plan?: string) {
    super()
  }
  set(email: string, age: number): void {
    this.state = { email, age }
  }
}

/** The source of a release like that of the class above. A later member replaces an earlier one. */
const account = (members = '', indexes = ''): string => `
  export class Account extends Actor {
    static indexes = {
      email: unique((state) => state.email),
      byAge: index((state) => ({ key: state.age, value: state.email })),
      ${indexes}
    }
    state = { email: '', age: 0 }
    set() {}
    ${members}
  }`

function moduleWith(source: string): string {
  const file = join(tempDir(), 'release.mjs')
  writeFileSync(file, `import { Actor, defineMesh, index, unique } from 'actor-mesh'\n${source}`)
  return file
}

async function stage(options: Partial<NodeOptions> = {}) {
  const dataDir = tempDir()
  const node = await createNode({ dataDir, actors: { Account }, control: true, keep: true, ...options })
  onTestFinished(() => node[CLOSE]())
  await node.actor(Account, 'ada', 'gold').set('ada@example.com', 36)
  await node.actor(Account, 'bob').set('Bob@example.com', 17)
  await node.actor(Account, 'bob2').set('bob@example.com', 52)
  await node.admin.actors.migrate(Account)
  const mesh = (source: string, ...flags: string[]) =>
    cli(['check', moduleWith(source), '--data-dir', dataDir, ...flags])
  const check = async (source: string, ...flags: string[]): Promise<CheckReport> => {
    const { code, out, err } = await mesh(source, '--json', ...flags)
    expect([0, 15], err).toContain(code)
    const report: CheckReport = JSON.parse(out)
    expect(code).toBe(report.findings.length === 0 ? 0 : 15)
    return report
  }
  return { node, mesh, check }
}

const linesOf = ({ findings }: CheckReport): string[] =>
  findings.flatMap(({ kind, subject, examples }) =>
    examples.map(({ actor = '-', why }) => `${kind} ${subject} ${actor}: ${why}`),
  )
const like = (...patterns: RegExp[]) => patterns.map((pattern) => expect.stringMatching(pattern))
const statusesOf = ({ indexes }: CheckReport) =>
  indexes.map((its) => `${its.index} ${its.status} ${its.otherKeys} ${its.otherValues}`)

test('a good release passes while states change, and neither a hook, a method nor the services run', async () => {
  const { node, check } = await stage()
  await node.actor(Account, 'gone').set('gone@example.com', -1)
  await node.deleteActor(Account, 'gone')
  await node.kv.put('key', 1)
  const before = await node.admin.actors.state(Account, 'ada')
  let isOver = false
  const load = (async () => {
    for (let n = 1; !isOver; n++) await node.actor(Account, 'bob').set(`bob-${n}@example.com`, n)
  })()
  const report = await check(`
    ${account(`
      static version = 1
      static migrate(state) { if (state.age < 0) throw new Error('deleted'); return { ...state, tags: [] } }
      friend = this.context.actor('Account', 'bob')
      constructor() { super(); this.context.actor('Account', 'ada').set('changed', 0); this.context.kv.put('key', 2) }
      onActivate() { process.exit(1) }`)}
    export const app = defineMesh({ actors: { Account }, services: () => process.exit(1) })`)
  isOver = true
  await load
  expect(report).toMatchObject({ ok: true, isComplete: true, actors: 3, findings: [] })
  expect(statusesOf(report)).toEqual([
    'Account.indexes.email unchanged 0 0',
    'Account.indexes.byAge unchanged 0 0',
  ])
  expect(await node.admin.actors.state(Account, 'ada')).toMatchObject({
    state: before.state,
    record: before.record,
  })
  expect((await node.kv.get('key'))?.value).toBe(1)
})

test('it names each state that would fail, and why', async () => {
  const { check } = await stage()
  const failures = async (members: string) => linesOf(await check(account(members)))
  expect(
    await failures(`
      static version = 1
      static migrate(state) { if (state.age < 18) throw new Error('too young'); return state }
      constructor(plan) { super(); if (plan) throw new Error('no plan ' + plan) }`),
  ).toEqual(
    like(/^state Account Account\/ada: .*constructor.*no plan gold/, /Account\/bob: .*migrate.*too young/),
  )
  expect((await failures('static version = 1'))[2]).toMatch(/Account\/bob2: .*no static migrate/)
  expect(
    await failures(`
      static schema = { '~standard': { version: 1, vendor: 'own', validate: (value) =>
        value.age < 18 ? { issues: [{ message: 'at least 18', path: ['age'] }] } : { value } } }
      getState() { return this.state }
      loadState(state) { if (state.age > 50) throw new Error('too old') }`),
  ).toEqual(like(/Account\/bob: .*state\.age: at least 18/, /Account\/bob2: .*loadState failed.*too old/))
})

test('a state that is newer than the class would fail', async () => {
  class Newer extends Actor {
    static readonly version = 2
    touch(): void {}
  }
  const { node, check } = await stage({ actors: { Account, Newer } })
  await node.actor(Newer, 'n').touch()
  const report = await check(`${account()}\nexport class Newer extends Actor { static version = 1 }`)
  expect(linesOf(report)).toEqual(like(/^state Newer Newer\/n: its state has version 2/))
})

test('it compares rows, finds duplicates, and asks for a version if unique keys change', async () => {
  const { check } = await stage()
  const lower = 'email: unique((state) => state.email.toLowerCase()'
  const report = await check(
    account(
      '',
      `${lower}),
      byAge: index((state) => ({ key: Math.max(18, state.age), value: state.age > 50 || state.email })),
      initial: index((state) => ({ key: state.email.match(/^[a-z]/)[0] })),`,
    ),
  )
  expect(statusesOf(report)).toEqual([
    'Account.indexes.email changed 1 0',
    'Account.indexes.byAge changed 1 1',
    'Account.indexes.initial new 0 0',
  ])
  const duplicate = /^duplicate Account.indexes.email Account\/bob2?: Account\/bob2? has the same value$/
  expect(linesOf(report)).toEqual(
    like(
      /^index Account.indexes.initial Account\/bob: /,
      duplicate,
      /^keys Account.indexes.email Account\/bob: /,
    ),
  )
  expect(linesOf(await check(account('', `${lower}, { version: 1 })`)))).toEqual(like(duplicate))
})

test('it finds stored work, jobs and types that have lost their code, and a layout that would be refused', async () => {
  class Mailer extends Actor {
    static readonly options = { retry: { attempts: 1 } }
    bounce(): void {
      throw new Error('no such mailbox')
    }
  }
  class Printer extends Actor {
    static readonly options = { retry: { attempts: 1000 } }
    print(): void {
      throw new Error('no paper')
    }
  }
  class Order extends Actor {
    async place(): Promise<void> {
      this.schedule.after(3600_000, this._remind)
      this.schedule.after(3600_000, this._kept)
      this.workflows.start('ship', this._ship)
      await this.context.actor(Mailer, 'm').send.bounce()
      await this.context.actor(Printer, 'p').send.print()
    }
    _remind(): void {}
    _kept(): void {}
    async _ship(flow: Workflow): Promise<void> {
      await flow.sleep('pack', 3600_000)
    }
  }
  const { node, check } = await stage({ actors: { Account, Order, Mailer, Printer } })
  await node.actor(Order, 'o').place()
  await vi.waitFor(async () => expect(await node.admin.deadLetters.list()).toHaveLength(1), 30_000)
  const release = `
    class Order extends Actor { static options = { resources: { gpu: 1 } }; _kept() {} }
    class Mailer extends Actor { _bounce() {} }
    const nightly = { cron: '0 2 * * *', timeZone: 'UTC', actor: 'Order', method: 'sweep' }
    export const app = defineMesh({ actors: { Order, Mailer }, jobs: { nightly } })`
  const ofMailer =
    /^work Mailer.bounce mesh:dead-letters\/all: dead letter 1, for Mailer\/m, .* no such method/
  const ofJob = /^declaration jobs.nightly -: .*Order\.sweep/
  expect(linesOf(await check(release))).toEqual(
    like(
      /^layout Order -: .*another actorName/,
      ofJob,
      /^class Account Account\/ada/,
      /^class Account Account\/bob:/,
      /^class Account Account\/bob2/,
      ofMailer,
      /^work Order._remind Order\/o: the alarm/,
      /^work Order._ship Order\/o: the workflow "ship"/,
      /^work Printer.print Order\/o: a waiting send to Printer\/p .* no class Printer/,
    ),
  )
  expect(linesOf(await check(release, '--type', 'Mailer'))).toEqual(like(ofJob, ofMailer))
})

test('a higher version has to declare the stored work that has arguments, and is warned if it has no way back', async () => {
  class Order extends Actor {
    override state = {}
    place(euros: number): void {
      this.workflows.start('pay', this._pay, euros)
      this.schedule.after(3600_000, this._remind, euros)
      this.schedule.after(3600_000, this._expire)
    }
    async _pay(flow: Workflow, _euros: number): Promise<void> {
      await flow.until('paid', () => false)
    }
    _remind(_euros: number): void {}
    _expire(): void {}
  }
  const { node, mesh, check } = await stage({ actors: { Account, Order } })
  await node.actor(Order, 'o').place(20)
  const release = (members: string): string => `${account()}
    export class Order extends Actor {
      ${members}
      state = {}
      place() {} _pay() {} _remind() {} _expire() {}
    }`
  expect(await check(release(''))).toMatchObject({ ok: true, warnings: [] })
  const raised = (more: string) => release(`static version = 1; static migrate = (state) => state; ${more}`)
  const undeclared = await check(raised(''))
  expect(linesOf(undeclared)).toEqual(
    like(
      /^arguments Order._pay Order\/o: the workflow "pay" would wait: .*migrateWork/,
      /^arguments Order._remind/,
    ),
  )
  expect(undeclared.warnings.map(({ subject }) => subject)).toEqual(['Order', 'Order.migrateWork'])
  const picky = `static migrateWork = { 0: (work) => work.method === '_pay' ? work : work.no.such }`
  expect(linesOf(await check(raised(picky)))).toEqual(
    like(/^arguments Order._remind .*migrateWork\[0\] failed/),
  )
  const unchanged = `static migrateWork = { 0: 'unchanged' }`
  const { code, out } = await mesh(raised(unchanged))
  expect(out).toMatch(/^Order: warning: this release cannot simply be rolled back.*no problems, 1 warning/ms)
  expect(code).toBe(0)
  expect((await check(raised(`${unchanged}; static downgrade = (state) => state`))).warnings).toEqual([])
})

test.each([
  ['process.exit(0)', /ended the process, with exit code 0/, []],
  ['for (;;);', /has not gone on for 10000 ms/, ['--timeout', '10s']],
])('a migrate with %s is named', async (code, why, flags) => {
  const { check } = await stage()
  const members = `static version = 1; static migrate(state) { if (state.age < 18) { ${code} } return state }`
  const report = await check(account(members), ...flags)
  expect(report).toMatchObject({
    ok: false,
    isComplete: false,
    findings: [{ kind: 'crash', examples: [{ actor: 'Account/bob', why: expect.stringMatching(why) }] }],
  })
  expect(report.indexes.map(({ status }) => status)).toEqual(['unknown', 'unknown'])
})

test('a constructor that needs the services gets them, and they are closed', async () => {
  const { mesh } = await stage()
  const using = (services: string): string => `
    ${account('limit = this.context.services.config.limit')}
    export const app = defineMesh({ actors: { Account }, services: async () => ${services} })`
  const closed = join(tempDir(), 'closed')
  const close = `process.getBuiltinModule('fs').writeFileSync(${JSON.stringify(closed)}, 'yes')`
  const good = await mesh(using(`({ config: {}, [Symbol.asyncDispose]: async () => ${close} })`))
  expect([good.code, readFileSync(closed, 'utf8')]).toEqual([0, 'yes'])
  expect(await mesh(using('{ throw new Error("no database") }'))).toMatchObject({
    code: 2,
    out: '',
    err: expect.stringContaining('no database'),
  })
})

test('a backup needs no node, is compared with --old, and shows a migration that had not ended', async () => {
  const { node, check, mesh } = await stage()
  const file = join(tempDir(), 'monday.mesh')
  await node.admin.backup(file)
  await node[CLOSE]()
  const next = account('static version = 1; static migrate = (state) => ({ ...state, age: state.age + 1 })')
  expect(statusesOf(await check(next, '--backup', file))[1]).toBe('Account.indexes.byAge unknown 0 0')
  const old = moduleWith(account('', 'former: index(() => false)'))
  expect(statusesOf(await check(next, '--backup', file, '--old', old))).toEqual([
    'Account.indexes.email unchanged 0 0',
    'Account.indexes.byAge changed 3 0',
    'Account.indexes.former removed 0 0',
  ])

  const counts = { progress: 0.5, read: 1, converted: 1, failed: 0, listed: 0 }
  const migration = { goal: 'g', hosts: 'h', version: 0, cursor: 'c', ...counts }
  await rewriteBackup(file, file, ({ shards: { types } }) =>
    types.set('Account', { ...types.get('Account')!, migration }),
  )
  expect(linesOf(await check(next, '--backup', file))).toEqual(like(/^migration Account -: .*has not ended/))
  expect((await check(account(), '--backup', file)).ok).toBe(true)

  writeFileSync(file, readFileSync(file).subarray(0, -5))
  expect(await mesh(next, '--backup', file)).toMatchObject({
    code: 2,
    out: '',
    err: expect.stringContaining("can't be checked: it is damaged, or its end is missing"),
  })
  expect((await mesh(next)).code).toBe(3)
  expect((await mesh('process.exit(0)', '--backup', file)).code).toBe(8)
})

test('it is too early for a higher version while the last one is rolled out', async () => {
  class Next extends Account {
    static readonly version = 1
    static migrate = (state: object) => state
    greet(): void {}
  }
  const { node, check } = await stage()
  const next = await createNode({
    dataDir: tempDir(),
    actors: { Account: Next },
    keep: true,
    invite: await node.admin.members.invite(),
  })
  onTestFinished(() => next[CLOSE]())
  await next.call('Account', 'ada', 'greet', [])
  const version = (n: number) => account(`static version = ${n}; static migrate = (state) => state`)
  expect(linesOf(await check(version(2)))).toEqual(like(/^migration Account -: .*version 1 has not ended/))
  expect((await check(version(1))).ok).toBe(true)
})

test('a peer without the class does not pass its indexes off as new', async () => {
  const { node } = await stage()
  const dataDir = tempDir()
  const other = await createNode({
    dataDir,
    actors: {},
    control: true,
    keep: true,
    invite: await node.admin.members.invite(),
  })
  onTestFinished(() => other[CLOSE]())
  const argv = ['check', moduleWith(account()), '--data-dir', dataDir]
  expect(await cli(argv)).toMatchObject({ code: 2, err: expect.stringContaining('no class of Account') })
  expect((await cli([...argv, '--old', argv[1]!])).code).toBe(0)
})

test('the real command checks a mesh whose archive has a key, bounds its report, and leaves no file', async () => {
  const key = '7'.repeat(64)
  const { node } = await stage({ archive: { url: tempDir(), key } })
  for (let n = 0; n < 9; n++) await node.actor(Account, `kid-${n}`).set(`kid-${n}@example.com`, 9)
  const release = account(`
    static version = 1
    static migrate(state) { console.log('migrating'); if (state.age < 10) throw new Error('too young'); return state }`)
  const [backup, keyFile, TMPDIR] = [join(tempDir(), 'backup'), join(tempDir(), 'key'), tempDir()]
  writeFileSync(keyFile, key, { mode: 0o600 })
  await node.admin.backup(backup)
  const ofBackup = ['check', moduleWith(release), '--backup', backup]
  expect(await cli(ofBackup)).toMatchObject({ code: 2, err: expect.stringContaining('--key-file') })
  expect((await cli([...ofBackup, '--key-file', keyFile])).code).toBe(15)

  const bin = fileURLToPath(new URL('../bin/mesh.mjs', import.meta.url))
  const argv = [bin, 'check', moduleWith(release), '--data-dir', node.dataDir]
  const [code, out] = await new Promise<[unknown, string]>((resolve) =>
    execFile(process.execPath, argv, { env: { ...process.env, TMPDIR } }, (error, out) =>
      resolve([error?.code, out]),
    ),
  )
  expect(code).toBe(15)
  expect(out).toMatch(
    /^Account: 9 states would fail\n( {2}Account\/kid-[0-4]: .*too young\n){5} {2}and 4 more\n/,
  )
  expect(out).toMatch(
    /\nAccount.indexes.byAge: unchanged\n\nTried 12 states as of \S+: 1 problem, 2 warnings\./,
  )
  expect(out).not.toContain('migrating')
  expect(readdirSync(TMPDIR)).toEqual([])
})
