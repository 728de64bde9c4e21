// The stories of the soak on virtual time, on a test mesh with an archive. Each day has one fault or deployment, and prints a row.
// The run passes if nothing has failed, and all sizes have stopped growing. month.ts starts it.

import { MemoryObjects } from '../../checkpoint/archive/object-store.ts'
import { DAY_MS } from '../../node/api/archive.ts'
import { verifyObjects } from '../../node/modules/past/index.ts'
import { type HarnessedMesh, startTestMesh } from '../../testnet/in-process/create.ts'
import { seededRandom } from '../../testnet/random.ts'
import { actors } from '../soak/actors.ts'
import { checkArchive } from '../soak/archive.ts'
import { drift, type Row, Rows } from '../soak/level.ts'
import { Stories } from '../soak/stories.ts'
import { sizesOf } from '../soak/virtual-sizes.ts'
import { type Outcome, round, type Trial } from './trial.ts'

/**
 * These are not judged: idempotency keys and history expire after a day, erasures and the archive take a week, and a deleted
 * name stays for two.
 */
const FIRST_DAYS = 14
const BURSTS_A_DAY = 2
/** Runs of each story that begin together. */
const BURST = 4
/** Of each type. The registry grows until all are in use, which would take months with the default and so few actors. */
const SHARDS = 16
/** The steady rise that a size may have over all judged days. */
const MOST_DRIFT = 0.01

export interface Days extends Pick<Trial, 'times' | 'first' | 'only'> {
  readonly hasFaults: boolean
}

type Fault = (mesh: HarnessedMesh) => Promise<void>

/** The head, or else the other peer with the most shards. */
function peerThat(mesh: HarnessedMesh, isHead: boolean): number {
  const shardsOf = (n: number): number => {
    const { registry, boot } = mesh.simulated(n).driver
    return [...registry!.shards.values()].filter(({ owner }) => owner === boot).length
  }
  const peers = mesh.peers.filter((n) => mesh.simulated(n).driver.isHead === isHead)
  return peers.toSorted((a, b) => shardsOf(b) - shardsOf(a))[0]!
}

const crash =
  (isHead: boolean): Fault =>
  async (mesh) => {
    const peer = peerThat(mesh, isHead)
    await mesh.crash(peer)
    await mesh.restart(peer)
  }

const cutOff =
  (isHead: boolean): Fault =>
  async (mesh) => {
    await mesh.partition(peerThat(mesh, isHead))
    await mesh.heal()
  }

const deploy: Fault = (mesh) => mesh.deploy()

/** One for each day of a week, so that weeks can be compared. */
const FAULTS = [crash(false), deploy, cutOff(true), crash(true), deploy, cutOff(false), deploy]

export async function runDays(
  { times: days, first: seed, only, hasFaults }: Days,
  say: Trial['say'],
): Promise<Outcome> {
  const archive = new MemoryObjects()
  const now = Date.UTC(2026, 0, 1)
  const harness = { archive: { objects: archive }, settings: { shards: SHARDS } }
  await using mesh = await startTestMesh({ actors, seed, now, log: say }, harness)
  const stories = new Stories({
    node: mesh.node,
    now: () => mesh.now,
    sleep: (ms) => mesh.advance(ms),
    only,
    longestMs: 2 * DAY_MS,
    stepMs: DAY_MS / BURSTS_A_DAY,
    until: now + days * DAY_MS,
    random: seededRandom(seed),
    say,
  })

  async function day(fault: Fault | undefined): Promise<Row> {
    const began = mesh.now
    const { user, system } = process.cpuUsage()
    for (let burst = 0; burst < BURSTS_A_DAY; burst++) {
      for (let n = 0; n < BURST; n++) stories.begin()
      if (burst === 0) await fault?.(mesh)
      await mesh.advance(DAY_MS / BURSTS_A_DAY)
    }
    await verifyObjects(archive, undefined)
      .then((verified) => checkArchive(verified, mesh.peer(0), began))
      .catch(stories.report)
    const used = process.cpuUsage({ user, system })
    const { failed, wrong } = stories.endPeriod()
    return { failed, wrong, cpuS: (used.user + used.system) / 1e6, ...(await sizesOf(mesh, archive)) }
  }

  const sizes = Object.keys(await sizesOf(mesh, archive))
  const rows = new Rows('day', say)
  for (let n = 0; n < days; n++) rows.add(await day(hasFaults ? FAULTS[n % FAULTS.length] : undefined))
  await stories.finish()
  const levels = rows.judge(Object.fromEntries(sizes.map((name) => [name, drift(MOST_DRIFT)])), FIRST_DAYS)
  return {
    ok: levels.isLevel && stories.faults.failed + stories.faults.wrong === 0,
    days: round((mesh.now - now) / DAY_MS),
    ...stories.done,
    ...stories.faults,
    ...levels,
  }
}
