// Reads the files that flags and environment variables name: secrets, invites and keys.

import { existsSync, readFileSync, statSync } from 'node:fs'
import { rethrowUnless, SYSTEM_ERROR } from '../../checkpoint/expected-errors.ts'
import { NotText, textOf } from '../../checkpoint/text.ts'
import { commandLine } from '../api/command-line.ts'
import { MeshError } from '../api/errors.ts'
import type { Logger } from '../api/logger.ts'
import { markPrivate } from '../web/http/private-files.ts'

/** Refuses a key that other users can read, because it protects nothing. */
export function readKey(flag: string, file: string): string {
  const key = readTextFile(flag, file)
  if (!isPrivate(file)) throw new MeshError('BAD_INPUT', `${flag}: ${exposed(file)}`)
  return key
}

/** Only warns if other users can read the file, because they may be members. */
export function readSecret(flag: string, file: string, log: Logger): string {
  const secret = readTextFile(flag, file)
  if (!isPrivate(file)) log.warn(exposed(file))
  return secret
}

const exposed = (file: string): string =>
  `others on this machine can read ${file}: run "${commandLine('chmod 600', [file])}"`

/** Kubernetes and systemd provide files that belong to root, and that the service reads through the group's bits. */
function isPrivate(file: string): boolean {
  const { mode, uid } = statSync(file)
  const forbidden = uid === process.getuid?.() ? 0o077 : 0o037
  return (mode & forbidden) === 0 || process.platform === 'win32'
}

function readTextFile(flag: string, file: string): string {
  if (!existsSync(file)) throw new MeshError('BAD_INPUT', `${flag}: there is no file ${file}`)
  markPrivate(file)
  let text: string
  try {
    text = textOf(readFileSync(file)).trim()
  } catch (error) {
    rethrowUnless(error, SYSTEM_ERROR, NotText)
    throw new MeshError('BAD_INPUT', `${flag}: cannot read ${file}: ${error.message}`)
  }
  if (text === '') throw new MeshError('BAD_INPUT', `${flag}: ${file} is empty`)
  return text
}
