// Interrupts the upgrade of a data directory before each of its changes of a file.

import { cpSync, promises, readFileSync, rmSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { basename, join } from 'node:path'
import { expect } from 'vitest'
import { isOldFormat } from '../../../checkpoint/format.ts'
import { upgradeFiles } from '../../../checkpoint/old-formats/0.5-directory.ts'
import { oldFormatOf } from '../../../checkpoint/store/format.ts'
import { filesIn } from '../directory-content.ts'

class Crash extends Error {}

/** Lets `work` rename or remove `changes` files. Resolves with false if it has tried one more. */
async function endsWithin(changes: number, work: () => Promise<void>): Promise<boolean> {
  const { rename, rm } = promises
  let left = changes
  const counted =
    <Args extends unknown[]>(change: (...args: Args) => Promise<void>) =>
    (...args: Args): Promise<void> =>
      left-- > 0 ? change(...args) : Promise.reject(new Crash())
  Object.assign(promises, { rename: counted(rename), rm: counted(rm) })
  syncBuiltinESMExports()
  try {
    await work()
    return true
  } catch (error) {
    if (error instanceof Crash) return false
    throw error
  } finally {
    Object.assign(promises, { rename, rm })
    syncBuiltinESMExports()
  }
}

/** `scratch`: a path for copies of `dataDir`. They leave out the logs, which an upgrade never opens. */
export async function expectCrashesAreHarmless(dataDir: string, scratch: string): Promise<void> {
  const format = (await oldFormatOf(join(dataDir, 'store')))!
  const withoutCopy = (): void => rmSync(join(scratch, 'store/hard-state.copy'))
  const copyAnew = (): void => {
    rmSync(scratch, { recursive: true, force: true })
    const filter = (path: string): boolean => !['logs', 'retained', 'control.sock'].includes(basename(path))
    cpSync(dataDir, scratch, { recursive: true, filter })
  }
  copyAnew()
  const { 'store/hard-state.copy': _, ...needed } = filesIn(scratch)
  await upgradeFiles(scratch, format)
  const upgraded = filesIn(scratch)

  for (const prepare of [() => {}, withoutCopy])
    for (let changes = 0; ; changes++) {
      copyAnew()
      prepare()
      if (await endsWithin(changes, () => upgradeFiles(scratch, format))) {
        expect(changes).toBeGreaterThanOrEqual(isOldFormat(format) ? 4 : 3)
        break
      }
      const magic = readFileSync(join(scratch, 'store/hard-state'), 'latin1').slice(0, 4)
      if (magic === `AMF${format}`) expect(filesIn(scratch), '[lock-out-before-change]').toMatchObject(needed)
      expect(await oldFormatOf(join(scratch, 'store')), '[upgrade-can-be-repeated]').toBe(format)
      await upgradeFiles(scratch, format)
      expect(await oldFormatOf(join(scratch, 'store'))).toBeUndefined()
      // The release may have been killed between its writes to the two files of the hard state.
      const { 'store/hard-state': first, 'store/hard-state.copy': copy, ...others } = filesIn(scratch)
      expect(copy).toBe(first)
      expect(upgraded).toEqual({
        ...others,
        'store/hard-state': expect.any(String),
        'store/hard-state.copy': expect.any(String),
      })
    }
}
