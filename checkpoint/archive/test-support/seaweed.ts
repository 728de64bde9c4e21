// A real S3 server for tests: SeaweedFS, whose program `weed` must be on the PATH. Clients reach it through a proxy, which
// counts their traffic, and makes outages.

import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdtemp, readdir, rm, writeFile } from 'node:fs/promises'
import { createServer, type RequestListener, request } from 'node:http'
import { createServer as createTlsServer } from 'node:https'
import type { AddressInfo, Server, Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import {
  CreateBucketCommand,
  PutBucketVersioningCommand,
  PutObjectCommand,
  S3Client,
} from '@aws-sdk/client-s3'
import { type Certificate, trustedCertificate } from './certificate.ts'

const HOST = '127.0.0.1'
const BUCKET = 'archive'
const START_MS = 50_000
const PORTS = ['master', 'volume', 'filer', 's3'].flatMap((part) => [`${part}.port`, `${part}.port.grpc`])

/** For `test.skipIf`. */
export const hasSeaweed = spawnSync('weed', ['version']).error === undefined

/** While it is `refusing`, each connection is reset. While it is `hanging`, requests are read, and never answered. */
export type Outage = 'refusing' | 'hanging'

export interface Seaweed {
  /** They may read, write, list and delete objects, but make no bucket. */
  readonly credentials: { readonly accessKeyId: string; readonly secretAccessKey: string }
  /** The same, for the environment of a process. */
  readonly env: Readonly<Record<string, string>>
  readonly endpoint: string
  /** Bytes are those of bodies. A test may set the counts to 0. */
  readonly counts: { requests: number; bytesUp: number; bytesDown: number }
  url(prefix?: string): string
  /** Begins an outage, or ends it with undefined. Either way, all connections are cut. */
  setOutage(outage: Outage | undefined): void
  /** Ends the server, and deletes its data. */
  stop(): Promise<void>
}

/** Resolves when the bucket takes objects, which takes some seconds. It has room for 16 GB. `isHosted`: it has TLS and keeps versions, like a bucket in production. */
export async function startSeaweed({ isHosted = false } = {}): Promise<Seaweed> {
  const directory = await mkdtemp(join(tmpdir(), 'seaweed-'))
  const certificate = isHosted ? await trustedCertificate(directory) : undefined
  const [admin, credentials] = [newCredentials(), newCredentials()]
  const identities = [
    identity('admin', admin, ['Admin', 'Write']),
    identity('mesh', credentials, ['Read', 'Write', 'List']),
  ]
  await writeFile(join(directory, 's3.json'), JSON.stringify({ identities }))
  const ports = await freePorts(PORTS.length)
  const port = ports[PORTS.indexOf('s3.port')]!
  const weed = spawnWeed(directory, ports)
  const ended = once(weed, 'close')
  const kill = (): void => void weed.kill('SIGKILL')
  process.once('exit', kill)
  const stopWeed = async (): Promise<void> => {
    process.off('exit', kill)
    kill()
    await ended
    await rm(directory, { recursive: true, force: true })
    await removeSockets(ports)
  }
  await makeBucket(weed, port, admin, isHosted).catch(async (error: unknown) => {
    await stopWeed()
    throw error
  })
  const { server, counts, setOutage } = proxyTo(port, certificate)
  const endpoint = `${isHosted ? 'https' : 'http'}://${HOST}:${await listen(server)}`
  return {
    credentials,
    env: {
      AWS_ACCESS_KEY_ID: credentials.accessKeyId,
      AWS_SECRET_ACCESS_KEY: credentials.secretAccessKey,
      ...(certificate && { NODE_EXTRA_CA_CERTS: certificate.file }),
    },
    endpoint,
    counts,
    url: (prefix = '') => `s3://${BUCKET}/${prefix}?endpoint=${endpoint}`,
    setOutage,
    async stop() {
      setOutage('refusing')
      server.close()
      await stopWeed()
    },
  }
}

function spawnWeed(directory: string, ports: readonly number[]): ChildProcess {
  const flags = [
    ...PORTS.map((name, n) => `-${name}=${ports[n]}`),
    `-ip=${HOST}`,
    `-ip.bind=${HOST}`,
    `-dir=${directory}`,
    '-s3',
    `-s3.config=${join(directory, 's3.json')}`,
    '-s3.port.iceberg=0',
    '-master.telemetry=false',
    '-master.raftHashicorp',
    '-master.electionTimeout=1s',
    '-master.volumeSizeLimitMB=512',
    '-volume.max=48',
    '-volume.minFreeSpace=100MiB',
  ]
  // It would take AWS variables for one more identity.
  const env = { PATH: process.env['PATH'], HOME: directory }
  return spawn('weed', ['server', ...flags], { cwd: directory, env, stdio: ['ignore', 'ignore', 'pipe'] })
}

async function makeBucket(
  weed: ChildProcess,
  port: number,
  credentials: Seaweed['credentials'],
  hasVersions: boolean,
): Promise<void> {
  let output = ''
  weed.stderr!.on('data', (chunk) => {
    output = (output + chunk).slice(-2000)
  })
  const endpoint = `http://${HOST}:${port}`
  const client = new S3Client({
    endpoint,
    credentials,
    region: 'us-east-1',
    forcePathStyle: true,
    maxAttempts: 1,
  })
  const options = { abortSignal: AbortSignal.timeout(START_MS) }
  try {
    while (weed.exitCode === null && !options.abortSignal.aborted) {
      await client.send(new CreateBucketCommand({ Bucket: BUCKET }), options).catch(() => {})
      const probe = new PutObjectCommand({ Bucket: BUCKET, Key: '.ready', Body: randomBytes(4096) })
      if (await client.send(probe, options).catch(() => undefined)) {
        const versioning = { Bucket: BUCKET, VersioningConfiguration: { Status: 'Enabled' } } as const
        if (hasVersions) await client.send(new PutBucketVersioningCommand(versioning), options)
        return
      }
      await sleep(100)
    }
    throw new Error(`SeaweedFS has not started:\n${output}`)
  } finally {
    client.destroy()
  }
}

function proxyTo(port: number, certificate: Certificate | undefined) {
  const counts = { requests: 0, bytesUp: 0, bytesDown: 0 }
  let outage: Outage | undefined
  const forward: RequestListener = (incoming, outgoing) => {
    counts.requests++
    incoming.on('data', (chunk: Buffer) => {
      counts.bytesUp += chunk.length
    })
    if (outage !== undefined) return
    const { method, url: path, headers } = incoming
    const forwarded = request({ host: HOST, port, method, path, headers }, (answer) => {
      answer.on('data', (chunk: Buffer) => {
        counts.bytesDown += chunk.length
      })
      answer.on('error', () => outgoing.destroy())
      answer.pipe(outgoing.writeHead(answer.statusCode!, answer.headers))
    })
    incoming.pipe(forwarded.on('error', () => outgoing.destroy()))
    outgoing.on('close', () => outgoing.writableFinished || forwarded.destroy())
  }
  const server = certificate ? createTlsServer(certificate, forward) : createServer(forward)
  server.on('connection', (socket: Socket) => outage === 'refusing' && socket.resetAndDestroy())
  const setOutage = (next: Outage | undefined): void => {
    outage = next
    server.closeAllConnections()
  }
  return { server, counts, setOutage }
}

/** Listens on a free port of the loopback interface, and returns it. */
export async function listen(server: Server): Promise<number> {
  await once(server.listen(0, HOST), 'listening')
  return (server.address() as AddressInfo).port
}

/** For servers that cannot choose their own. */
export async function freePorts(count: number): Promise<number[]> {
  const servers = Array.from({ length: count }, () => createServer())
  const ports = await Promise.all(servers.map(listen))
  await Promise.all(servers.map((server) => once(server.close(), 'close')))
  return ports
}

/** It makes them there whatever its directory is. */
async function removeSockets(ports: readonly number[]): Promise<void> {
  for (const name of await readdir('/tmp'))
    if (ports.includes(Number(/^seaweedfs-.*-(\d+)\.sock$/.exec(name)?.[1])))
      await rm(join('/tmp', name), { force: true })
}

const newCredentials = () => ({
  accessKeyId: randomBytes(10).toString('hex').toUpperCase(),
  secretAccessKey: randomBytes(30).toString('base64url'),
})

const identity = (name: string, keys: Seaweed['credentials'], actions: readonly string[]) => ({
  name,
  credentials: [{ accessKey: keys.accessKeyId, secretKey: keys.secretAccessKey }],
  actions,
})
