// `mesh submit`: starts a job of a pool, with one input from each line.
//
// The inputs travel in pages, so their number has no limit. A file is checked to its end before the first page leaves. A pipe
// cannot be, so its job keeps the lines before a wrong one, and goes on when the same lines are submitted again.

import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { rethrowUnless } from '../checkpoint/expected-errors.ts'
import { reasonOf } from '../checkpoint/store/errors.ts'
import { commandLine } from '../node/api/command-line.ts'
import type { PoolProgress } from '../node/api/pools.ts'
import { isNotJson, readJson, UnfitJson } from '../node/api/read-json.ts'
import { fromTagged } from '../node/ops/control/tagged.ts'
import { ControlError } from '../node/ops/control/wire.ts'
import { stepsText } from './helpers/advice.ts'
import { argument, type CommandRun, type CommandSpec, type CommonOptions } from './helpers/command.ts'
import { UsageError, viewError } from './helpers/errors.ts'
import { type Chunks, lineBatches, lineText, REQUEST_BYTES, sourceOf } from './helpers/input-lines.ts'
import { waitFor } from './helpers/interrupts.ts'
import { ProgressBar, stepsFor } from './helpers/job-text.ts'
import { count, wrap } from './helpers/output.ts'
import { parseCount } from './helpers/parse.ts'

interface Options extends CommonOptions {
  readonly name?: string
  readonly workers?: number
  readonly text: boolean
}

/** The pause before a page is offered again to a job that had no room. */
const ROOM_MS = 250
/** The job is cancelled or removed, or has other inputs. So the same command would not continue it. */
const FINAL: ReadonlySet<string> = new Set(['CALL_CANCELLED', 'NOT_FOUND', 'BAD_INPUT'])

export const submitCommand: CommandSpec = {
  usage: 'submit <type> [file]',
  summary: 'Start a job on a pool of workers, without waiting for it.',
  details: `<type> is a class that extends PoolWorker. Each line of the file, or of standard input, is one input: JSON, with the tags of "mesh export". Empty lines are skipped, and the other inputs are numbered from 0.

  mesh submit Embedder texts.txt --text --name march --workers 3
  mesh pool march --results > vectors.jsonl

The command ends once the mesh has stored all inputs. If they are more than a job can hold, it feeds the job until they fit. If it was interrupted, run it again with the same name and inputs: none counts twice.`,
  options: (command) => {
    command
      .option('--name <job>', 'the name of the job (default: a new one)')
      .option(
        '--workers <n>',
        'the size of the pool (default: one worker for each peer with the class)',
        (text) => parseCount(text, '--workers', 1, Number.MAX_SAFE_INTEGER),
      )
      .option('--text', 'each line is a string, and not JSON', false)
  },
  async run(run) {
    const type = argument(run, 0)
    const { dataDir, text, name = `${type}-${randomBytes(3).toString('hex')}` } = run.options<Options>()
    if (type.includes('/'))
      throw new UsageError(
        `submit takes only the type, because a pool names its workers: write ${type.split('/')[0]}`,
      )
    const members = await run.services.control(dataDir).send('GET /v1/members') // before a long input is read in vain
    const hosts = members.filter(
      ({ host, liveness, types }) => host && liveness === 'alive' && types.includes(type),
    )
    const { workers = Math.max(1, hosts.length) } = run.options<Options>()
    const source = sourceOf(
      run,
      run.args[1],
      'name a file with one input on each line, or pipe the lines into this command',
    )
    if (source.isRepeatable) for await (const _page of pagesIn(source.read(), text));
    const bar = new ProgressBar(run)
    const progress = await waitFor(
      run,
      feed(run, { type, name, workers }, pagesIn(source.read(), text), bar),
      `The job goes on with the inputs that it has. ${adviceToGoOn(name)}`,
      ...stepsFor(run, name, '--cancel'),
    ).finally(() => bar.erase())
    run.print(
      progress,
      () =>
        wrap(`${name} has ${count(progress.total, 'input')} for ${count(progress.workers, 'worker')}`) +
        stepsText(stepsFor(run, name, '', '--results', '--cancel')),
    )
    return undefined
  },
}

const adviceToGoOn = (name: string): string =>
  `To give it the rest, submit the inputs again from the first, ${commandLine('with', [], { '--name': name })}`

async function feed(
  run: CommandRun,
  job: Pick<PoolProgress, 'type' | 'name' | 'workers'>,
  pages: AsyncIterable<readonly unknown[]>,
  bar: ProgressBar,
): Promise<PoolProgress> {
  const { name } = job
  const control = run.services.control(run.options().dataDir)
  let after: string | undefined

  async function store(inputs: readonly unknown[], hasMore: boolean): Promise<PoolProgress> {
    const page = { ...job, inputs, hasMore }
    for (; ; await sleep(ROOM_MS)) {
      const { progress, cursor } = await control.send('POST /v1/pools/submit', { ...page, after })
      if (cursor !== after || inputs.length === 0) {
        after = cursor
        if (hasMore && run.io.isErrTty) bar.show(progress)
        return progress
      }
      // Only an operator can end this wait, and a script would hang.
      if (progress.waitsFor === 'failures')
        throw new Error(`the job has no room for more inputs: ${progress.why}`)
      bar.explain(progress)
      bar.show(progress)
    }
  }

  try {
    for await (const inputs of pages) await store(inputs, true)
    return await store([], false)
  } catch (error) {
    const { code, line } = viewError(error)
    if (after === undefined || FINAL.has(code)) throw error
    const message = `${line.replace(/\.$/, '')}. The job ${name} has only the earlier inputs. ${adviceToGoOn(name)}`
    throw new ControlError({ code, message, executed: 'unknown' })
  }
}

/** The inputs as tagged JSON, in pages that fit into a request. Throws UsageError. */
async function* pagesIn(chunks: Chunks, isText: boolean): AsyncGenerator<readonly unknown[]> {
  for await (const batch of lineBatches(chunks, REQUEST_BYTES)) {
    let page: unknown[] = []
    let pageBytes = 0
    for (const { n, bytes } of batch) {
      const found = inputOf(bytes, n, isText)
      if (found === undefined) continue
      if (pageBytes + found.size > REQUEST_BYTES) {
        yield page
        page = []
        pageBytes = 0
      }
      page.push(found.input)
      pageBytes += found.size
    }
    if (page.length > 0) yield page
  }
}

/** Undefined for an empty line. `size`: the bytes of the input in a request. */
function inputOf(
  bytes: Buffer,
  n: number,
  isText: boolean,
): { readonly input: unknown; readonly size: number } | undefined {
  const wrong = (why: string): Error => new UsageError(`line ${n}: ${why}`)
  const tooLarge = (): Error =>
    wrong(
      `it has more than the ${REQUEST_BYTES} bytes that a command can send. Submit the name of a file in its place`,
    )
  if (bytes.length > REQUEST_BYTES) throw tooLarge()
  const text = lineText(bytes)
  if (text.trim() === '') return undefined
  if (text.includes('\r'))
    throw wrong('it has a carriage return before its end. Save the file with LF or CRLF as line ends')
  let input: unknown
  try {
    input = isText ? text : readJson(text)
    fromTagged(input)
  } catch (error) {
    rethrowUnless(error, UnfitJson)
    const advice = "For lines of plain text, add --text. For a JSON array, pipe it through jq -c '.[]'"
    throw wrong(reasonOf(isNotJson(error) ? new UnfitJson({ ...error.fault, advice }) : error))
  }
  const size = Buffer.byteLength(JSON.stringify(input)) + 1
  if (size > REQUEST_BYTES) throw tooLarge()
  return { input, size }
}
