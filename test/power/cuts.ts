// Cuts: one, two or all three machines of a running cluster lose their power together, as one of their disks gets a flush.

import { crashImage, type DiskState, TEARS } from './image.ts'
import type { Machine } from './machine.ts'
import { inTime, type Site } from './site.ts'
import { judge, type Scene, type Story, stage } from './stories.ts'
import { type Dice, faultOf, type Outcome } from './trial.ts'

interface Cut {
  readonly flushes: number
  readonly disks: Promise<readonly DiskState[]>
}

/** Cuts the victims at the given flush of the first one, or at the end of the act. The act goes on where it can. */
async function cutDuring(scene: Scene, victims: readonly Machine[], flush: number) {
  let cut: Cut | undefined
  const wasCut = Promise.withResolvers<void>()
  let flushes = 0
  function cutNow(): Cut {
    cut ??= { flushes, disks: Promise.all(victims.map((machine) => machine.cut())) }
    wasCut.resolve()
    return cut
  }
  victims[0]!.disk.beforeFlush = () => {
    if (++flushes === flush) cutNow()
  }
  const acting = scene.act()
  await Promise.race([wasCut.promise, acting])
  return { ...cutNow(), actEnded: Promise.allSettled([acting]) }
}

async function cutOnce(story: Story, site: Site, dice: Dice, isControl: boolean): Promise<Outcome> {
  const { machines } = site
  const start = dice.below(machines.length)
  // Most cuts take all machines, because a survivor would make up for what the others have lost.
  const size = isControl ? machines.length : dice.pick([1, 2, 3, 3, 3])
  const victims = [...machines, ...machines].slice(start, start + size)
  const tears = victims.map(() => (isControl ? 'no write' : dice.pick(TEARS)))
  const flush = isControl ? Number.POSITIVE_INFINITY : 1 + dice.below(story.flushes)
  // For the same reason, two machines often have to show all the data before the third is back.
  const isOneLate = dice.random() < 0.5 && size === machines.length && !story.isFromScratch
  const { random } = dice.fork()

  const scene = await stage(story, site)
  if (isControl)
    await site.each(async (machine) => {
      await machine.sync()
      machine.disk.ignoresFlushes = true
    })
  const { flushes, disks, actEnded } = await cutDuring(scene, victims, flush)
  const images = (await disks).map((disk, n) => crashImage(disk, tears[n]!, random))

  async function recover(): Promise<void> {
    await Promise.all(victims.map((machine, n) => machine.powerOn(images[n]!)))
    await site.start(isOneLate ? victims.slice(1) : machines)
    await inTime('the end of the interrupted calls', actEnded)
    if (isOneLate) await inTime('the check on two machines', site.verify(victims[1]))
    await judge(scene, site)
  }
  const isAmid = flushes === flush
  const when = isAmid ? `at flush ${flush}` : `after all ${flushes} flushes`
  const kept = victims.map((machine, n) => `machine ${machines.indexOf(machine) + 1} keeping ${tears[n]}`)
  const cut = [when, ...kept, ...(isOneLate ? ['the first of them back late'] : [])].join(', ')
  return { cut, isAmid, images, fault: await faultOf(recover()) }
}

export const cutsIn = (story: Story, count: number): number => (story.isCheap ? 4 * count : count)

export async function* cuts(story: Story, site: Site, count: number, dice: Dice): AsyncGenerator<Outcome> {
  for (let n = 0; n < cutsIn(story, count); n++) {
    const outcome = await cutOnce(story, site, dice, false)
    yield outcome
    if (outcome.fault !== undefined) return
  }
}

/** One cut of all machines, whose disks have ignored the flushes of the act. */
export async function* cutOfLyingDisks(
  story: Story,
  site: Site,
  _count: number,
  dice: Dice,
): AsyncGenerator<Outcome> {
  yield await cutOnce(story, site, dice, true)
}
