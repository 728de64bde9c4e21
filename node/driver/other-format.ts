import { join } from 'node:path'
import { releaseOf } from '../../checkpoint/format.ts'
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

/** Also rejects for a directory of 0.4 or 0.5. Only the start of a peer may use that, because it upgrades the directory first. */
export async function refuseOtherOrOldFormat(dataDir: string): Promise<void> {
  await refuseOtherFormat(dataDir)
  const format = await oldFormatOf(join(dataDir, 'store'))
  if (format === undefined) return
  throw new MeshError(
    'DATA_DIR_OTHER_FORMAT',
    `${dataDir} was written by ${releaseOf(format)}. Nothing was changed. To upgrade it, stop all peers of the mesh, and start each with this release. There is no way back, so first make a backup with the old one`,
  )
}
