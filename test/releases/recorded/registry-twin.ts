// Applies the same blocks of a registry log with the code of a release and with the present code.

import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect } from 'vitest'
import { oldRulesOf } from '../../../checkpoint/old-formats/0.4-registry.ts'
import { decode, encode } from '../../../checkpoint/records/codec.ts'
import * as presentApply from '../../../mesh/registry/apply.ts'
import * as presentBlocks from '../../../mesh/registry/blocks.ts'
import type { RegistryTable } from '../../../mesh/registry/state.ts'
import type { IssuedCommand } from '../../../mesh/registry/types.ts'
import { installed, type Release } from '../installed.ts'

type RegistryCode = typeof presentApply & typeof presentBlocks

export async function registryCodeOf(release: Release): Promise<RegistryCode> {
  const folder = join(await installed(release), 'mesh/registry')
  const load = (name: string): Promise<object> => import(pathToFileURL(join(folder, name)).href)
  return { ...(await load('apply.ts')), ...(await load('blocks.ts')) } as RegistryCode
}

class Replay {
  table: RegistryTable | undefined
  readonly #code: RegistryCode
  readonly #reader: presentBlocks.BlockReader

  constructor(code: RegistryCode) {
    this.#code = code
    this.#reader = new code.BlockReader({ encode, decode, oldRulesOf })
  }

  add(block: Uint8Array): readonly IssuedCommand[] {
    const read = this.#reader.next(block)
    if (read && 'table' in read) this.table = read.table
    const commands = read && 'commands' in read ? read.commands : []
    for (const issued of commands) this.#code.applyIssued(this.table!, issued)
    return commands
  }

  /** All that says where records are and who may write them. Reports and the texts of refusals differ between releases. */
  get facts(): unknown {
    if (this.table === undefined) return undefined
    const { shards, journals, boots, peers, erasure, access, nextOrdinal, droppedEpoch, copies, stamp } =
      this.table
    return {
      shards: [...shards.values()].map(({ options, recoveries: _, ...shard }) => ({
        ...shard,
        class: options.class,
      })),
      types: [...shards.types],
      journals: [...journals.values()],
      boots: [...boots.values()],
      peers: [...peers.values()],
      rest: { erasure, access, nextOrdinal, droppedEpoch, copies, stamp },
    }
  }
}

export class RegistryTwin {
  readonly #old: Replay
  readonly #present = new Replay({ ...presentApply, ...presentBlocks })

  constructor(code: RegistryCode) {
    this.#old = new Replay(code)
  }

  get oldTable(): RegistryTable {
    return this.#old.table!
  }
  get presentTable(): RegistryTable {
    return this.#present.table!
  }

  /** Fails if the two tables differ afterwards. Returns the commands of the block. */
  add(block: Uint8Array): readonly IssuedCommand[] {
    const commands = this.#old.add(block)
    this.#present.add(block)
    expect(this.#present.facts, JSON.stringify(commands)).toEqual(this.#old.facts)
    return commands
  }
}
