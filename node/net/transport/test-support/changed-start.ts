// Starts a real peer in a process whose loader has changed the source of one package, as another version of it might.

import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect } from 'vitest'
import { temporaryDirectory } from '../../../../checkpoint/store/test-support/temporary-directory.ts'
import { PACKAGE_ROOT } from '../../../entries.ts'
import type { ChangedStart } from './changed-libp2p.ts'

export const { dependencies } = JSON.parse(readFileSync(new URL('package.json', PACKAGE_ROOT), 'utf8'))

export async function start(
  how: Omit<ChangedStart, 'dataDir'>,
): Promise<{ code?: string; message?: string }> {
  const { stdout } = await promisify(execFile)(process.execPath, [
    join(import.meta.dirname, 'changed-libp2p.ts'),
    JSON.stringify({ ...how, dataDir: await temporaryDirectory() }),
  ])
  return JSON.parse(stdout)
}

/** Renames a member of the package `name` in the modules whose URL contains `file`, and expects the start to say so. */
export async function expectMissed(name: string, member: string, file: string): Promise<void> {
  const edit = { file, from: `(?<=(?<!init)\\.|^ +)${member}\\b`, to: `${member}2` }
  const { code, message } = await start({ edit, uses: name })
  expect(code).toBe('UNSUPPORTED_PLATFORM')
  expect(message).toContain(`${name} has lost or changed its member "${member}"`)
  expect(message).toContain(`"overrides": { "${name}": "${dependencies[name]}"`)
}
