// workerd, the open runtime of Durable Objects: one process, with one synced copy on the local disk.

import { copyFileSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import type { Bench } from '../harness/case.ts'
import type { Servers } from '../live/meshes.ts'
import { Foreign, freePort, listening, versionOf } from './foreign.ts'

export const WORKERD_HOW = 'npm install --no-save workerd'

const TYPES = ['Counter', 'Chat', 'Game']

const configFor = (port: number, data: string): string => `using Workerd = import "/workerd/workerd.capnp";
const config :Workerd.Config = (
  sockets = [(name = "http", address = "127.0.0.1:${port}", http = (), service = "objects")],
  services = [
    (name = "data", disk = (path = ${JSON.stringify(data)}, writable = true)),
    (name = "objects", worker = (
      modules = [(name = "objects.mjs", esModule = embed "objects.mjs")],
      compatibilityDate = "2026-08-01",
      durableObjectStorage = (localDisk = "data"),
      durableObjectNamespaces = [${TYPES.map((type) => `(className = "${type}", uniqueKey = "${type}", enableSql = true)`)}],
      bindings = [${TYPES.map((type) => `(name = "${type}", durableObjectNamespace = "${type}")`)}],
    )),
  ],
);
`

export async function startWorkerd(bench: Bench): Promise<{ version: string; servers: Servers } | undefined> {
  const program = installed()
  const version = program && versionOf(program, ['--version'])
  if (!program || !version) return undefined
  const [folder, port] = [bench.directory(), await freePort()]
  const config = join(folder, 'config.capnp')
  copyFileSync(new URL('./workerd/objects.mjs', import.meta.url), join(folder, 'objects.mjs'))
  writeFileSync(config, configFor(port, bench.directory()))
  const server = Foreign.start(bench, program, ['serve', config])
  bench.teardown(() => server.kill())
  await listening(port)
  return { version, servers: { title: 'workerd', processes: [server], ports: [port] } }
}

/** The path of its program. NODE_PATH can name another folder with its package. */
function installed(): string | undefined {
  try {
    return createRequire(import.meta.url)('workerd').default
  } catch {
    return undefined
  }
}
