// `mesh import`: reads what `mesh export` writes.
//
// An export can have a name several times, and only its last line counts. So the input is read twice: first to check it and to
// find the last lines, and then to import those. Each actor is thus written once, and an import that was interrupted can simply
// be run again.

import { crc32 } from 'node:zlib'
import { rethrowUnless } from '../checkpoint/expected-errors.ts'
import { reasonOf } from '../checkpoint/store/errors.ts'
import { hasCode, MeshError } from '../node/api/errors.ts'
import type { ImportedActor } from '../node/api/inspection.ts'
import { UnfitJson } from '../node/api/read-json.ts'
import { lineAt } from '../node/ops/control/json-bytes.ts'
import { fromLine } from '../node/ops/control/lines.ts'
import { ControlError, type WireError } from '../node/ops/control/wire.ts'
import { printable } from '../node/ops/observe/printable.ts'
import { argument, type CommandRun, type CommandSpec, type CommonOptions } from './helpers/command.ts'
import { UsageError } from './helpers/errors.ts'
import { type ExitCode, exitCodeOf } from './helpers/exit-codes.ts'
import { type Chunks, type LineSource, REQUEST_BYTES, sourceOf } from './helpers/input-lines.ts'
import { type InputObject, objectsIn } from './helpers/input-objects.ts'
import { waitFor } from './helpers/interrupts.ts'
import { count } from './helpers/output.ts'

interface Options extends CommonOptions {
  readonly replace: boolean
}

interface ImportLine {
  /** Where it begins, from 1. */
  readonly n: number
  readonly name: string
  readonly isDeletion: boolean
  readonly json: Buffer
}

interface ImportTotals {
  imported: number
  deleted: number
  skipped: number
  failed: { readonly line: ImportLine; readonly error: WireError }[]
}

/** The lines of a batch are imported side by side, so they share their writes. A line beyond `REQUEST_BYTES` goes alone. */
const BATCH_LINES = 128
/** These errors concern one line. After any other, the following lines would fail as well. */
const OF_ONE_LINE: ReadonlySet<string> = new Set(['BAD_INPUT', 'STATE_FULL', 'TAKEN', 'TOO_LARGE'])

export const importCommand: CommandSpec = {
  usage: 'import <type> [file]',
  summary: 'Create actors from the lines of "mesh export", or replace their states.',
  details: `Without a file, it reads standard input. The lines may also be pretty-printed, or be the items of a JSON array. The last line of a name counts. States of an older version are migrated. If it was interrupted, run it again.

  mesh import Ticket tickets.jsonl

To repair an actor, also one that cannot start:

  mesh export Account/ada > ada.jsonl
  mesh import --replace Account ada.jsonl   (after you have edited the file)

Nothing is imported if a line is malformed, or has a value that would not arrive as it is written. Write a 64-bit ID as a string or as {"$bigint": "…"}, and a date as in ISO 8601, with a zone if it has a time. A line that its class or a unique index refuses is listed, and the others go on. An export has no alarms, workflows, sends or history: a replaced actor keeps its own, and a new one has none. To move those too, restore a backup.`,
  options: (command) => {
    command.option(
      '--replace',
      'overwrite actors that exist, and delete those that a line says are deleted',
      false,
    )
  },
  async run(run) {
    const type = argument(run, 0)
    if (type.includes('/'))
      throw new UsageError(
        `import takes only the type, because the lines have the names: write ${type.split('/')[0]}`,
      )
    await run.services.control(run.options().dataDir).send('GET /v1/status') // before a long input is read in vain
    const read = await repeatable(
      sourceOf(
        run,
        run.args[1],
        'name a file that "mesh export" has written, or pipe its lines into this command',
      ),
    )
    const wanted = await check(read())
    if (wanted.size === 0) await checkType(run, type)
    const outcome: ImportTotals = { imported: 0, deleted: 0, skipped: 0, failed: [] }
    await importAll(run, linesIn(read(), wanted), outcome)
    // A later line may have freed a unique value.
    for (let before = Number.POSITIVE_INFINITY; outcome.failed.length < before;) {
      before = outcome.failed.length
      const { taken = [], other = [] } = Object.groupBy(outcome.failed, ({ error }) =>
        error.code === 'TAKEN' ? 'taken' : 'other',
      )
      outcome.failed = other
      await importAll(
        run,
        taken.map(({ line }) => line),
        outcome,
      )
    }
    return report(run, outcome)
  },
}

/** Without a line, no host would notice a wrong type. `mesh import tickets.jsonl` in a script would then pass for a success. */
async function checkType(run: CommandRun, type: string): Promise<void> {
  const members = await run.services.control(run.options().dataDir).send('GET /v1/members')
  if (members.some(({ types }) => types.includes(type))) return
  throw new MeshError(
    'UNKNOWN_TYPE',
    `the input is empty, and no peer has a class ${type}. Name the type first, and then the file`,
  )
}

/** A pipe can be read only once. It is kept in memory, because no disk should get the states unasked. */
async function repeatable(source: LineSource): Promise<() => Chunks> {
  if (source.isRepeatable) return source.read
  const chunks: Buffer[] = []
  for await (const chunk of source.read()) chunks.push(chunk)
  return () => chunks
}

/** The lines that count, by the number of objects before them. */
type WantedLines = Map<number, Pick<ImportLine, 'name' | 'isDeletion'> & { readonly checksum: number }>

/** Throws UsageError or TOO_LARGE. */
async function check(chunks: Chunks): Promise<WantedLines> {
  const wanted: WantedLines = new Map()
  const last = new Map<string, number>()
  let at = 0
  try {
    for await (const object of objectsIn(chunks)) {
      const { name, state } = actorIn(object)
      wanted.delete(last.get(name) ?? at)
      last.set(name, at)
      wanted.set(at++, { name, isDeletion: state === undefined, checksum: crc32(object.json) })
    }
  } catch (error) {
    rethrowUnless(error, UsageError, MeshError, UnfitJson)
    const message = `${reasonOf(error)}. Nothing was imported`
    throw hasCode(error, 'TOO_LARGE') ? new MeshError('TOO_LARGE', message) : new UsageError(message)
  }
  return wanted
}

/** Its error names the line, and the place in it. */
function actorIn({ line, index, json }: InputObject): ImportedActor {
  const item = index === undefined ? [] : [index]
  try {
    return fromLine(json)
  } catch (error) {
    rethrowUnless(error, UnfitJson, MeshError)
    if (!(error instanceof UnfitJson))
      throw new UsageError(`line ${line}${item.map((at) => `, at [${at}]`)}: ${reasonOf(error)}`)
    const { path, line: within = lineAt(json, path) } = error.fault
    const { code, message } = new UnfitJson({ ...error.fault, path: [...item, ...path] })
    throw new MeshError(code, `line ${line + within - 1}: ${message}`)
  }
}

async function* linesIn(chunks: Chunks, wanted: WantedLines): AsyncGenerator<ImportLine> {
  let at = 0
  for await (const { line: n, json } of objectsIn(chunks)) {
    const checked = wanted.get(at++)
    if (checked === undefined) continue
    if (checked.checksum !== crc32(json))
      throw new UsageError(`line ${n} has changed during the import. Run it again`)
    yield { n, name: checked.name, isDeletion: checked.isDeletion, json }
  }
}

async function importAll(
  run: CommandRun,
  lines: AsyncIterable<ImportLine> | Iterable<ImportLine>,
  outcome: ImportTotals,
): Promise<void> {
  let [batch, bytes] = [[] as ImportLine[], 0]
  for await (const line of lines) {
    if (batch.length === BATCH_LINES || (batch.length > 0 && bytes + line.json.length > REQUEST_BYTES)) {
      await importBatch(run, batch, outcome)
      batch = []
      bytes = 0
    }
    batch.push(line)
    bytes += line.json.length + 1
  }
  if (batch.length > 0) await importBatch(run, batch, outcome)
}

async function importBatch(
  run: CommandRun,
  batch: readonly ImportLine[],
  outcome: ImportTotals,
): Promise<void> {
  const { dataDir, replace } = run.options<Options>()
  const asked = { type: argument(run, 0), lines: batch.map(({ json }) => json), replace }
  const results = await waitFor(
    run,
    run.services.control(dataDir).import(asked),
    `The import stops after line ${batch.at(-1)!.n}, and goes on if you run it again`,
  )
  for (const [at, result] of results.entries()) {
    const line = batch[at]!
    if (typeof result === 'boolean') outcome[!result ? 'skipped' : line.isDeletion ? 'deleted' : 'imported']++
    else if (OF_ONE_LINE.has(result.code)) outcome.failed.push({ line, error: result })
    else
      throw new ControlError({
        ...result,
        message: `the import has stopped at line ${line.n}, and goes on if you run it again: ${result.message}`,
      })
  }
}

function report(run: CommandRun, { failed, ...counts }: ImportTotals): ExitCode | undefined {
  const { json, replace } = run.options<Options>()
  const { imported, deleted, skipped } = counts
  const errors = failed
    .map(({ line: { n, name }, error: { code, message } }) => ({ line: n, name, code, message }))
    .sort((a, b) => a.line - b.line)
  for (const { line, name, message } of json ? [] : errors)
    run.io.err(`mesh: ${printable(`line ${line}, ${argument(run, 0)}/${name}: ${message}`)}\n`)
  const why = replace ? 'deleted already' : 'deleted, or there already: --replace overwrites actors'
  const parts = [
    `imported ${count(imported, 'actor')}`,
    deleted > 0 && `deleted ${deleted}`,
    errors.length > 0 && `${errors.length} failed`,
    skipped > 0 && `skipped ${skipped} (${why})`,
  ]
  run.print({ ...counts, failed: errors }, () => `${parts.filter(Boolean).join(', ')}\n`)
  return errors[0] && exitCodeOf(errors[0].code, { hasBegun: imported + deleted > 0 })
}
