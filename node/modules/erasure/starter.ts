// Begins the automatic erasures, on the host that `starterOf` names (mesh/registry/erasure.ts).
//
// - [letters-go-before-erasure] The letters of actors that have deleted themselves become stubs before the erasure begins. Otherwise
//   compaction would copy their arguments into new journals, which this erasure spares.

import { dueErasure, starterOf } from '../../../mesh/registry/erasure.ts'
import type { CommandOf } from '../../../mesh/registry/types.ts'
import type { DeadLetters } from '../../kernel/admin/dead-letters.ts'
import type { KernelParts } from '../../kernel/host/kernel-parts.ts'
import { Debounce } from '../../ports/timing.ts'

/** How often the wall clock is checked while an erasure is needed, because the clock may be set. */
const LOOK_MS = 10_000
/** Dead letters that are out of reach hold up the erasure of all other data for this long. */
const LETTERS_MS = 10 * 60_000

export class Starter {
  readonly #parts: KernelParts
  readonly #deadLetters: DeadLetters
  readonly #later: Debounce
  #isStarting = false
  #stopped = false

  constructor(parts: KernelParts, deadLetters: DeadLetters) {
    this.#parts = parts
    this.#deadLetters = deadLetters
    this.#later = new Debounce(parts.clock, LOOK_MS, () => this.look())
  }

  /** Call it when the registry has changed. */
  look(): void {
    const { registry, boot, settings } = this.#parts.mesh
    if (this.#stopped || registry === undefined) return
    const { neededAt, left } = registry.erasure
    if ((neededAt === undefined && !left) || starterOf(registry) !== boot) return
    this.#later.ask(Math.min(LOOK_MS, settings.eraseEveryMs / 20))
    if (this.#isStarting || this.#due() === undefined) return
    this.#isStarting = true
    void this.#start()
      .catch(() => {}) // The mesh has no head at present. The next look tries again.
      .then(() => {
        this.#isStarting = false
      })
  }

  stop(): void {
    this.#stopped = true
    this.#later.stop()
  }

  /** The command that begins the erasure, if one is due, and the last one has ended. */
  #due(): CommandOf<'erase'> | undefined {
    const { mesh } = this.#parts
    const registry = mesh.registry!
    const { left, term } = registry.erasure
    if (left === undefined || (mesh.pointer?.term ?? 0) < term) return undefined
    return dueErasure(registry, mesh.settledWall(), mesh.settings.eraseEveryMs)
  }

  async #start(): Promise<void> {
    const { mesh, logger } = this.#parts
    await this.#deadLetters.eraseDeparted(LETTERS_MS).catch((err: unknown) => {
      if (this.#stopped) return
      logger.warn(
        { err },
        'the dead letters are out of reach, so those of deleted actors stay until the next erasure',
      )
    })
    const due = this.#stopped || starterOf(mesh.registry!) !== mesh.boot ? undefined : this.#due()
    if (due !== undefined) await mesh.command(due) // [letters-go-before-erasure]
  }
}
