// Keeps V8's compiled code of the package's large files in dist/compiled/. Compiling takes two fifths of a peer's start.
// The compile cache of Node.js is a setting of the whole process, and lacks functions that V8 compiles at their first
// call. This one is written after a peer has started, and has them.
//
// It lies beside the code, so whoever can change it could change the code, too. Any failure only makes a start slower.

import {
  accessSync,
  constants,
  existsSync,
  mkdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { runInThisContext, Script } from 'node:vm'
import { crc32 } from 'node:zlib'
import { UnsupportedPlatformError } from '../api/errors.ts'
import { IN_A_BUNDLE } from './system.ts'

/** By then, a new peer has usually linked to others and served calls. */
const SAVE_AFTER_MS = 2000
const CHECKSUM_BYTES = 4

interface Compiled {
  readonly script: Script
  readonly path: string
  /** Of the source. V8 itself compares only its length, and trusts the compiled code. */
  readonly checksum: number
}

const unsaved: Compiled[] = []
let isPlanned = false

/** Evaluates a file with one expression (build/cached-code.ts). Throws UnsupportedPlatformError if it is missing. */
export function evaluate(url: URL): unknown {
  const file = fileURLToPath(url)
  if (!existsSync(file)) throw new UnsupportedPlatformError(IN_A_BUNDLE)
  const bytes = readFileSync(file)
  const source = bytes.toString('latin1') // It is ASCII, and UTF-8 would be copied twice.
  // Under jest, a Script would run outside the test's realm, and make objects that no test recognises.
  if (runInThisContext('Object') !== Object) return new Function(`return ${source}\n//# sourceURL=${url}`)()
  const path = join(dirname(file), 'compiled', `${basename(file)}-${process.version}-${process.arch}`)
  const checksum = crc32(bytes)
  const isWanted = process.env['NODE_DISABLE_COMPILE_CACHE'] === undefined
  const cachedData = isWanted ? read(path, checksum) : undefined
  const script = new Script(source, { filename: url.href, cachedData })
  if (isWanted && script.cachedDataRejected !== false) unsaved.push({ script, path, checksum })
  return script.runInThisContext()
}

/** A peer has started. Saves what had to be compiled for it, soon or when the process exits. */
export function saveCompiledCode(): void {
  if (unsaved.length === 0 || isPlanned) return
  isPlanned = true
  const saveAll = (): void => {
    process.off('exit', saveAll)
    for (const each of unsaved.splice(0)) save(each)
  }
  setTimeout(saveAll, SAVE_AFTER_MS).unref()
  process.on('exit', saveAll)
}

/** Saves what is compiled so far, for peers that are about to start. The later save replaces it, with more functions. */
export function shareCompiledCode(): void {
  for (const each of unsaved) save(each)
}

function read(path: string, checksum: number): Buffer | undefined {
  try {
    const bytes = readFileSync(path)
    const code = bytes.subarray(CHECKSUM_BYTES)
    return bytes.readUInt32BE() === crc32(code, checksum) ? code : undefined
  } catch {
    return undefined
  }
}

/** Others may find half a file, which fails its checksum. */
function save({ script, path, checksum }: Compiled): void {
  const folder = dirname(path)
  try {
    // The owner could not remove the files of another user, so one start as root would break `npm ci`.
    const owner = statSync(dirname(folder)).uid
    if (owner !== (process.geteuid?.() ?? owner)) return
    mkdirSync(folder, { recursive: true, mode: 0o755 }) // whatever the umask, no other user may write there
    accessSync(folder, constants.W_OK) // fails in a read-only package, before the work
    const bytes = Buffer.concat([Buffer.alloc(CHECKSUM_BYTES), script.createCachedData()])
    bytes.writeUInt32BE(crc32(bytes.subarray(CHECKSUM_BYTES), checksum))
    rmSync(path, { force: true }) // It may be a link.
    writeFileSync(path, bytes, { flag: 'wx', mode: 0o644 })
  } catch {
    // The next start compiles the source again.
  }
}
