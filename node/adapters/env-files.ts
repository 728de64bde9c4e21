// Reads the .env files of a project into the environment. They are the files that Next.js and Vite read, in the same order.
//
// References are replaced here, and not by dotenv-expand. That package runs `$(…)` in a value as a command, cuts `'pa$word'` to
// `pa`, and makes an empty text of a variable that is not set.

import { existsSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { reasonOf } from '../../checkpoint/store/errors.ts'
import { hasCode } from '../api/errors.ts'
import { isFile } from '../loader/paths.ts'
import { readText } from '../loader/read-text.ts'
import { printError } from '../ports/console.ts'
import { type EnvEntry, entriesIn, wrongEntry } from './env-file.ts'

/** What the last call has set. Vite restarts in its process when a file is edited. */
let loaded: readonly string[] = []

/** A variable that is set stays. Otherwise the first file that has it wins. Throws BAD_INPUT, and then sets nothing. */
export function loadEnvFiles(folder: string, mode: string | undefined): void {
  for (const name of loaded) delete process.env[name]
  const files = [mode && `.env.${mode}.local`, '.env.local', mode && `.env.${mode}`, '.env']
    .flatMap((name) => (name ? join(folder, name) : []))
    .filter(isFile)
  const entries = files
    .reverse()
    .flatMap(entriesOf)
    // NODE_ENV chooses among the files, so none of them can set it.
    .filter(({ name }) => name !== 'NODE_ENV' && !Object.hasOwn(process.env, name))
  const winners = new Map(entries.map((entry) => [entry.name, entry]))
  const values = Object.fromEntries(winners.values().map((entry) => [entry.name, settingOf(entry, winners)]))
  loaded = Object.keys(values)
  Object.assign(process.env, values)
}

function entriesOf(file: string): readonly EnvEntry[] {
  try {
    return entriesIn(readText(file), file)
  } catch (error) {
    if (hasCode(error, 'BAD_INPUT')) throw error
    // systemd and Docker read a file that only root may open, and pass its settings on.
    printError(`actor-mesh: ${file} is left out: ${reasonOf(error)}`)
    return []
  }
}

/** Text with two levels of braces, as in the default of `${A:-${B:-${C}}}`. */
const NESTED = String.raw`(?:[^{}]|\{(?:[^{}]|\{[^{}]*\})*\})*`
/** `\$`, `$NAME`, `${NAME}`, `${NAME:-default}` and its relatives, or a `${` that begins none of them. */
const REFERENCE = new RegExp(
  String.raw`\\\$|\$([A-Za-z_]\w*)|\$\{([\w.]+)(?:(:?)([-+?])(${NESTED}))?\}|\$\{`,
  'g',
)
const KEEP_DOLLAR = 'If the $ is part of the value, put the value in single quotes'

/** `users`: the variables that wait for this one. They count as unset, which ends a circle. */
function settingOf(
  entry: EnvEntry,
  entries: ReadonlyMap<string, EnvEntry>,
  users: readonly string[] = [],
): string {
  const { name, value, isLiteral, place, fault } = entry
  if (fault !== undefined) throw wrongEntry(place, fault)
  const waiting = [...users, name]

  function lookUp(other: string): string | undefined {
    const found = entries.get(other)
    if (found !== undefined) return waiting.includes(other) ? undefined : settingOf(found, entries, waiting)
    return Object.hasOwn(process.env, other) ? process.env[other] : undefined
  }

  const expanded = (text: string): string =>
    text.replace(REFERENCE, (match, bare?: string, braced?: string, colon = '', operator = '', word = '') => {
      if (match === '\\$') return '$'
      const other = bare ?? braced
      if (other === undefined)
        throw wrongEntry(place, `${name} has a "\${" that names no variable. ${KEEP_DOLLAR}`)
      const found = lookUp(other)
      const isSet = found !== undefined && (found !== '' || colon === '')
      if (operator === '+') return isSet ? expanded(word) : ''
      if (isSet) return found
      if (operator === '-') return expanded(word)
      if (waiting.includes(other))
        throw wrongEntry(
          place,
          `${name} depends on itself, and a setting cannot use the value that it replaces. Write the whole value, or give that part another name. ${KEEP_DOLLAR}`,
        )
      // What follows a bare $ may be the rest of a password.
      const unset = braced === undefined ? 'a $ before a name that' : `\${${braced}}, which`
      throw wrongEntry(
        place,
        `${name} has ${unset} is not set. Set that variable, or write \${${braced ?? 'NAME'}:-} if it may be empty. ${KEEP_DOLLAR}`,
      )
    })

  if (isLiteral && value.includes('\\$'))
    throw wrongEntry(
      place,
      `${name} has \\$ in single quotes, where Next.js drops the backslash and a shell keeps it. In double quotes, write \\$ for a dollar, or \\\\$ for both`,
    )
  const setting = isLiteral ? value : expanded(value)
  return PATHS.test(name) ? pathOf(setting, entry) : setting
}

/** The variables of the mesh that name a file or a folder. */
const PATHS = /^MESH_(DATA_DIR|ARCHIVE|\w+_(FILE|DIR))$/

/** `~` is the home folder, as in a shell. */
function pathOf(path: string, { name, place }: EnvEntry): string {
  if (/[\n\r]/.test(path))
    throw wrongEntry(
      place,
      `the path in ${name} has a line break, which \\n and \\r are in double quotes. Put it in single quotes`,
    )
  if (!/^~($|[\\/])/.test(path)) return path
  // Earlier releases took the ~ as it is. A peer that looked elsewhere now would found an empty mesh.
  if (existsSync(path))
    throw wrongEntry(
      place,
      `${name} begins with ~, and a folder with the name "~" has that path. Write ./${path} to go on using it, or move it to the home folder`,
    )
  return join(homedir(), path.slice(1))
}
