// What an operator does while the debts are stored: one function for each action in the table of stored kinds.

import { readHeader } from '../../checkpoint/records/records.ts'
import type { Change } from '../../node/api/indexes.ts'
import type { App } from '../../node/kernel/type/actors-module.ts'
import type { Action } from '../../node/kernel/type/stored-kind.ts'
import { newestIn } from '../../node/modules/past/index.ts'
import { exportOf } from '../../node/modules/queries/index.ts'
import type { ReleaseProblem } from '../../node/modules/release-check/index.ts'
import { releaseOf } from '../../node/release-check.ts'
import type { SimBackup } from '../backup.ts'
import { type AppRelease, LATER_MS } from './app.ts'
import { PRESENT } from './library.ts'
import { type Act, type Play, textOf } from './play.ts'
import { PEERS } from './site.ts'

/** Long enough for a command that waits for no debt. */
const COMMAND_MS = 5000

function deploy(play: Play, changes: Partial<AppRelease>): Promise<void> {
  play.release = { ...play.release, ...changes }
  return play.site.deploy()
}

/** Runs a command for all types at once, and notes its errors. It meets a prepared vote, whose outcome arrives soon afterwards. */
async function command(play: Play, work: (type: string, name: string) => Promise<unknown>): Promise<void> {
  const noted = (type: string) => (error: unknown) => play.seen(type).errors.push(textOf(error))
  const running = Promise.all(play.types.map((type) => work(type, play.nameIn(type)).catch(noted(type))))
  await play.wait(300)
  play.site.holdsOutcomes = false
  await play.site.time.withoutLeaps(Promise.race([running, play.site.time.idle(COMMAND_MS)]))
  await running
}

const remove = (play: Play): Promise<void> =>
  command(play, (type, name) => play.site.node.deleteActor(type, name, { force: true }))

/** Changes each state, so that a restore has something to take back. An actor whose method hangs stays as it is. */
const spoil = (play: Play): Promise<void> =>
  command(play, (type, name) =>
    play.site.node.actor(type, name).with({ timeoutMs: 3000 })['forget']!().catch(() => {}),
  )

async function restoreAfter(play: Play, damage: (play: Play) => Promise<void>): Promise<void> {
  const at = play.site.now
  await play.wait(100)
  await damage(play)
  const { node } = play.site
  const restoring = command(play, async (type, name) => {
    const { changed, unchanged, broughtBack } = await node.admin.actors.restore(type, {
      name,
      at,
      force: true,
    })
    const hasExisted = changed.count + unchanged.count + broughtBack.count > 0
    if (hasExisted && !(await node.hasActor(type, name))) throw new Error('the restored actor does not exist')
  })
  await play.site.time.withoutLeaps(restoring) // After a leap, the hosts would seem to have been silent.
}

/** Lets all stored work become due, with the bank open. */
async function letAllBeDue(play: Play): Promise<void> {
  play.open()
  await play.site.time.sleep(LATER_MS)
  await play.wait(1000)
}

/** What `mesh check` finds in a backup, apart from its warnings about a later rollback. */
async function problemsOf(app: App, { registry, journals }: SimBackup): Promise<ReleaseProblem[]> {
  const release = releaseOf(app, [])
  const problems = [...release.problemsWith(registry)]
  const blocks = [...journals].flatMap(([log, its]) =>
    its.map((block, blockNumber) => ({ log, blockNumber, block })),
  )
  const replayer = { makeRef: release.makeRef, pause: async () => {} }
  for (const actor of new Set(blocks.flatMap(({ block }) => readHeader(block).map(({ actor }) => actor)))) {
    const shard = registry.shards.of(actor)
    const stored = shard && (await newestIn(blocks, actor, shard, replayer))
    if (stored) problems.push(...(await release.try(actor, stored)).problems)
  }
  return problems.filter(({ kind }) => kind !== 'rollback')
}

export const ACTIONS: Readonly<Record<Action, Act>> = {
  crash: ({ site }) => site.crash(),

  version: (play) => deploy(play, { version: play.release.version + 1 }),

  async rollback(play) {
    const to = play.release.version - 1
    await command(play, (type) => play.site.node.admin.actors.migrate(type, { to }))
    await deploy(play, { version: to })
  },

  async removedClass(play, isLast) {
    await deploy(play, { hasDebtors: false })
    await (isLast ? letAllBeDue(play) : play.site.time.sleep(60_000))
    await deploy(play, { hasDebtors: true })
  },

  placementKey: (play) => deploy(play, { hasPlacementKey: !play.release.hasPlacementKey }),

  deletion: remove,

  /** After the crash, all work depends on what the erasure has left on the disks. */
  async erasure({ site }) {
    await site.time.withoutLeaps(site.node.admin.actors.erase({ all: true }))
    await site.crash()
  },

  restore: (play) => restoreAfter(play, spoil),

  restoreDeleted: (play) => restoreAfter(play, remove),

  async backup(play, isLast) {
    const { site } = play
    await site.found(await site.backup())
    if (isLast) {
      const before = await play.booked()
      await letAllBeDue(play)
      const after = await play.booked()
      for (const type of play.types)
        play.seen(type).hasIgnoredPause = play.hours.workers.has(type) || after.has(type) !== before.has(type)
    }
    await site.time.withoutLeaps(site.node.admin.resume())
  },

  async export(play) {
    const { site } = play
    const exported: [type: string, actor: Change][] = []
    const read = async (type: string): Promise<void> => {
      for await (const line of exportOf(site.process().runtime.past.backups, type))
        if ('name' in line) exported.push([type, line])
        else if (Object.values(line.leftBehind).some((count) => count > 0)) play.seen(type).isCounted = true
    }
    await site.time.withoutLeaps(Promise.all([...play.types, 'Bank'].map(read)))
    await site.found()
    await site.time.withoutLeaps(Promise.all(exported.map((each) => site.node.admin.actors.import(...each))))
  },

  /** Tries the next release twice: as it should be, and unfit. */
  async check(play) {
    const backup = await play.site.backup()
    const next = { ...play.release, version: play.release.version + 1 }
    const typeOf = ({ subject }: ReleaseProblem): string => subject.replace(/^jobs\./, '').split('.')[0]!
    for (const problem of await problemsOf(play.appOf(next) as App, backup))
      play.seen(typeOf(problem)).errors.push(`${problem.kind}: ${problem.why}`)
    for (const problem of await problemsOf(play.appOf({ ...next, isUnfit: true }) as App, backup))
      play.seen(typeOf(problem)).isChecked = true
  },

  async upgrade({ site }) {
    site.library = PRESENT
    await site.deploy(PEERS)
    await site.finalize()
  },
}
