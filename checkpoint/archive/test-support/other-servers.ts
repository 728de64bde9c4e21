// Two more real S3 servers for tests, whose programs must be on the PATH. MinIO has Object Lock, and Garage ignores conditions.

import { execFile, spawn, spawnSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { CreateBucketCommand, PutObjectLockConfigurationCommand, S3Client } from '@aws-sdk/client-s3'
import { vi } from 'vitest'
import type { BucketCredentials } from '../bucket-credentials.ts'
import { trustedCertificate } from './certificate.ts'
import { freePorts } from './seaweed.ts'

const STARTED = { timeout: 50_000, interval: 100 }
const Bucket = 'archive'

/** For `test.skipIf`. */
export const isInstalled = (program: string): boolean => spawnSync(program, ['--version']).error === undefined

export interface Server {
  readonly credentials: BucketCredentials
  url(prefix: string): string
  /** Ends the server, and deletes its data. */
  stop(): Promise<void>
}

/** It speaks TLS. Its bucket has Object Lock, and keeps each version for a day. */
export async function startMinio(): Promise<Server> {
  const { directory, ports, credentials } = await prepare()
  const env = {
    MINIO_ROOT_USER: credentials.accessKeyId,
    MINIO_ROOT_PASSWORD: credentials.secretAccessKey,
    MINIO_BROWSER: 'off',
    MINIO_UPDATE: 'off',
  }
  await trustedCertificate(directory)
  const args = ['server', '--certs-dir', directory, '--address', `127.0.0.1:${ports[0]}`, 'data']
  return serve('minio', args, env, { directory, ports, credentials }, async (endpoint) => {
    const client = new S3Client({ endpoint, credentials: { ...credentials }, region: 'us-east-1' })
    await vi.waitFor(
      () => client.send(new CreateBucketCommand({ Bucket, ObjectLockEnabledForBucket: true })),
      STARTED,
    )
    const Rule = { DefaultRetention: { Mode: 'COMPLIANCE', Days: 1 } } as const
    const ObjectLockConfiguration = { ObjectLockEnabled: 'Enabled', Rule } as const
    await client.send(new PutObjectLockConfigurationCommand({ Bucket, ObjectLockConfiguration }))
    client.destroy()
  })
}

export async function startGarage(): Promise<Server> {
  const prepared = await prepare()
  const { directory, ports, credentials } = prepared
  const settings = `
    metadata_dir = "meta"
    data_dir = "data"
    replication_factor = 1
    rpc_bind_addr = "127.0.0.1:${ports[1]}"
    rpc_public_addr = "127.0.0.1:${ports[1]}"
    rpc_secret = "${randomBytes(32).toString('hex')}"
    [s3_api]
    s3_region = "us-east-1"
    api_bind_addr = "127.0.0.1:${ports[0]}"`
  await writeFile(join(directory, 'garage.toml'), settings)
  const garage = async (command: string) =>
    (await promisify(execFile)('garage', ['-c', 'garage.toml', ...command.split(' ')], { cwd: directory }))
      .stdout
  return serve('garage', ['-c', 'garage.toml', 'server'], {}, prepared, async () => {
    await vi.waitFor(() => garage('status'), STARTED)
    await garage(`layout assign -z here -c 1G ${(await garage('node id -q')).slice(0, 16)}`)
    await garage('layout apply --version 1')
    await garage(`bucket create ${Bucket}`)
    await garage(`key import --yes ${credentials.accessKeyId} ${credentials.secretAccessKey}`)
    await garage(`bucket allow --read --write ${Bucket} --key ${credentials.accessKeyId}`)
  })
}

async function prepare() {
  // Garage takes keys of no other form.
  const [id, secretAccessKey] = [randomBytes(12).toString('hex'), randomBytes(32).toString('hex')]
  return {
    directory: await mkdtemp(join(tmpdir(), 's3-')),
    ports: await freePorts(2),
    credentials: { accessKeyId: `GK${id}`, secretAccessKey },
  }
}

async function serve(
  program: string,
  args: readonly string[],
  env: Readonly<Record<string, string>>,
  { directory, ports, credentials }: Awaited<ReturnType<typeof prepare>>,
  makeBucket: (endpoint: string) => Promise<void>,
): Promise<Server> {
  const endpoint = `${args.includes('--certs-dir') ? 'https' : 'http'}://127.0.0.1:${ports[0]}`
  const server = spawn(program, args, {
    cwd: directory,
    env: { PATH: process.env['PATH'], HOME: directory, ...env },
    stdio: 'ignore',
  })
  const ended = once(server, 'close')
  const kill = (): void => void server.kill('SIGKILL')
  process.once('exit', kill)
  const stop = async (): Promise<void> => {
    process.off('exit', kill)
    kill()
    await ended
    await rm(directory, { recursive: true, force: true })
  }
  await makeBucket(endpoint).catch((error: unknown) => stop().then(() => Promise.reject(error)))
  return { credentials, url: (prefix) => `s3://${Bucket}/${prefix}?endpoint=${endpoint}`, stop }
}
