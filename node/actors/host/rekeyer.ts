// During a change of the encryption key, gives the new key to the first arguments in the entries of the actors here,
// because the head need not have a key. It works from the registry, so it continues after any interruption.

import type { BootId } from '../../../mesh/ids.ts'
import { hasOldInit } from '../../../mesh/registry/keys.ts'
import type { Command } from '../../../mesh/registry/types.ts'
import { sleep } from '../../timing.ts'
import type { HomeServices } from '../activation/services.ts'

/** Keeps a command much smaller than a registry block. Each actor counts with at least 512 bytes. */
const COMMAND_BYTES = 256 * 1024
const ACTOR_BYTES = 512
const RETRY_MS = 1000

type Rekey = Command & { readonly kind: 'rekey' }

export interface RekeyerInit extends Pick<HomeServices, 'mesh' | 'clock' | 'cipher'> {
  readonly boot: BootId
}

export class Rekeyer {
  readonly #init: RekeyerInit
  #isWorking = false
  #stopped = false

  constructor(init: RekeyerInit) {
    this.#init = init
  }

  /** The registry has changed. */
  look(): void {
    if (!this.#isWorking) void this.#work()
  }

  stop(): void {
    this.#stopped = true
  }

  async #work(): Promise<void> {
    const { mesh, clock } = this.#init
    this.#isWorking = true
    for (let command = this.#next(); command !== undefined; command = this.#next()) {
      const result = await mesh.command(command).catch(() => undefined) // no head at present
      if (result?.ok !== true && !this.#stopped) await sleep(clock, RETRY_MS)
    }
    this.#isWorking = false
  }

  #next(): Rekey | undefined {
    const { mesh, cipher, boot } = this.#init
    const { registry } = mesh
    if (this.#stopped || registry?.keyChange === undefined || cipher === undefined) return undefined
    if (cipher.keyId !== registry.keyId) return undefined // a later boot of this peer has brought the new key
    const actors: Rekey['actors'][number][] = []
    let bytes = 0
    for (const entry of registry.actors.values()) {
      if (entry.home !== boot || !hasOldInit(registry, entry)) continue
      const { key: actor, incarnation, init } = entry
      try {
        actors.push({ actor, incarnation, init: cipher.reencrypt({ what: 'init', actor }, init) })
      } catch {
        continue // Such an actor does not start either. The change waits for it, and the status names it.
      }
      bytes += ACTOR_BYTES + init.length
      if (bytes >= COMMAND_BYTES) break
    }
    return actors.length === 0 ? undefined : { kind: 'rekey', keyId: cipher.keyId, actors }
  }
}
