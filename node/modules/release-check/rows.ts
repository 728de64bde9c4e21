// Digests of the rows that a release makes of the states in a backup. The old and the new release see the same states, so
// different digests mean that the code makes other rows, and never that an actor has changed meanwhile.

import { hash } from 'node:crypto'
import { encode } from '../../../checkpoint/records/codec.ts'
import type { ReplayedActor } from '../../../checkpoint/records/replay.ts'
import { capabilityAt } from '../../../mesh/capabilities.ts'
import { type ActorKey, nameOfActor, typeOfActor } from '../../../mesh/ids.ts'
import { migrationsIn } from '../../../mesh/registry/migrations.ts'
import type { ArchiveAddress } from '../../api/archive.ts'
import { MeshError } from '../../api/errors.ts'
import { runAppCode, startOf } from '../../kernel/call/app-code.ts'
import { inPresentShape } from '../../kernel/execute/migration.ts'
import type { KernelParts } from '../../kernel/host/kernel-parts.ts'
import { isReserved } from '../../kernel/type/reserved.ts'
import type { TypeInfo } from '../../kernel/type/type-info.ts'
import { actorsIn } from '../past/backup/backed-up-actors.ts'
import { entriesIn } from '../queries/rows/index-entries.ts'
import type { Entries } from '../queries/rows/indexes.ts'
import { indexesOf } from '../queries/rows/indexes.ts'

/** What a release declares, by type. */
export type Outline = readonly {
  readonly type: string
  readonly version: number
  readonly indexes: readonly {
    readonly name: string
    readonly definition: string
    readonly isUnique: boolean
  }[]
}[]

export const outlineOf = (types: readonly TypeInfo[]): Outline =>
  types
    .filter(({ name }) => !isReserved(name))
    .map((info) => ({
      type: info.name,
      version: info.version,
      indexes: indexesOf(info).map(({ name, definition, isUnique }) => ({ name, definition, isUnique })),
    }))

/** The rows of one actor in one index. */
export type RowDigests = readonly [index: string, keys: string, values: string]

/** 96 bits: among a billion values, two are mistaken for each other less than once in a billion checks. */
export const digestOf = (data: string | Uint8Array): string => hash('sha256', data, 'base64url').slice(0, 16)

export function digestsOf(index: string, entries: Entries): RowDigests {
  const keys = [...entries.keys()].sort()
  return [index, digestOf(JSON.stringify(keys)), digestOf(encode(keys.map((key) => entries.get(key)![1])))]
}

/** What a running peer tells a check: first its release, and then the actors. */
export type RunningRows =
  | { readonly outline: Outline; readonly migrating: readonly { type: string; version: number }[] }
  | { readonly actor: ActorKey; readonly rows: readonly RowDigests[] }

/** The rows that this peer's classes of these types make. `directory` is for a temporary file. Throws BAD_INPUT if only other peers have their indexes. */
export async function* runningRows(
  parts: KernelParts,
  directory: string,
  backup: ArchiveAddress,
  wanted: readonly string[],
  signal: AbortSignal,
): AsyncGenerator<RunningRows> {
  const { mesh, types, makeRef, clock, pause, hosting, checkOpen } = parts
  await mesh.catchUp()
  for (const type of wanted.filter((each) => types.find(each) === undefined)) {
    const host = mesh.registry!.peers.values().find((peer) => capabilityAt(peer, type)?.indexes)
    if (host !== undefined)
      throw new MeshError(
        'BAD_INPUT',
        `this peer has no class of ${type}, so it cannot tell whether its rows would change. Check through ${host.name}, or name the running release with --old`,
      )
  }
  const migrations = migrationsIn(mesh.registry!)
  yield {
    outline: outlineOf(types.all),
    migrating: migrations
      .filter(({ phase }) => phase === 'waiting' || phase === 'running')
      .map(({ type, version }) => ({ type, version })),
  }

  const indexed = new Set(wanted.filter((type) => indexesOf(types.find(type)).length > 0))
  if (indexed.size === 0) return
  const converted = new Set(migrations.flatMap(({ type, phase }) => (phase === 'done' ? type : [])))
  // The constructor of a class with isolation costs a worker, so it runs only where it may be needed.
  const stateOf = async (
    info: TypeInfo,
    actor: ActorKey,
    stored: ReplayedActor,
  ): Promise<object | undefined> => {
    if (converted.has(info.name)) return stored.state
    const construct = (init: Uint8Array) => hosting().initialState(info, startOf(actor), init)
    const convert = () => inPresentShape(info, stored, makeRef, clock, construct)
    return (await runAppCode({}, convert).catch(() => {}))?.state
  }
  const spend = (records: number, bytes: number): unknown => {
    checkOpen()
    signal.throwIfAborted()
    return mesh.background.spendAwaited('backfill', records, bytes)
  }
  const isWanted = (type: string): boolean => indexed.has(type)
  for await (const [actor, stored] of actorsIn(backup, { makeRef, pause, spend, isWanted, directory })) {
    if (stored instanceof Error || stored.absence !== undefined) continue
    const info = types.find(typeOfActor(actor))!
    const state = await stateOf(info, actor, stored)
    if (state === undefined) continue
    const rows = indexesOf(info).flatMap((index) => {
      const entries = entriesIn(index, state, nameOfActor(actor), {})
      return entries instanceof Error ? [] : [digestsOf(index.name, entries)]
    })
    yield { actor, rows }
    await spend(1 + rows.length, stored.bytes)
  }
}
