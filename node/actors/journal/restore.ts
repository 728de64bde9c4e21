// Finds an actor's state at a new home. It tries the actor's sources: the newest epoch first, and within an epoch the
// newest journal first. The first source with a record of its epoch wins. If there is none, the actor never wrote
// anything, and begins with its arguments.

import type { Slicing } from '../../../checkpoint/records/actor-log.ts'
import type { Keyring } from '../../../checkpoint/records/keyring.ts'
import type { MakeRef } from '../../../checkpoint/records/reference.ts'
import { type Replayed, replaying } from '../../../checkpoint/records/replay.ts'
import { inSlices } from '../../../checkpoint/records/slices.ts'
import type { ActorEntry, Source } from '../../../mesh/registry/types.ts'
import type { JournalReader } from './journal-reader.ts'
import type { Passive } from './passive.ts'

export interface RestoredFrom extends Replayed {
  readonly source: Source
}

export interface RestoringServices {
  readonly reader: JournalReader
  readonly makeRef: MakeRef
  readonly slicing: Pick<Slicing, 'pause'>
}

/** Resolves with undefined if nothing was ever written. Throws SourceUnreachable if a source cannot be read at present. */
export async function restore(
  { reader, makeRef, slicing }: RestoringServices,
  entry: ActorEntry,
  cipher: Keyring | undefined,
): Promise<RestoredFrom | undefined> {
  const sources = [...entry.sources].sort((a, b) => b.epoch - a.epoch || b.order - a.order)
  for (const source of sources) {
    const life = { actor: entry.key, incarnation: entry.incarnation, epoch: source.epoch }
    const blocks = source.length === 0 ? [] : await reader.read(source, life)
    const restored = await inSlices(replaying(life, blocks, makeRef, cipher), slicing.pause)
    if (restored !== undefined) return { ...restored, source }
  }
  return undefined
}

/** Reads the state of an actor that was passivated here from this store's own copy. */
export async function readBack(
  { reader, makeRef, slicing }: RestoringServices,
  { key, incarnation, epoch }: ActorEntry,
  { journal, index, sequence }: Passive,
  cipher: Keyring | undefined,
): Promise<Replayed> {
  const life = { actor: key, incarnation, epoch }
  const blocks = await reader.readSnapshot(journal, index, life)
  const restored = await inSlices(replaying(life, blocks, makeRef, cipher), slicing.pause)
  if (restored?.sequence === sequence) return restored
  throw new Error(`record ${sequence} of ${key} is not in block ${index} of ${journal}, where it was written`)
}
