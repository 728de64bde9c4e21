// The lines that `mesh export` writes and `mesh import` reads: one actor each, in tagged JSON.

import { MeshError } from '../../api/errors.ts'
import type { ImportedActor } from '../../api/inspection.ts'
import { checkNames } from '../../api/option-names.ts'
import { fromTagged, toTagged } from './tagged.ts'

const MEMBERS = {
  name: true,
  version: true,
  state: true,
  args: true,
  fields: true,
  deleted: true,
  cursor: true,
}

export const toLine = ({ name, version, state, args = [], fields }: ImportedActor): object =>
  state === undefined
    ? { name, deleted: true }
    : { name, version, state: toTagged(state), ...(args.length > 0 && { args: toTagged(args) }), fields }

/** Throws BAD_INPUT. Whether the values fit an actor is checked by `admin.actors.import`. */
export function fromLine(json: unknown): ImportedActor {
  const line = Object(json) as Readonly<Record<string, unknown>>
  const { name, version, state, args, fields, deleted = false } = line
  // A state that was lost in editing must not pass for a deletion.
  if (typeof name !== 'string' || deleted !== (state === undefined))
    throw new MeshError(
      'BAD_INPUT',
      'write {"name":"…","version":0,"state":{…}}, or {"name":"…","deleted":true}',
    )
  checkNames(line, MEMBERS, 'line')
  return { name, version, state: fromTagged(state), args: fromTagged(args), fields } as ImportedActor
}
