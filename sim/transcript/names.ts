// Short, stable names for long IDs: `b.2` is the second boot of b, `registry#3` the registry log of term 3, and
// `journal of b #1` the first journal that b has opened under any boot.

import {
  type ActorKey,
  type BootId,
  type LogKey,
  nameOfActor,
  type PeerId,
  peerOfBoot,
} from '../../mesh/ids.ts'
import type { MeshMessage } from '../../mesh/messages.ts'
import type { RegistryState } from '../../mesh/registry/types.ts'

export class Names {
  readonly #boots = new Map<BootId, string>()
  readonly #logs = new Map<LogKey, string>()
  /** Number of uses of each name, which becomes part of the next one. */
  readonly #given = new Map<string, number>()

  /** The actors that the script has called. */
  readonly actors = new Set<ActorKey>()

  /** A shard is named after its actors. */
  shard(key: ActorKey, { shards }: RegistryState): string {
    const names = [...this.actors].filter((actor) => shards.keyOf(actor) === key).map(nameOfActor)
    return names.length === 0 ? key : `the shard of ${names.join(' and ')}`
  }

  boot(boot: BootId): string {
    let name = this.#boots.get(boot)
    if (name === undefined) {
      const peer: PeerId = peerOfBoot(boot)
      name = `${peer}.${this.#next(peer)}`
      this.#boots.set(boot, name)
    }
    return name
  }

  /** The boot with that name. */
  bootOf(name: string): BootId | undefined {
    for (const [boot, given] of this.#boots) if (given === name) return boot
    return undefined
  }

  log(key: LogKey): string {
    return this.#logs.get(key) ?? this.#name(key, `log #${this.#next('log')}`)
  }

  /** Two candidates may each write a log for the same term. The name of the second one has a number in brackets. */
  registryLog(key: LogKey, term: number): string {
    const known = this.#logs.get(key)
    if (known !== undefined) return known
    const name = `registry#${term}`
    const count = this.#next(name)
    return this.#name(key, count === 1 ? name : `${name}(${count})`)
  }

  isRegistry(key: LogKey): boolean {
    return this.#logs.get(key)?.startsWith('registry#') === true
  }

  /** Assigns names to the logs in a message. */
  learn(message: MeshMessage): void {
    if (message.kind === 'accept') this.registryLog(message.successor.key, message.successor.term)
    else if (message.kind === 'pointer') this.registryLog(message.pointer.key, message.pointer.term)
    else if (message.kind === 'append' && message.class === 'registry')
      this.registryLog(message.log, message.ordinal)
  }

  learnJournals({ journals }: RegistryState): void {
    for (const { key, boot } of [...journals.values()].sort((one, two) => one.ordinal - two.ordinal)) {
      if (this.#logs.has(key)) continue
      const of = `journal of ${peerOfBoot(boot)}`
      this.#name(key, `${of} #${this.#next(of)}`)
    }
  }

  #name(key: LogKey, name: string): string {
    this.#logs.set(key, name)
    return name
  }

  #next(prefix: string): number {
    const count = (this.#given.get(prefix) ?? 0) + 1
    this.#given.set(prefix, count)
    return count
  }
}
