import { resolve } from 'node:path'
import { inspect } from 'node:util'
import { expect, test } from 'vitest'
import { type ArchiveAddress, checkAddress, openObjects } from './address.ts'

test.each([
  ['backups/', resolve('backups')],
  ['file:///mnt/my%20archive/', '/mnt/my archive'],
  ['shop-2030-01-08T14:14:40+00:00.mesh', resolve('shop-2030-01-08T14:14:40+00:00.mesh')],
  ['./nas:backups', resolve('nas:backups')],
  ['s3://bucket/', 's3://bucket'],
  ['S3://bucket//Shop/eu/', 's3://bucket/Shop/eu'],
  [
    's3://bucket/a?region=auto&endpoint=http%3A%2F%2Fhost:8333/',
    's3://bucket/a?endpoint=http://host:8333&region=auto',
  ],
])('%s is %s', (url, normal) => {
  expect(checkAddress({ url })).toBe(normal)
  expect(checkAddress({ url: normal })).toBe(normal)
})

const credentials = { accessKeyId: 'hush', secretAccessKey: 'hush' }

test.each<[ArchiveAddress, string]>([
  [{ url: '' }, 'must be a directory or'],
  [{ url: 's3://id:hu/sh+hush@bucket/a' }, 'AWS_SECRET_ACCESS_KEY'],
  [{ url: 's3://bucket?endpoint=https://id:hush@host' }, 'no password'],
  [{ url: 's3://bucket?secret=hush' }, 'only the parameters'],
  [{ url: 's3://bucket?region=a&region=b' }, 'each once'],
  [{ url: 's3://bucket?region=' }, 'region=eu-west-1'],
  [{ url: 's3://bucket?endpoint=host:9000' }, 'endpoint=https://'],
  [{ url: 's3://bucket?endpoint=https://host?token=hush' }, 'not a plain URL'],
  [{ url: 's3://bucket/a/../b' }, 'prefix'],
  [{ url: 's3:/bucket' }, 'Write s3://bucket/prefix'],
  [{ url: 'https://id:hush@host/bucket' }, 's3://bucket/prefix?endpoint=https://host'],
  [{ url: 'nas:backups' }, './ before a name'],
  [{ url: 'minio01:4000' }, 's3://bucket/prefix?endpoint='],
  [{ url: 'gs://bucket' }, 'storage.googleapis.com'],
  [{ url: 'file://id:hush@host/a' }, 'file:///path'],
  [{ url: '~/archive' }, 'full path'],
  [{ url: 'bucket/prefix', credentials }, 'takes no credentials'],
  [{ url: 's3://bucket', credentials: { ...credentials, secretAccessKey: 'hush\n' } }, 'line breaks'],
])('%j is refused with advice, and without its secret', async (address, advice) => {
  expect(() => checkAddress(address)).toThrow(advice)
  const error = await openObjects(address).catch((error: unknown) => error)
  expect(error).toBeInstanceOf(RangeError)
  expect(inspect(error)).not.toContain('hush')
})
