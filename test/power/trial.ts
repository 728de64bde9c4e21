// What the two kinds of trial, images.ts and cuts.ts, have in common.

import { seededRandom } from '../../testnet/random.ts'
import type { Image } from './image.ts'
import type { Site } from './site.ts'
import type { Story } from './stories.ts'

export interface Outcome {
  /** Where the power failed, and what the disks kept. */
  readonly cut: string
  /** False if the act had ended. */
  readonly isAmid: boolean
  /** The disks as the peers found them. */
  readonly images: readonly Image[]
  /** Undefined if all promises were kept. */
  readonly fault: Error | undefined
}

/** Lets the power fail `count` times in the story. It ends at the first fault, after which the site needs a wipe. */
export type Trial = (story: Story, site: Site, count: number, dice: Dice) => AsyncGenerator<Outcome>

export const faultOf = (judgement: Promise<void>): Promise<Error | undefined> =>
  judgement.then(
    () => undefined,
    (error: Error) => error,
  )

export class Dice {
  readonly random: () => number

  constructor(seed: number) {
    this.random = seededRandom(seed)
  }

  below(limit: number): number {
    return Math.floor(this.random() * limit)
  }

  pick<T>(choices: readonly T[]): T {
    return choices[this.below(choices.length)]!
  }

  /** For draws whose number depends on the timing of real processes, and which would otherwise shift all later ones. */
  fork(): Dice {
    return new Dice(this.below(2 ** 32))
  }
}
