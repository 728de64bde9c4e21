import { execFileSync } from 'node:child_process'
import { Command } from 'commander'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { shortId, withNames } from '../../mesh/peer-names.ts'
import { ADVISED, commandLine } from '../../node/api/command-line.ts'
import { printableLines } from '../../node/ops/observe/printable.ts'
import { oneLine } from './errors.ts'
import { wrap } from './output.ts'

const PIECES = [
  ...` '"\`$\\;&|<>()*?~#!%-=\n\t\r\u001b\u202e\u00a0é😀a/`,
  '  ',
  '--',
  '$(echo ran)',
  '`echo ran`',
]
const PEER = `12D3KooW${'x'.repeat(44)}`
const names = fc
  .array(
    fc.oneof({ arbitrary: fc.constantFrom(...PIECES, PEER), weight: 5 }, fc.string({ unit: 'binary' })),
    {
      minLength: 1,
    },
  )
  .map((pieces) => pieces.join(''))
  .filter((name) => name !== '' && !name.includes('\0'))

/** The command in a message, after all that the output does to a text. */
function asShown(command: string): string {
  const message = `${'word '.repeat(17)}"${command}" says why`
  return printableLines(wrap(withNames(oneLine(message), shortId), '  ')).match(ADVISED)![0]
}

const sh = (script: string): string => execFileSync('sh', ['-c', script], { encoding: 'utf8', stdio: 'pipe' })

test('any name reaches the command as it is, as an argument and behind a flag', async () => {
  const pairs = await fc.sample(fc.tuple(names, names), { numRuns: 200 })
  const pasted = pairs.map(([name, dataDir]) =>
    asShown(commandLine('mesh --force', [name], { '--data-dir': dataDir })).slice(1, -1),
  )
  // One shell runs all commands, because each fork of a large process takes long. An empty word ends a command.
  const commands = sh([`mesh() { printf '%s\\0' "$@" ''; }`, ...pasted].join('\n')).split('\0\0')
  const parsed = commands.slice(0, -1).map((words) => {
    const program = new Command().argument('<name>').option('--force').option('--data-dir <dir>')
    program.exitOverride().parse(words.split('\0'), { from: 'user' })
    return [program.args, program.opts()]
  })
  expect(parsed).toEqual(pairs.map(([name, dataDir]) => [[name], { force: true, dataDir }]))
})

test.each(['$(echo ran)', '`echo ran`', '"; echo ran; "', '\\"; echo ran; "', '\n$(echo ran)'])(
  'the name %j runs nothing, also if the quotes around the command are pasted',
  (name) => {
    const words = sh(`printf '%s\\n' ${asShown(commandLine('mesh explain', [name]))}`)
    expect(words).toContain('echo')
  },
)

test('a plain name has no quotes', () => {
  expect(commandLine('mesh actors migrate', ['Order'], { '--to': 2, '--at': undefined })).toBe(
    'mesh actors migrate Order --to 2',
  )
})
