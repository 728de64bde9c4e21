// The lines that `mesh export` writes and `mesh import` reads: one actor each, in tagged JSON.

import { MeshError } from '../../api/errors.ts'
import { checkImported } from '../../api/imported-actor.ts'
import type { ImportedActor } from '../../api/inspection.ts'
import { checkNames } from '../../api/option-names.ts'
import { parseTagged } from './tagged-pieces.ts'

const MEMBERS = {
  name: true,
  version: true,
  state: true,
  args: true,
  fields: true,
  deleted: true,
  cursor: true,
}

/** The value of a line, for `taggedPieces`. */
export const toLine = ({ name, version, state, args = [], fields }: ImportedActor): object =>
  state === undefined
    ? { name, deleted: true }
    : { name, version, state, ...(args.length > 0 && { args }), ...(fields && { fields }) }

/** Throws UnfitJson or BAD_INPUT. Whether the values fit an actor is checked by `admin.actors.import`. */
export function fromLine(json: Buffer): ImportedActor {
  const line = Object(parseTagged(json)) as Readonly<Record<string, unknown>>
  const { name, version, state, args, fields, deleted = false } = line
  // A state that was lost in editing must not pass for a deletion.
  if (typeof name !== 'string' || name === '' || deleted !== (state === undefined))
    throw new MeshError(
      'BAD_INPUT',
      'write {"name":"…","version":0,"state":{…}}, or {"name":"…","deleted":true}',
    )
  checkNames(line, MEMBERS, 'line')
  const actor = { name, version, state, args, fields } as ImportedActor
  if (!deleted) checkImported(actor)
  return actor
}
