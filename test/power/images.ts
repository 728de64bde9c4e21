// Crash images: one machine acts a story out once, undisturbed. Its disk's state is kept at some flushes, with all that had
// been answered by then. Afterwards, a peer starts on what a cut would have left of each.

import { crashImage, type DiskState, TEARS } from './image.ts'
import type { Promises, Site } from './site.ts'
import { judge, type Scene, type Story, stage } from './stories.ts'
import { type Dice, faultOf, type Outcome } from './trial.ts'

interface Moment {
  readonly name: string
  readonly disk: DiskState
  readonly promises: Promises
}

/** At most `count` moments: the end of the act, and an even sample of its flushes (reservoir sampling). */
async function record(scene: Scene, site: Site, count: number, dice: Dice): Promise<readonly Moment[]> {
  const { disk } = site.first
  const now = (name: string): Moment => ({ name, disk: disk.state(), promises: site.promises })
  const sample: Moment[] = []
  let flushes = 0
  disk.beforeFlush = () => {
    flushes++
    const slot = flushes < count ? flushes - 1 : dice.below(flushes)
    if (slot < count - 1) sample[slot] = now(`at flush ${flushes}`)
  }
  await scene.act()
  disk.beforeFlush = undefined
  return [now(`after all ${flushes} flushes`), ...sample]
}

export async function* crashImages(
  story: Story,
  site: Site,
  count: number,
  dice: Dice,
): AsyncGenerator<Outcome> {
  const scene = await stage(story, site)
  const moments = await record(scene, site, count, dice.fork())
  const machine = site.first
  // Backwards, so that the next story continues from the end of this one.
  for (let n = count - 1; n >= 0; n--) {
    const { name, disk, promises } = moments[n % moments.length]!
    const tear = dice.pick(TEARS)
    const image = crashImage(disk, tear, dice.fork().random)
    await machine.leave()
    await machine.unmount()
    site.promises = promises
    const fault = await faultOf(machine.powerOn(image).then(() => judge(scene, site)))
    yield { cut: `${name}, keeping ${tear}`, isAmid: n % moments.length > 0, images: [image], fault }
    if (fault !== undefined) return
  }
}
