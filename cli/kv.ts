// `mesh kv`: reads and writes the key-value store that all peers share.

import type { Command } from 'commander'
import type { KvEntry } from '../node/api/kv.ts'
import { argument, type CommandRun, type CommandSpec, type CommonOptions } from './helpers/command.ts'
import { confirm } from './helpers/confirm.ts'
import { UsageError } from './helpers/errors.ts'
import { EXIT } from './helpers/exit-codes.ts'
import { parseArgument, parseCount } from './helpers/parse.ts'

interface Options extends CommonOptions {
  readonly ifVersion?: number
  readonly ifAbsent: boolean
}

const MOST = Number.MAX_SAFE_INTEGER

const ifVersionOption = (command: Command): Command =>
  command.option('--if-version <n>', 'only if the key has this version, else exit with 1', (text) =>
    parseCount(text, '--if-version', 0, MOST),
  )

export const kvCommand: CommandSpec = {
  usage: 'kv',
  summary: 'Read and change the key-value store of the mesh.',
  subcommands: [
    { usage: 'get <key>', summary: 'Print the value of a key, or exit with 1.', run: get },
    {
      usage: 'put <key> <value>',
      summary: 'Set the value of a key.',
      details:
        'The value is JSON, with the tags of "mesh export"; a bare word is a string. Put -- before a value that starts with a dash and is not a number.',
      options: (command) => {
        ifVersionOption(command).option(
          '--if-absent',
          'only if there is no such key, else exit with 1',
          false,
        )
      },
      run: put,
    },
    {
      usage: 'delete <key>',
      summary: 'Delete a key, or exit with 1.',
      destroys: true,
      options: ifVersionOption,
      run: remove,
    },
  ],
}

const controlOf = (run: CommandRun) => run.services.control(run.options().dataDir)

async function get(run: CommandRun) {
  const key = argument(run, 0)
  const { entry } = await controlOf(run).send('POST /v1/kv/get', { key })
  run.print(entry, () => (entry === null ? 'no such key\n' : `${JSON.stringify(entry.value, null, 2)}\n`))
  return entry === null ? EXIT.failed : undefined
}

async function put(run: CommandRun) {
  const key = argument(run, 0)
  const { ifVersion, ifAbsent } = run.options<Options>()
  if (ifAbsent && ifVersion !== undefined)
    throw new UsageError('kv put: --if-absent and --if-version exclude each other')
  const value = parseArgument(argument(run, 1))
  if (!ifAbsent && ifVersion === undefined) {
    const { version } = await controlOf(run).send('POST /v1/kv/put', { key, value })
    run.print({ ok: true, version }, () => `version ${version}\n`)
    return undefined
  }
  const done = await controlOf(run).send('POST /v1/kv/swap', { key, expected: ifVersion ?? null, value })
  run.print(done, () => (done.ok ? `version ${done.version}\n` : refused(done.current)))
  return done.ok ? undefined : EXIT.failed
}

const refused = (current: KvEntry | null): string =>
  current === null ? 'not put: there is no such key\n' : `not put: it has version ${current.version}\n`

async function remove(run: CommandRun) {
  const key = argument(run, 0)
  const { ifVersion } = run.options<Options>()
  await confirm(run, `deletes the key ${key} with its value`)
  const { deleted } = await controlOf(run).send('POST /v1/kv/delete', { key, ifVersion })
  const missing = ifVersion === undefined ? 'no such key' : 'not deleted: no such key, or another version'
  run.print({ deleted }, () => `${deleted ? 'deleted' : missing}\n`)
  return deleted ? undefined : EXIT.failed
}
