// Where an archive is, as a person writes it.

import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { rethrowUnless } from '../expected-errors.ts'
import { areCredentials, CREDENTIALS_NEED } from './bucket-credentials.ts'
import { type BucketPlace, badAddress, bucketPlaceOf } from './bucket-place.ts'
import { DirectoryObjects } from './directory.ts'
import type { ObjectStore } from './object-store.ts'
import type { Persistence } from './repetition.ts'

/** Where an archive is. */
export interface ArchiveAddress {
  /**
   * A directory, as a path or a `file://` URL, or a bucket: `s3://bucket/prefix`. For other stores than that of AWS, add
   * `?endpoint=https://host`, and `&region=…` if they ask for one.
   */
  readonly url: string
  /**
   * Encrypts and authenticates every object, so that the store can neither read nor forge any: 32 random bytes, 64 hex digits
   * or base64. An address has one key or none, for good. Whoever has a key refuses what was written without it.
   */
  readonly key?: Uint8Array | string
  /**
   * For a bucket. By default, the AWS SDK finds and renews them: in `AWS_ACCESS_KEY_ID` and its relatives, a profile, or a role.
   * An async function is called again five minutes before their `expiration`, and whenever the store refuses them.
   */
  readonly credentials?:
    | { accessKeyId: string; secretAccessKey: string; sessionToken?: string }
    | (() => Promise<{
        accessKeyId: string
        secretAccessKey: string
        sessionToken?: string
        expiration?: Date
      }>)
}

/**
 * Returns the address in its normal form, which can be printed, and used as a `url`. A relative path begins at `cwd`. Throws a
 * RangeError with advice.
 */
export function checkAddress(address: ArchiveAddress, cwd = '.'): string {
  const place = placeOf(address, cwd)
  return typeof place === 'string' ? place : place.address
}

/** Otherwise the address is a path. Throws like {@link checkAddress}. */
export const isInBucket = (url: string): boolean => typeof placeOf({ url }) !== 'string'

/** Makes no request, and no directory. Rejects as {@link checkAddress} throws. */
export async function openObjects(address: ArchiveAddress, persistence?: Persistence): Promise<ObjectStore> {
  const place = placeOf(address)
  if (typeof place === 'string') return new DirectoryObjects(place)
  const { BucketObjects } = await import('./bucket.ts')
  return new BucketObjects(place, address.credentials, { persistence })
}

/** A bucket, or the absolute path of a directory. */
function placeOf({ url, credentials }: ArchiveAddress, cwd = '.'): BucketPlace | string {
  if (typeof url !== 'string' || url === '' || url !== url.trim() || url.includes('\0'))
    throw badAddress('must be a directory or s3://bucket/prefix, with no spaces around it')
  const scheme = schemeOf(url, cwd)
  if (scheme === 's3') {
    if (credentials !== undefined && typeof credentials !== 'function' && !areCredentials(credentials))
      throw new RangeError(`The credentials of the archive need ${CREDENTIALS_NEED}.`)
    return bucketPlaceOf(url)
  }
  if (scheme === 'gs')
    throw badAddress(
      'must use the S3 API of that store. Write s3://bucket/prefix?endpoint=https://storage.googleapis.com',
    )
  if (scheme !== undefined && scheme !== 'file')
    throw badAddress(
      'is neither a directory nor s3://. Write a bucket as s3://bucket/prefix?endpoint=https://host, and ./ before a name with a colon',
    )
  if (credentials !== undefined)
    throw badAddress('is a directory, which takes no credentials. Remove them, or write s3://bucket/prefix')
  if (/^~($|\/)/.test(url))
    throw badAddress('begins with ~, which only a shell understands. Write the full path')
  return resolve(cwd, scheme === 'file' ? pathOf(url) : url)
}

/**
 * Undefined for a path. A name may have colons, as from `date -Iseconds`. But `nas:backups` or `minio:9000` mean another machine,
 * and must not make a directory on this one. So such a name is a path only if it has a time of day, or exists.
 */
function schemeOf(url: string, cwd: string): string | undefined {
  const scheme = /^([a-z][a-z0-9+.-]+):/i.exec(url)?.[1]?.toLowerCase() // One letter is a drive of Windows.
  if (scheme === undefined || url[scheme.length + 1] === '/' || ['s3', 'gs', 'file'].includes(scheme))
    return scheme
  return /^[^:]*\d\d:[0-5]\d(?!\d)/.test(url) || existsSync(resolve(cwd, url)) ? undefined : scheme
}

function pathOf(url: string): string {
  const bad = badAddress(
    'is not the URL of a directory on this machine. Write file:///path, or only the path',
  )
  if (/[?#]/.test(url)) throw bad
  try {
    return fileURLToPath(url)
  } catch (error) {
    rethrowUnless(error, TypeError, URIError)
    throw bad
  }
}
