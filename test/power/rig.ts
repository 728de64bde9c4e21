// Runs the controls and the trials, on all file systems at once. main.ts starts it in namespaces of its own.
//
//     rig.ts <a Plan as JSON>

import { execFileSync } from 'node:child_process'
import { mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import { cutOfLyingDisks, cuts } from './cuts.ts'
import { crashImages } from './images.ts'
import { BUILT } from './machine.ts'
import type { FileSystem } from './needs.ts'
import { Loss, Site } from './site.ts'
import { calls, STORIES, type Story } from './stories.ts'
import { Dice, type Outcome, type Trial } from './trial.ts'

export interface Plan {
  readonly seed: number
  readonly fileSystems: readonly FileSystem[]
  /** Only stories whose names contain this are told. */
  readonly story: string
  /** As the options of main.ts. */
  readonly images: number
  readonly cuts: number
}

const plan: Plan = JSON.parse(process.argv[2]!)
const totals = { images: 0, cuts: 0, controls: 0, faults: 0 }
const report = (line: string): unknown => process.stdout.write(`${line}\n`)

/** A story has its own dice, so that `--story` repeats its cuts. */
const diceFor = (title: string): Dice => new Dice(crc32(title, plan.seed))

// All sockets, mount points and scratch files lie in a file system that ends with this process.
const outside = tmpdir()
execFileSync('mount', ['-t', 'tmpfs', '--make-shared', 'rig', '/run'])
process.env['TMPDIR'] = '/run'

function reportFault(title: string, site: Site, { cut, images, fault }: Outcome): void {
  totals.faults++
  report(`FAULT in ${title}, ${cut}: ${fault?.stack}`)
  for (const machine of site.machines)
    for (const line of machine.log.slice(-10)) report(`  ${machine.address} ${line.trim()}`)
  if (images.length === 0) return
  const folder = mkdtempSync(join(outside, 'mesh-power-'))
  for (const [n, image] of images.entries()) image.save(join(folder, `${n + 1}.img`))
  report(`  The crash images are in ${folder}`)
}

async function tell(
  kind: 'images' | 'cuts',
  trial: Trial,
  stories: readonly Story[],
  on: FileSystem,
): Promise<void> {
  if (plan[kind] === 0) return
  const site = await Site.make(kind === 'images' ? 1 : 3, on)
  await site.wipe()
  for (const story of stories) {
    const title = `${on}, ${story.name}`
    const since = performance.now()
    const faults: Outcome[] = []
    let tried = 0
    let amid = 0
    try {
      for await (const outcome of trial(story, site, plan[kind], diceFor(`${kind} ${title}`))) {
        tried++
        if (outcome.isAmid) amid++
        if (outcome.fault !== undefined) faults.push(outcome)
      }
    } catch (fault) {
      faults.push({ cut: 'without a cut', isAmid: false, images: [], fault: fault as Error })
    }
    for (const outcome of faults) reportFault(title, site, outcome)
    if (faults.length > 0) await site.wipe()
    totals[kind] += tried
    const seconds = Math.round((performance.now() - since) / 1000)
    report(`${title}: ${tried} ${kind}, ${amid} of them before its end, in ${seconds} s`)
  }
  await site.end()
}

/** A rig that finds no loss here proves nothing elsewhere. */
async function control(title: string, trial: Trial, site: Site, program: readonly string[]): Promise<void> {
  for (const machine of site.machines) machine.program = program
  await site.wipe()
  await site.whole()
  await site.each((machine) => machine.sync())
  const outcomes: Outcome[] = []
  for await (const outcome of trial(calls, site, 10, diceFor(title))) outcomes.push(outcome)
  const last = outcomes.at(-1)!
  if (last.fault instanceof Loss) {
    totals.controls++
    report(`${title}: fails as it must, for ${last.fault.message}`)
  } else reportFault(title, site, { ...last, fault: last.fault ?? new Error('the control has lost nothing') })
  await site.end()
}

async function tryOut(on: FileSystem): Promise<void> {
  const withoutSyncs = [...BUILT, 'no-syncs']
  await control(`${on}, a peer whose syncs do nothing`, crashImages, await Site.make(1, on), withoutSyncs)
  await control(`${on}, disks that ignore flushes`, cutOfLyingDisks, await Site.make(3, on), BUILT)
  const stories = STORIES.filter(({ name }) => name.includes(plan.story))
  const ofClusters = stories.filter(({ isAlone }) => !isAlone)
  await tell('images', crashImages, stories, on)
  await tell('cuts', cuts, ofClusters, on)
}

report(`seed ${plan.seed}`)
await Promise.all(plan.fileSystems.map(tryOut))
report(
  `${totals.images} crash images, ${totals.cuts} cuts, ${totals.controls} controls, ${totals.faults} faults`,
)
process.exit(totals.faults === 0 ? 0 : 1)
