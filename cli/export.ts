// `mesh export`: writes the change feed of a type as JSON lines, or the stored state of one actor.

import { StringDecoder } from 'node:string_decoder'
import { commandLine } from '../node/api/command-line.ts'
import type { ExportEnd } from '../node/modules/queries/index.ts'
import { ControlError } from '../node/ops/control/wire.ts'
import { argument, type CommandRun, type CommandSpec, type CommonOptions } from './helpers/command.ts'
import { InterruptedError, sayIncomplete, UsageError } from './helpers/errors.ts'
import { EXIT, type ExitCode, exitCodeOf } from './helpers/exit-codes.ts'
import type { Io } from './helpers/io.ts'
import { withMajorityNotes } from './helpers/majority-notes.ts'
import { count, wrap } from './helpers/output.ts'
import { parseActor } from './helpers/parse.ts'

interface Options extends CommonOptions {
  readonly after?: string
  readonly follow: boolean
  readonly allowPartial?: boolean
}

const PIECE_BYTES = 2 ** 20

export const exportCommand: CommandSpec = {
  usage: 'export <type>',
  summary: 'Write the states of all actors of a type, or of one, as JSON lines.',
  details: `A line has "name", "cursor", and either "state" with its "version", or "deleted". The last line of a name counts. What JSON lacks is tagged, as in {"$date": "…"}.

  mesh export Ticket > tickets.jsonl
  mesh export Ticket --after "$(tail -1 tickets.jsonl | jq -r .cursor)" >> tickets.jsonl

With <type>/<name>, it writes the state of that actor as it is stored, also if it cannot start. "mesh import" reads both.

  mesh export Account/ada > ada.jsonl

Without --follow, all states are of one moment, with every call that was answered before, and only the exit code 0 says that none is missing, or in an old version because its migration fails. Stored work and dead letters are left behind, and counted on standard error. The results of idempotency keys are left out, so a retry runs again in another mesh. "mesh backup" takes them all. The tags are:

  {"$date": "2030-01-31T00:00:00.000Z"}      a Date
  {"$Instant": "2030-01-31T00:00:00Z"}       and so for each class of Temporal
  {"$URL": text}, {"$RegExp": "/a/i"}        a URL, a RegExp
  {"$Error": {"class": …, "message": …}}     also its name, cause and fields
  {"$bigint": "12"}                          a BigInt
  {"$map": [[key, value]]}                   a Map
  {"$set": [item]}                           a Set
  {"$bytes": base64}, {"$Buffer": base64}    a Uint8Array, a Buffer
  {"$ArrayBuffer": base64}                   an ArrayBuffer
  {"$Float32Array": [1, 2]}                  another typed array
  {"$number": "NaN"}                         NaN, infinities and -0
  {"$undefined": true}                       undefined, or a hole in an array
  {"$actor": [type, name]}                   a reference
  {"$$key": value}                           a key of yours that begins with $

A Temporal value or a RegExp that its text would change, such as a Duration of 1500 milliseconds, has a list of its parts instead.`,
  options: (command) => {
    command
      .option('--after <cursor>', 'only what has changed since the line with this cursor')
      .option('--follow', 'keep writing each change, until Ctrl-C', false)
      .option('--allow-partial', 'exit with 0 also if states are missing, or could not be migrated')
  },
  async run(run) {
    if (argument(run, 0).includes('/')) return exportOne(run)
    const { io } = run
    const { dataDir, after, follow } = run.options<Options>()
    const over = new AbortController()
    const forget = io.onSignal(() => over.abort())
    // A long line takes several turns to write. Neither the next line nor Ctrl-C may come between its pieces.
    let written = Promise.resolve()
    let last: Buffer | undefined
    const write = (line: Buffer): Promise<void> => {
      last = line
      written = written.then(() => writeLine(io, line))
      return written.then(() => io.flushed())
    }
    let end: ExportEnd | undefined
    try {
      const control = run.services.control(dataDir)
      const lines = control.exportType({ type: argument(run, 0), after, follow }, write, over.signal)
      end = await (follow ? withMajorityNotes(run, control, lines) : lines)
    } catch (error) {
      throw follow ? withWayOn(error, last === undefined ? after : cursorOf(last)) : error
    } finally {
      await written.finally(forget)
      await io.flushed()
    }
    if (end !== undefined) return report(run, end)
    if (follow) return EXIT.ok
    throw new InterruptedError('the export has stopped before its end, so states may be missing', [])
  },
}

/** The cursor is a line's last field, so a large state before it is not parsed. */
const cursorOf = (line: Buffer): string =>
  JSON.parse(`{${line.subarray(line.lastIndexOf('"cursor":'))}`).cursor

/** A feed that has lost its node or its mesh can go on later, without a gap. */
function withWayOn(error: unknown, cursor: string | undefined): unknown {
  if (cursor === undefined || !(error instanceof ControlError)) return error
  const code = exitCodeOf(error.code)
  if (code !== EXIT.unavailable && code !== EXIT.notRunning) return error
  const flag = commandLine('--after', [cursor])
  return new ControlError({ ...error.wire, message: `${error.message}. To go on from here, give ${flag}` })
}

function report(run: CommandRun, { leftBehind, nouns, unreadable, unmigrated }: ExportEnd): ExitCode {
  const left = Object.entries(leftBehind).flatMap(([name, number]) =>
    number > 0 ? count(number, nouns?.[name] ?? name.slice(0, -1)) : [],
  )
  const note = `an export has only states, and leaves behind ${left.join(', ')}. "mesh backup" takes them along`
  if (left.length > 0) run.io.err(wrap(note, '  ', 'mesh: '))
  const reasons = unreadable.map((why) => `left out, because its records cannot be read: ${why}`)
  if (unmigrated)
    reasons.push(
      `${count(unmigrated.count, 'state is', 'states are')} written as stored, because the migration fails. --allow-partial accepts that. ${unmigrated.first}`,
    )
  if (reasons.length === 0) return EXIT.ok
  sayIncomplete(run, unreadable.length > 0 ? 'INTERNAL' : 'ACTOR_UNAVAILABLE', reasons)
  return run.options<Options>().allowPartial ? EXIT.ok : EXIT.failed
}

async function exportOne(run: CommandRun): Promise<undefined> {
  const { dataDir, after, follow } = run.options<Options>()
  if (after !== undefined || follow)
    throw new UsageError(
      '--after and --follow are for a whole type. Leave them out, or the name of the actor',
    )
  const { line, notes } = await run.services.control(dataDir).exportActor(parseActor(argument(run, 0)))
  await writeLine(run.io, line)
  for (const note of notes) run.io.err(wrap(note, '  ', 'mesh: '))
  await run.io.flushed()
  return undefined
}

/** In pieces, because a line can be longer than any text. */
async function writeLine(io: Io, line: Buffer): Promise<void> {
  const decoder = new StringDecoder()
  let rest = line
  for (; rest.length > PIECE_BYTES; rest = rest.subarray(PIECE_BYTES)) {
    io.out(decoder.write(rest.subarray(0, PIECE_BYTES)))
    await io.flushed()
  }
  io.out(`${decoder.end(rest)}\n`)
}
