// The option `archive` of createNode.

import { isAbsolute, relative, resolve } from 'node:path'
import { isInBucket } from '../../checkpoint/archive/address.ts'
import type { Cipher } from '../../checkpoint/archive/cipher.ts'
import { type ArchiveOptions, retentionMsOf } from '../api/archive.ts'
import { MeshError } from '../api/errors.ts'
import type { NodeOptions } from '../api/node.ts'
import { checkOptions, FLAG } from '../api/option-names.ts'
import { keyIn } from '../modules/past/archive/archive-key.ts'
import { checkedAddress } from '../modules/past/archive/archive-reader.ts'

export interface CheckedArchive extends ArchiveOptions {
  readonly retentionMs: number | undefined
  readonly cipher: Cipher | undefined
}

/** Undefined if there is none. Throws BAD_INPUT. */
export function archiveOf({ archive, dataDir }: NodeOptions): CheckedArchive | undefined {
  if (archive === undefined) return undefined
  const options = typeof archive === 'string' ? { url: archive } : archive
  checkOptions(
    options,
    { url: true, key: true, credentials: true, retentionDays: true, restore: FLAG },
    'options of archive',
  )
  const retentionMs = options.retentionDays === undefined ? undefined : retentionMsOf(options.retentionDays)
  const url = checkedAddress(options)
  const below = relative(resolve(dataDir), url)
  if (!isInBucket(url) && !below.startsWith('..') && !isAbsolute(below))
    throw new MeshError(
      'BAD_INPUT',
      `the archive ${url} is in the data directory, and would be lost with it. Choose a directory on another disk, or a bucket`,
    )
  return { ...options, url, retentionMs, cipher: keyIn(options, 'archive') }
}
