// Runs the real code of the last release beside a simulated mesh, for as long as that release could be one of its peers.
//
// It checks [write-by-mesh-version]: the last release computes the same results and the same table from each committed block,
// and can read each message. At run time, peers compare only a checksum of the owners.

import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import type { LogKey } from '../../mesh/ids.ts'
import type { MeshMessage } from '../../mesh/messages.ts'
import * as apply from '../../mesh/registry/apply.ts'
import * as blocks from '../../mesh/registry/blocks.ts'
import * as state from '../../mesh/registry/state.ts'
import type { CommandResult } from '../../mesh/registry/types.ts'
import { OLDEST_VERSION } from '../../mesh/versions.ts'
import * as codec from '../../node/net/transport/codec.ts'
import { installed, LAST_RELEASE } from '../../test/releases/installed.ts'
import type { SimPeer } from '../../testnet/in-process/mesh.ts'

const PRESENT = { ...apply, ...blocks, ...state, ...codec }
export type RegistryCode = typeof PRESENT

export async function lastRelease(): Promise<RegistryCode> {
  const folder = await installed(LAST_RELEASE)
  const files = [
    'mesh/registry/apply',
    'mesh/registry/blocks',
    'mesh/registry/state',
    'node/net/transport/codec',
  ]
  return Object.assign({}, ...(await Promise.all(files.map((file) => import(join(folder, `${file}.ts`))))))
}

/** One release's table for one log of the registry. */
class Replay {
  table: state.RegistryTable | undefined
  readonly #code: RegistryCode
  readonly #reader: blocks.BlockReader

  constructor(code: RegistryCode) {
    this.#code = code
    this.#reader = new code.BlockReader(code.registryCodec)
  }

  /** What the block results in. */
  next(block: Uint8Array): Record<string, unknown> {
    const read = this.#reader.next(block)
    if (read && 'table' in read) this.table = read.table
    const { table } = this
    if (table === undefined) return {}
    const commands = read && 'commands' in read ? read.commands : []
    const results: CommandResult[] = commands.map((issued) => this.#code.applyIssued(table, issued))
    const encoded = this.#code.encodeRegistry(table) as object
    return { ...encoded, results, commands: commands.map(({ command }) => command.kind) }
  }
}

export class Shadow {
  readonly wrong: string[] = []
  /** The number of blocks that both releases have applied. */
  compared = 0
  readonly #last: RegistryCode
  readonly #logs = new Map<LogKey, { length: number; readonly present: Replay; readonly last: Replay }>()

  constructor(last: RegistryCode) {
    this.#last = last
  }

  watch({ driver }: SimPeer): void {
    driver.onRegistry(() => this.#follow(driver.pointer!.key, driver.registryBlocks))
  }

  /** Call it for each message whose sender has no mark yet. */
  sent(message: MeshMessage): void {
    const bytes = codec.registryCodec.encode(message)
    this.#last.decodeMeshMessage(this.#last.registryCodec.decode(bytes), (why) =>
      this.#report(`cannot read the message "${message.kind}": ${why}`),
    )
  }

  #follow(key: LogKey, committed: readonly Uint8Array[]): void {
    const log = this.#logs.get(key) ?? {
      length: 0,
      present: new Replay(PRESENT),
      last: new Replay(this.#last),
    }
    this.#logs.set(key, log)
    for (const block of committed.slice(log.length)) {
      log.length++
      const present = log.present.next(block)
      if ((log.present.table?.nextVersion ?? 0) > OLDEST_VERSION) continue
      const last = log.last.next(block)
      const differing = Object.keys({ ...present, ...last }).filter(
        (field) => !isDeepStrictEqual(present[field], last[field]),
      )
      if (differing.length > 0)
        this.#report(`computes other ${differing.join(', ')} from ${present.commands}`)
      this.compared++
    }
  }

  /** Only the first difference is of interest, because the tables stay apart. */
  #report(what: string): void {
    if (this.wrong.length === 0) this.wrong.push(`[write-by-mesh-version] ${LAST_RELEASE} ${what}`)
  }
}
