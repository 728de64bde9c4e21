import { join } from 'node:path'
import { FORMAT_OF_0_6, releaseOf } from '../../checkpoint/format.ts'
import { oldFormatOf, otherFormatOf } from '../../checkpoint/store/format.ts'
import { MeshError } from '../api/errors.ts'

/** Rejects if another release has written the data directory. Call it before anything there is touched [other-format-stays-untouched]. */
export async function refuseOtherFormat(dataDir: string): Promise<void> {
  const other = await otherFormatOf(join(dataDir, 'store'))
  if (other === undefined) return
  throw new MeshError(
    'DATA_DIR_OTHER_FORMAT',
    `${dataDir} can't be used: ${other.message}. Nothing was changed. ${other.advice}`,
  )
}

/**
 * Also rejects for a directory from before mesh version 2, unless it has the format `allowed`. Only the start of a peer may
 * use such a directory, because it upgrades the directory first.
 */
export async function refuseOtherOrOldFormat(dataDir: string, allowed?: number): Promise<void> {
  await refuseOtherFormat(dataDir)
  const format = await oldFormatOf(join(dataDir, 'store'))
  if (format === undefined || format === allowed) return
  throw new MeshError(
    'DATA_DIR_OTHER_FORMAT',
    `${dataDir} was written by ${releaseOf(format)}. Nothing was changed. To upgrade it, ${howToUpgrade(format)}. There is no way back to 0.6 or earlier, so first make a backup with the command of the old release`,
  )
}

/** A clause of advice for a mesh whose directories have that old format. */
export const howToUpgrade = (format: number): string =>
  `stop all peers and processes of the mesh, and then start each with this release${
    format === FORMAT_OF_0_6 ? '. Or, without a stop, roll out 0.7 and run "mesh upgrade finalize" first' : ''
  }`
