// Deploys the app of `mesh init` by its own files and those of docs/operating/deploy/, and lints them.
// It installs from the npm registry, as the Dockerfile does. `.ci/run --night` installs the tools that it needs.

import { spawnSync } from 'node:child_process'
import { randomBytes, randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { get } from 'node:http'
import { tmpdir } from 'node:os'
import { join, matchesGlob } from 'node:path'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { WebSocket } from 'ws'
import { cli } from '../cli/test-support/run-cli.ts'
import { SUBPROTOCOL } from '../node/web/http/protocol.ts'
import { networkOf } from '../starter/visitor.ts'
import { ROOT } from '../test/package/install.ts'
import {
  buildImage,
  childrenOf,
  composeUp,
  type Image,
  type Machine,
  onLoopback,
  PATIENCE,
  run,
  startProgram,
} from './test-support/containers.ts'
import { freePorts } from './test-support/tracker.ts'

const LONG_MS = 600_000
const DEPLOY = join(ROOT, 'docs/operating/deploy')
/** Stands for the private network 10.0.0.x of the files. */
const NETWORK = '127.0.10.'
const ADDRESSES = [1, 2, 3].map((n) => NETWORK + n)

const folder = mkdtempSync(join(tmpdir(), 'deploy-'))
afterAll(() => rmSync(folder, { recursive: true, force: true, maxRetries: 3 }), LONG_MS)

const read = (...path: string[]): string => readFileSync(join(...path), 'utf8')
const lacks = (tool: string): boolean => spawnSync(tool, ['--help']).error !== undefined

test.skipIf(lacks('hadolint'))('hadolint finds nothing in the Dockerfile', async () => {
  expect(await run('hadolint', [join(ROOT, 'starter/Dockerfile')])).toEqual({ stdout: '', stderr: '' })
})

test.skipIf(lacks('kubernetes-validate'))('kubernetes.yaml follows the schemas of Kubernetes', async () => {
  const { stdout } = await run('kubernetes-validate', ['--strict', join(DEPLOY, 'kubernetes.yaml')])
  expect(stdout.match(/ passed for resource /g)).toHaveLength(4)
})

test.skipIf(lacks('systemd-analyze'))('systemd-analyze finds nothing in mesh.service', async () => {
  const unit = join(folder, 'mesh.service')
  // The program has to exist.
  writeFileSync(unit, read(DEPLOY, 'mesh.service').replace(/(?<=ExecStart=)\S+/, join(ROOT, 'bin/mesh.mjs')))
  const { stderr } = await run('systemd-analyze', ['verify', unit])
  expect(stderr).not.toContain('mesh.service')
})

test.each([
  ['192.0.2.1', '192.0.2.1'],
  ['forged, 192.0.2.1', '192.0.2.1'],
  ['2001:db8:1:2:3:4:5:6', '2001:db8:1:2'],
  ['2001:db8:1:2::7', '2001:db8:1:2'],
  ['192.0.2.1:50000', 'unknown'],
])('without a proxy, the starter takes "%s" for the network %s', (hops, network) => {
  expect(networkOf(new Request('http://app', { headers: { 'x-forwarded-for': hops } }))).toBe(network)
})

/** Adds a note, and resolves with its ID, which counts the notes. */
async function addNote(origin: string): Promise<unknown> {
  const headers = { 'content-type': 'application/json', 'idempotency-key': randomUUID() }
  const request = { method: 'POST', headers, body: '["A game"]' }
  const post = async () => {
    const response = await fetch(`${origin}/mesh/Board/ideas/add`, request)
    expect(response.status).toBe(200)
    return response.json()
  }
  return vi.waitFor(post, PATIENCE)
}

async function expectPage(origin: string): Promise<void> {
  const script = /src="(\/assets\/.+?\.js)"/.exec(await (await fetch(origin)).text())![1]
  expect((await fetch(origin + script)).status).toBe(200)
}

/** One visitor opens watches until the budget is used up, each with a new cookie and a forged address. Another visitor is still served. */
async function expectBudgetForEachVisitor(origin: string): Promise<void> {
  const open = new Set<{ destroy(): void }>()
  const watch = async (localAddress: string): Promise<number> => {
    const forged = `10.${randomBytes(3).join('.')}`
    const headers = { accept: 'text/event-stream', cookie: `id=${forged}`, 'x-forwarded-for': forged }
    const request = get(`${origin}/mesh/Board/ideas/view`, { localAddress, headers, agent: false })
    open.add(request)
    return (await once(request, 'response'))[0].on('error', () => {}).statusCode
  }
  let status = 200
  while (status === 200 && open.size < 1000) status = await watch('127.0.11.1')
  expect(status).toBe(429)
  for (let n = 0; n < 20; n++) expect(await watch('127.0.11.2')).toBe(200)
  for (const request of open) request.destroy()
}

/** Runs a program as process 1, as a container does. */
const AS_FIRST = ['unshare', '--map-root-user', '--pid', '--mount-proc', '--kill-child']
const canBeFirst = (): boolean => spawnSync(AS_FIRST[0]!, [...AS_FIRST.slice(1), 'true']).status === 0

/** The names of all processes below one, including zombies. */
const programsBelow = (pid: number): string[] =>
  childrenOf(pid).flatMap((child) => [read(`/proc/${child}/comm`).trim(), ...programsBelow(child)])

const CONVERTER = `import { spawn } from 'node:child_process'
import { Actor } from 'actor-mesh'
export class Converter extends Actor {
  static options = { isolation: 'worker' }
  begin() { spawn('sleep', ['600']); return process.pid }
}
export class Killer extends Actor {
  kill(pid) { process.kill(pid, 'SIGKILL') }
}`

describe.skipIf(['docker-compose', 'caddy', 'tini'].some(lacks))(
  'a new app, with docker-compose and caddy',
  () => {
    const app = join(folder, 'app')
    let image: Image

    beforeAll(async () => {
      expect(await cli(['init', app, '--no-install', '--use=npm'], { env: process.env })).toMatchObject({
        code: 0,
      })
      mkdirSync(join(app, 'mesh-data'))
      for (const file of ['.env', 'mesh.secret', 'mesh-data/identity.key'])
        writeFileSync(join(app, file), 'x')
      image = await buildImage(app, join(folder, 'stages'))
    }, LONG_MS)

    /** A container cannot change these. The loader does without its cache there. */
    const filesOfImage = (): readonly string[] =>
      readdirSync(image.folder, { recursive: true, encoding: 'utf8' }).filter(
        (file) => !file.startsWith('node_modules/.cache'),
      )

    async function threeMachines(): Promise<Machine[]> {
      const [http, mesh, metrics, proxy] = await freePorts(4)
      const ports = { 8080: http!, 4001: mesh!, 9464: metrics!, proxy: proxy! }
      return ADDRESSES.map((address) => {
        const own = mkdtempSync(join(folder, 'machine-'))
        for (const file of ['compose.yaml', 'compose.three.yaml']) cpSync(join(app, file), join(own, file))
        return { folder: own, address, ports }
      })
    }

    /** Writes the .env of production.md, with a shared folder for the archive. */
    function configure({ folder, address }: Machine, secret: string, archive: string): void {
      const settings = /^COMPOSE_FILE=[^`]+/m
        .exec(read(ROOT, 'docs/operating/production.md'))![0]
        .replaceAll('10.0.0.', NETWORK)
        .replace(/^ADDRESS=.*/m, `ADDRESS=${address}`)
        .replace(/^MESH_ARCHIVE=.*/m, `MESH_ARCHIVE=/archive/mesh\nARCHIVE_DIR=${archive}`)
      writeFileSync(join(folder, '.env'), settings)
      writeFileSync(join(folder, 'mesh.secret'), secret, { mode: 0o600 })
    }

    /** Runs the Caddyfile, without TLS. Resolves with its origin. */
    async function startProxy(machine: Machine): Promise<string> {
      const origin = `http://127.0.0.1:${machine.ports['proxy']}`
      const site = onLoopback(read(DEPLOY, 'Caddyfile'), machine)
        .replaceAll('10.0.0.', NETWORK)
        .replace('app.example.com', origin)
      writeFileSync(join(machine.folder, 'Caddyfile'), `{\nadmin off\ndefault_bind 127.0.0.1\n}\n${site}`)
      await startProgram(['caddy', 'run'], machine.folder, { HOME: machine.folder }).until(() =>
        expectPage(origin),
      )
      return origin
    }

    test('its image has no secret and no data, and git takes none', () => {
      const isPrivate = (name: string): boolean => ['.env', 'mesh.secret', 'mesh-data'].includes(name)
      expect(readdirSync(image.folder).filter(isPrivate)).toEqual([])
      expect(read(app, '.gitignore').split('\n')).toEqual(expect.arrayContaining(['.env*', '*.secret']))
    })

    test('its image has no development tool, and binaries only for its own processor', () => {
      const files = filesOfImage()
      expect(files.filter((file) => /node_modules\/(vite|rolldown|typescript)$/.test(file))).toEqual([])
      const binaries = files.filter((file) => /\.(node|bare)$/.test(file))
      expect(binaries).toContain(
        `node_modules/rocksdb-native/prebuilds/linux-${process.arch}/rocksdb-native.node`,
      )
      expect(binaries.filter((file) => !matchesGlob(file, `**/linux-${process.arch}/*.node`))).toEqual([])
    })

    test.skipIf(!canBeFirst())(
      'its image leaves no zombie of a program that a killed worker had started',
      {
        timeout: LONG_MS,
      },
      async () => {
        const [machine] = await threeMachines()
        writeFileSync(join(image.folder, 'converter.js'), CONVERTER)
        onTestFinished(() => rmSync(join(image.folder, 'converter.js')))
        const command = image.entrypoint
          .filter((word) => !/^--(page|http)=/.test(word))
          .map((word) => onLoopback(word.replace('mesh.ts', 'converter.js'), machine!))
        const env = { ...image.env, MESH_DATA_DIR: join(machine!.folder, 'data') }
        const { pid, until } = startProgram([...AS_FIRST, ...command], image.folder, env)
        const mesh = async (...args: string[]) => (await run('mesh', args, { env })).stdout.trim()
        await until(() => mesh('wait', '--for', 'members=1'))

        const worker = await mesh('call', 'Converter/a', 'begin')
        expect(programsBelow(pid)).toContain('sleep')
        await mesh('call', 'Killer/a', 'kill', worker)
        await until(async () => expect(programsBelow(pid)).not.toContain('sleep'))
        expect(await mesh('call', 'Converter/a', 'begin')).not.toBe(worker)
      },
    )

    test('serves on one machine, grows to three behind a proxy, and outlives a kill and an update', {
      timeout: LONG_MS,
    }, async () => {
      const machines = await threeMachines()
      const first = machines[0]!
      const filesBefore = filesOfImage()

      const alone = await composeUp(image, first)
      expect(alone.published).toEqual(['127.0.0.1:8080:8080'])
      await alone.healthy()
      const direct = onLoopback('http://127.0.0.1:8080', first)
      await expectPage(direct)
      expect(await addNote(direct)).toBe(1)
      await expectBudgetForEachVisitor(direct)
      const secret = await alone.exec('cat', '/data/mesh.secret')
      expect(await alone.stop()).toBe(0)
      const archive = join(first.folder, 'volumes/archive')
      expect(readdirSync(join(archive, 'mesh'))).not.toEqual([])

      for (const machine of machines) configure(machine, secret, archive)
      const peers = await Promise.all(machines.map((machine) => composeUp(image, machine)))
      expect(peers[0]!.published).toEqual(
        [4001, 8080, 9464].map((port) => `${first.address}:${port}:${port}`),
      )
      await peers[0]!.healthy()
      await peers[0]!.exec('mesh', 'wait', '--for', 'members=3,replicas-ok')
      for (const peer of peers) await peer.healthy()
      const origin = await startProxy(first)
      expect(await addNote(origin)).toBe(2)
      await expectBudgetForEachVisitor(origin)
      const socket = new WebSocket(`${origin}/mesh`, SUBPROTOCOL, { origin })
      onTestFinished(() => socket.terminate())
      await once(socket, 'open')

      await peers[0]!.kill()
      expect(await addNote(origin)).toBe(3)
      await (await composeUp(image, first)).healthy()
      expect(await peers[1]!.stop()).toBe(0)
      expect(await addNote(origin)).toBe(4)
      expect(filesOfImage()).toEqual(filesBefore)
    })

    test('the commands of Compose, systemd and Kubernetes found a mesh together', {
      timeout: LONG_MS,
    }, async () => {
      const [first, ...others] = await threeMachines()
      configure(first!, randomBytes(32).toString('hex'), join(first!.folder, 'archive'))
      const composed = await composeUp(image, first!)

      const unit = read(DEPLOY, 'mesh.service').replaceAll('\\\n', '')
      const pod = read(DEPLOY, 'kubernetes.yaml')
      const commands = [
        /^ExecStart=\S*\/(.*)/m.exec(unit)![1]!.split(/ +/),
        [...image.entrypoint, ...pod.match(/(?<=^ +- )--.*/gm)!],
      ]
      const probes = pod.match(/(?<=httpGet: \{ path: )\S+(?=, port: metrics)/g)!
      const started = others.map(async (machine, n) => {
        const data = join(machine.folder, 'data')
        const command = commands[n]!.flatMap((word) => {
          if (word.startsWith('--join=')) return ADDRESSES.map((to) => word.replace(/=[^:]+/, `=${to}`))
          if (word.startsWith('--secret-file=')) return `--secret-file=${join(first!.folder, 'mesh.secret')}`
          return word.replace('/var/lib/mesh', data)
        }).map((word) => onLoopback(word, machine))
        const env = { ...image.env, MESH_DATA_DIR: data, MESH_ARCHIVE: join(first!.folder, 'archive/mesh') }
        const { until } = startProgram(command, image.folder, env)
        const statusOf = async (path: string) =>
          (await fetch(onLoopback(`http://0.0.0.0:9464${path}`, machine))).status
        for (const path of probes) await until(async () => expect(await statusOf(path)).toBe(200))
        await until(() => expectPage(onLoopback('http://0.0.0.0:8080', machine)))
      })
      await Promise.all([composed.healthy(), ...started])
      for (const [n, machine] of [first!, ...others].entries())
        expect(await addNote(onLoopback('http://0.0.0.0:8080', machine))).toBe(n + 1)
    })
  },
)
