// What a mesh is doing when its power fails. images.ts tells each story on one machine, and cuts.ts on three.

import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { NEWEST_VERSION, OLDEST_VERSION } from '../../mesh/versions.ts'
import { installed, LAST_RELEASE } from '../releases/installed.ts'
import { crashImage } from './image.ts'
import { BUILT } from './machine.ts'
import { allEnded, inTime, type Site, until } from './site.ts'

export interface Scene {
  /** The power fails during this, or right after it. */
  act(): Promise<unknown>
  /** Brings the mesh back, if that takes more than a start. */
  recover?(): Promise<void>
  /** What must hold besides {@link Site.verify}. `log` has the warnings and errors since the cut. */
  check?(log: readonly string[]): Promise<void> | void
}

export interface Story {
  readonly name: string
  /** It begins with empty disks. Any other story gets a whole mesh, with all that earlier stories have left in it. */
  readonly isFromScratch?: true
  /** It takes place before a mesh has a second peer. */
  readonly isAlone?: true
  /** A cut in it starts no process besides those of its victims, so a cluster gets several times as many. */
  readonly isCheap?: true
  /** About how many flushes a disk gets during the act. cuts.ts draws one of them. */
  readonly flushes: number
  prepare(site: Site): Promise<Scene> | Scene
}

const firstStart: Story = {
  name: 'the first start',
  isFromScratch: true,
  flushes: 150,
  prepare: (site) => ({
    async act() {
      await site.start()
      await site.load(4)
    },
    check: (log) =>
      assert.deepEqual(
        log.filter((line) => /damaged/i.test(line)),
        [],
      ),
  }),
}

export const calls: Story = {
  name: 'calls',
  isCheap: true,
  flushes: 60,
  prepare: (site) => ({ act: () => site.load(100) }),
}

const checkpoint: Story = {
  name: 'a large checkpoint',
  isCheap: true,
  flushes: 40,
  prepare: (site) => ({ act: () => allEnded([site.train(16), site.load(8)]) }),
}

/** `stop` ends all peers in the middle of their calls, and the power fails while they recover. */
const restartAfter = (what: string, stop: (site: Site) => Promise<void>): Story => ({
  name: `the start after ${what}`,
  flushes: 150,
  async prepare(site) {
    const goal = site.promises.answered.length + 20
    const load = site.load(Number.POSITIVE_INFINITY).catch(() => {})
    await until('calls are answered', () => site.promises.answered.length >= goal)
    await stop(site)
    await load
    return {
      async act() {
        await site.start()
        await site.repeatCalls()
      },
    }
  },
})

/** The next process reads what the killed one has written and never synced. */
const afterKill = restartAfter('a kill', (site) => site.each((machine) => machine.kill()))

const afterCut = restartAfter('a cut', (site) =>
  site.each(async (machine) => machine.powerOn(crashImage(await machine.cut(), 'no write', () => 0))),
)

/** Linux marks the pages of a failed write as clean. So until the cut, the restarted peer reads bytes that no disk has. */
const afterFailedSync = (size: string, bytes: number): Story => ({
  name: `calls after a failed sync of a ${size} block`,
  flushes: 20,
  async prepare(site) {
    const padding = randomBytes(bytes)
    for (const { disk } of site.machines) {
      disk.poison = padding.subarray(bytes / 2, bytes / 2 + 16)
      disk.failedWrites = 0
    }
    // Nothing else goes to this ledger, so its state keeps needing the block whose write has failed.
    const ledger = `failed ${site.promises.answered.length}`
    await site.add(randomBytes(bytes), ledger)
    const call = site.add(padding, ledger).catch(() => {})
    const failed = () => site.machines.filter(({ disk }) => disk.failedWrites > 0)
    await until('a write fails', () => failed().length > 0)
    await inTime('the stop after a failed sync', Promise.allSettled([failed()[0]!.peer.ask('closed')]))
    await site.each((machine) => machine.kill())
    await call
    for (const { disk } of site.machines) disk.poison = undefined
    await site.whole()
    await site.repeatCalls()
    await site.add(randomBytes(bytes), ledger)
    return { act: () => site.load(8) }
  },
})

const rotation: Story = {
  name: 'a rotation of the secret',
  isCheap: true,
  flushes: 12,
  async prepare(site) {
    const { first } = site
    const before = await first.peer.ask('secretIn', first.dataDir)
    return {
      act: () => site.command(first.peer.ask('rotateSecret')),
      async check() {
        const secret = await first.peer.ask('secretIn', first.dataDir)
        if (site.promises.isDone) assert.notEqual(secret, before, 'the old secret is back')
        await first.peer.ask('visit', first.address, secret)
      },
    }
  },
}

const finalization: Story = {
  name: 'a finalization',
  isFromScratch: true,
  flushes: 20,
  async prepare(site) {
    const version = async () => (await site.first.peer.ask('see')).status.upgrade?.meshVersion
    const oldRelease = [join(await installed(LAST_RELEASE), 'node/index.ts')]
    for (const program of [oldRelease, BUILT]) {
      for (const machine of site.machines) machine.program = program
      await site.each((machine) => machine.kill())
      await site.whole()
      await site.load(20)
    }
    assert.equal(await version(), OLDEST_VERSION)
    return {
      act: () => allEnded([site.command(site.first.peer.ask('finalize')), site.load(8)]),
      async check() {
        if (!site.promises.isDone) await site.first.peer.ask('finalize')
        assert.equal(await version(), NEWEST_VERSION)
      },
    }
  },
}

const restore: Story = {
  name: 'a restore',
  isFromScratch: true,
  isAlone: true,
  flushes: 60,
  async prepare(site) {
    const { first } = site
    const backup = join(mkdtempSync(join(tmpdir(), 'backup-')), 'backup.mesh')
    await site.whole()
    await allEnded([site.train(2), site.load(24)])
    await first.peer.ask('backup', backup)
    const { promises } = site
    await site.wipe()
    site.promises = promises
    const act = (): Promise<void> => site.command(first.peer.ask('restore', backup, first.dataDir))
    return {
      act,
      // Once the directory has any file, a start must either refuse it or have all the data. It must not found an empty mesh.
      async recover() {
        const hasBegun = (await first.peer.ask('filesIn', first.dataDir)).length > 0
        if (!hasBegun && !site.promises.isDone) await act()
        await site.start().catch(async (refusal: Error) => {
          if (site.promises.isDone || !/restore/.test(refusal.message)) throw refusal
          await first.leave()
          await act()
          await site.start()
        })
        await first.peer.ask('resume')
      },
    }
  },
}

export const STORIES: readonly Story[] = [
  restore,
  finalization,
  firstStart,
  rotation,
  calls,
  afterFailedSync('small', 2000),
  afterFailedSync('large', 300_000),
  afterKill,
  afterCut,
  checkpoint,
]

/** Brings the site to the beginning of the story's act. */
export async function stage(story: Story, site: Site): Promise<Scene> {
  if (story.isFromScratch) await site.wipe()
  else await site.whole()
  site.promises = { ...site.promises, isDone: false }
  return await story.prepare(site)
}

/** After the power is back: rejects unless the peers start and keep all promises. */
export async function judge(scene: Scene, site: Site): Promise<void> {
  await (scene.recover?.() ?? site.whole())
  await inTime('the check of all calls', site.verify())
  await scene.check?.(site.machines.flatMap((machine) => machine.log))
}
