// The warnings of all processes on a machine. `status()` answers at once, so the attached processes send theirs to the holder.

import { anything, list, text } from '../../../checkpoint/shapes.ts'
import { isAttached, machineOf, type PeerId } from '../../../mesh/ids.ts'
import type { MeshDriver } from '../../driver/driver.ts'
import { requestType } from '../../driver/mesh-handle.ts'
import type { WarningFields } from './lasting-warnings.ts'
import { answerOnMachine } from './processes.ts'
import type { Warnings } from './warnings.ts'

export const WARNINGS = requestType('warnings', list(text()), anything)

/** A process repeats its warnings each second, and sends nothing if it has none. The holder keeps them for this time. */
const KEPT_MS = 2500

export class MachineWarnings {
  readonly #driver: MeshDriver
  readonly #own: Pick<Warnings, 'full'>
  readonly #received = new Map<PeerId, { readonly at: number; readonly texts: readonly string[] }>()

  constructor(driver: MeshDriver, own: Pick<Warnings, 'full'>) {
    this.#driver = driver
    this.#own = own
    answerOnMachine(
      driver,
      WARNINGS,
      (texts, from) => void this.#received.set(from, { at: driver.now, texts }),
    )
  }

  get full(): WarningFields {
    const own = this.#own.full
    const received = this.#received.values().flatMap(({ texts }) => texts)
    return { ...own, warnings: [...new Set([...own.warnings, ...received])] }
  }

  /** To be called every second. */
  look(): void {
    const { self, now } = this.#driver
    for (const [peer, { at }] of this.#received) if (now - at > KEPT_MS) this.#received.delete(peer)
    // A silent holder would read the warnings about itself only when they are over.
    const texts =
      isAttached(self) && this.#driver.silentHolder?.() === undefined ? this.#own.full.warnings : []
    if (texts.length > 0) this.#driver.ask(machineOf(self), WARNINGS, texts, KEPT_MS).catch(() => {})
  }
}
