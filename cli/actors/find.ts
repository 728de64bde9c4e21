// `mesh actors find`: lists or counts the rows of an index.

import { setTimeout as sleep } from 'node:timers/promises'
import { commandLine } from '../../node/api/command-line.ts'
import type { IndexStatus } from '../../node/api/indexes.ts'
import type { AnswerOf } from '../../node/ops/control/routes.ts'
import { ControlError } from '../../node/ops/control/wire.ts'
import { printable } from '../../node/ops/observe/printable.ts'
import { argument, type CommandRun, type CommandSpec, type CommonOptions } from '../helpers/command.ts'
import { count, table, wrap } from '../helpers/output.ts'
import { parseArgument, parseCount } from '../helpers/parse.ts'
import { parseDuration } from '../helpers/parse-time.ts'

interface Options extends CommonOptions, Readonly<Partial<Record<(typeof BOUNDS)[number], string>>> {
  readonly reverse: boolean
  readonly limit?: number
  readonly after?: string
  readonly count: boolean
  readonly allowPartial?: boolean
  readonly timeout?: number
}

const BOUNDS = ['gt', 'gte', 'lt', 'lte'] as const
const WAIT_MS = 30_000
const LOOK_MS = 1000
/** Of a cell, without --verbose. */
const CHARACTERS = 60

export const findCommand: CommandSpec = {
  usage: 'find <type> <index> [prefix...]',
  summary: 'Find actors by an index of their type.',
  details: `[prefix...] are the first parts of the key, and the bounds apply to the part after them. Each is JSON; a bare word is a string, and a date is {"$date": "2030-01-31"}.

  mesh actors find Ticket mine ada --reverse --limit 20
  mesh actors find Order byTotal --gte 100 --count`,
  options: (command) => {
    command
      .option('--gt <key>', 'only keys above this')
      .option('--gte <key>', 'only keys from this on')
      .option('--lt <key>', 'only keys below this')
      .option('--lte <key>', 'only keys up to this')
      .option('--reverse', 'the highest key first', false)
      .option('--limit <n>', 'rows of a page (default 100)', (text) => parseCount(text, '--limit', 1, 1000))
      .option('--after <next>', 'go on after the page that has printed this')
      .option('--count', 'print only the number of rows in the range', false)
      .option('--allow-partial', 'answer also while rows may be missing or old')
      .option('--timeout <time>', 'wait this long for an index that is not ready (default 30s)', (text) =>
        parseDuration(text, '--timeout'),
      )
  },
  async run(run) {
    const options = run.options<Options>()
    const { dataDir, reverse, limit, after, allowPartial, verbose } = options
    const client = run.services.control(dataDir)
    const index = { type: argument(run, 0), index: argument(run, 1) }
    const [gt, gte, lt, lte] = BOUNDS.map((name) => options[name] && parseArgument(options[name]))
    const range = {
      ...index,
      prefix: [run.args[2] ?? []].flat().map(parseArgument),
      gt,
      gte,
      lt,
      lte,
      allowPartial,
    }
    await untilReady(run, index)
    if (options.count) {
      const counted = await client.send('POST /v1/index/count', range)
      run.print(counted, () => `${counted.count}\n`)
    } else {
      const page = await client.send('POST /v1/index/page', { ...range, reverse, limit, after })
      const { rows, next, incomplete } = page
      run.print({ rows, next, ...(incomplete && { incomplete }) }, () => textOf(index.type, page, verbose))
    }
    await run.io.flushed()
    return undefined
  },
}

async function untilReady(
  run: CommandRun,
  asked: { readonly type: string; readonly index: string },
): Promise<void> {
  const { dataDir, json, timeout = WAIT_MS } = run.options<Options>()
  const deadline = performance.now() + timeout
  const control = run.services.control(dataDir).until(deadline)
  const title = `${asked.type}.indexes.${asked.index}`
  const notReady = (message: string): ControlError =>
    new ControlError({ code: 'INDEX_NOT_READY', message: `${message}. --timeout waits longer` })
  for (let said = ''; ;) {
    const status = await control.send('POST /v1/index/status', asked).catch((error: ControlError) => {
      if (error.code !== 'NO_ANSWER' || performance.now() < deadline) throw error
      throw notReady(`${title} has not answered in time. "mesh status" says if the mesh is in trouble`)
    })
    const { ready, rows, why } = status
    if (ready) return run.io.err(caveats(asked.type, status))
    const message = `${title} is not ready, with ${count(rows, 'row')} so far: ${why}`
    const leftMs = deadline - performance.now()
    if (leftMs <= 0) throw notReady(message)
    if (!json && message !== said) run.io.err(`${printable(message)}\n`)
    said = message
    await sleep(Math.min(LOOK_MS, leftMs))
  }
}

/** Rows that are not what the present code makes of their states. */
function caveats(type: string, { failed, failures: [first] = [], outdated }: IndexStatus): string {
  const notes = [
    failed &&
      `the index fails for ${count(failed, 'actor')}, whose rows are old or missing. "${commandLine('mesh actors migrate', [type])}" has the list${first ? `. ${type}/${first.name}: ${first.why}` : ''}`,
    outdated && `${count(outdated, 'actor still has', 'actors still have')} the rows of another version`,
  ]
  return notes.map((note) => (note ? wrap(`note: ${note}`, '  ', '') : '')).join('')
}

function textOf(
  type: string,
  { rows, columns, next }: AnswerOf<'POST /v1/index/page'>,
  isWhole: boolean,
): string {
  if (rows.length === 0)
    return `no rows. Parts of a key match by type too: 7, '"7"', '{"$date": "2030-01-31"}'\n`
  const cut = (text: string) =>
    isWhole || text.length <= CHARACTERS ? text : `${text.slice(0, CHARACTERS)}…`
  const all = [
    { title: 'actor', value: (n: number) => `${type}/${rows[n]!.name}` },
    ...columns.map(({ title, cells }) => ({ title: printable(title), value: (n: number) => cut(cells[n]!) })),
  ]
  return `${table([...rows.keys()], all, { isWide: true })}${next ? `There are more: add --after ${next}\n` : ''}`
}
