import { join } from 'node:path'
import { otherFormatOf } from '../../checkpoint/store/format.ts'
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
