// The routes of `mesh export` and `mesh import`. Their lines have states of any size, so no text ever has a whole line.

import { flag, list, optional, text, where } from '../../../checkpoint/shapes.ts'
import type { Change } from '../../api/indexes.ts'
import type { MeshNode } from '../../api/node.ts'
import type { ExportEnd, ExportSince } from '../../modules/queries/feed/export.ts'
import { isList, itemsIn, parseAround } from './json-bytes.ts'
import { fromLine, toLine } from './lines.ts'
import { route, routeInPieces, stream } from './serve.ts'
import { taggedPieces } from './tagged-pieces.ts'
import { errorToWire, filled } from './wire.ts'

const lineInBytes = where<Buffer>(Buffer.isBuffer, 'a line')

function parseImport(json: Buffer): unknown {
  const body = parseAround(json, 'lines')
  const { lines } = body
  return { ...body, lines: Buffer.isBuffer(lines) && isList(lines) ? itemsIn(lines) : undefined }
}

export type ExportOf = (type: string, since?: ExportSince) => AsyncIterable<Change | ExportEnd>

const lineOf = (change: Change): object => ({ ...toLine(change), cursor: change.cursor })

export const lineRoutes = (node: Pick<MeshNode, 'admin' | 'changes'>, exportOf: ExportOf) => ({
  'POST /v1/export': routeInPieces({ type: filled, name: filled }, async ({ type, name }) => {
    const found = await node.admin.actors.state(type, name)
    return taggedPieces({
      line: toLine({ ...found, name }),
      notes: [
        ...found.notes,
        ...(found.taskQueue.length > 0 ? [`left behind: ${found.taskQueue.join('; ')}`] : []),
      ],
    })
  }),
  'POST /v1/changes': stream(
    { type: text(), after: optional(text()), follow: flag },
    ({ type, ...options }, signal) => node.changes(type, { ...options, signal }),
    lineOf,
    taggedPieces,
  ),
  /** The states as of one moment, and then an {@link ExportEnd}. */
  'POST /v1/states': stream(
    { type: text(), after: optional(text()) },
    ({ type, after }, signal) =>
      exportOf(
        type,
        after === undefined
          ? undefined
          : {
              after,
              changesAfter: (cursor) =>
                node.changes(type, { after: cursor, follow: false, allowPartial: true, signal }),
            },
      ),
    (item) => ('leftBehind' in item ? item : lineOf(item)),
    taggedPieces,
  ),
  /** Answers for each line whether it has changed anything, or with its error. No name may come twice. */
  'POST /v1/import': Object.assign(
    route({ type: filled, lines: list(lineInBytes), replace: flag }, ({ type, lines, replace }) =>
      Promise.all(
        lines
          .map(fromLine)
          .map((line) => node.admin.actors.import(type, line, { replace }).catch(errorToWire)),
      ),
    ),
    { parse: parseImport },
  ),
})
