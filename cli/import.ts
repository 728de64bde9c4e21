// `mesh import`: reads what `mesh export` writes.
//
// An export can have a name several times, and only its last line counts. So the input is read twice: first to check it and to
// find the last lines, and then to import those. Each actor is thus written once, and an import that was interrupted can simply
// be run again.

import { reasonOf } from '../checkpoint/store/errors.ts'
import { hasCode, MeshError } from '../node/api/errors.ts'
import { trimmed } from '../node/ops/control/json-bytes.ts'
import { fromLine } from '../node/ops/control/lines.ts'
import { ControlError, type WireError } from '../node/ops/control/wire.ts'
import { printable } from '../node/ops/observe/printable.ts'
import { argument, type CommandRun, type CommandSpec, type CommonOptions } from './helpers/command.ts'
import { UsageError } from './helpers/errors.ts'
import { exitCodeOf } from './helpers/exit-codes.ts'
import { type Chunks, type LineSource, lineBatches, REQUEST_BYTES, sourceOf } from './helpers/input-lines.ts'
import { waitFor } from './helpers/interrupts.ts'
import { count } from './helpers/output.ts'

interface Options extends CommonOptions {
  readonly replace: boolean
}

interface ImportLine {
  /** From 1. */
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
const BOM = Buffer.from('\ufeff')

export const importCommand: CommandSpec = {
  usage: 'import <type> [file]',
  summary: 'Create actors from the lines of "mesh export", or replace their states.',
  details: `Without a file, it reads standard input. The last line of a name counts. States of an older version are migrated. If it was interrupted, run it again.

  mesh import Ticket tickets.jsonl

To repair an actor, also one that cannot start:

  mesh export Account/ada > ada.jsonl
  mesh import --replace Account ada.jsonl   (after you have edited the file)

Nothing is imported if a line is malformed. A line that its class or a unique index refuses is listed, and the others go on. An export has no alarms, workflows, sends or history: a replaced actor keeps its own, and a new one has none. To move those too, restore a backup.`,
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
    const last = new Map<string, number>()
    for await (const { name, n } of linesIn(read())) last.set(name, n)
    const outcome: ImportTotals = { imported: 0, deleted: 0, skipped: 0, failed: [] }
    await importAll(run, linesIn(read(), new Set(last.values())), outcome)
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

/** A pipe can be read only once. It is kept in memory, because no disk should get the states unasked. */
async function repeatable(source: LineSource): Promise<() => Chunks> {
  if (source.isRepeatable) return source.read
  const chunks: Buffer[] = []
  for await (const chunk of source.read()) chunks.push(chunk)
  return () => chunks
}

/** `wanted`: only the lines with these numbers. Throws UsageError. */
async function* linesIn(chunks: Chunks, wanted?: ReadonlySet<number>): AsyncGenerator<ImportLine> {
  for await (const batch of lineBatches(chunks))
    for (const { n, bytes } of batch)
      try {
        const line = wanted?.has(n) === false ? undefined : lineOf(bytes, n)
        if (line !== undefined) yield line
      } catch (error) {
        const message = `line ${n}: ${reasonOf(error)}${wanted ? '' : '. Nothing was imported'}`
        throw hasCode(error, 'TOO_LARGE') ? new MeshError('TOO_LARGE', message) : new UsageError(message)
      }
}

/** Undefined for an empty line. */
function lineOf(encoded: Buffer, n: number): ImportLine | undefined {
  const hasBom = BOM.equals(encoded.subarray(0, BOM.length))
  const json = trimmed(encoded.subarray(hasBom ? BOM.length : 0))
  if (json.length === 0) return undefined
  const { name, state } = fromLine(json)
  return { n, name, isDeletion: state === undefined, json }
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

function report(
  run: CommandRun,
  { failed, ...counts }: ImportTotals,
): ReturnType<typeof exitCodeOf> | undefined {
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
  return errors[0] && exitCodeOf(errors[0].code)
}
