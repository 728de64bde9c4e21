// The faults of the soak. Each resolves when its host is ready again.

import { setTimeout as sleep } from 'node:timers/promises'
import { defaultMeshSettings } from '../../mesh/settings.ts'
import type { MeshSystem } from '../day/mesh.ts'
import { SERVERS } from '../day/system.ts'

/** Long enough for the others to replace the host, and not only to wait for it. */
const FROZEN_MS = defaultMeshSettings.busyTimeoutMs + 3000

async function kill({ servers }: MeshSystem, server: number): Promise<void> {
  await servers.kill(server)
  await servers.start(server)
}

async function freeze(mesh: MeshSystem, server: number): Promise<void> {
  const host = mesh.processes()[server]!
  host.signal('SIGSTOP')
  await sleep(FROZEN_MS)
  host.signal('SIGCONT')
  await mesh.whole(server)
}

const FAULTS = [
  { fault: kill, isHead: true },
  { fault: freeze, isHead: false },
  { fault: kill, isHead: false },
  { fault: freeze, isHead: true },
]

/** Makes the fault whose turn it is. */
export function makeFault(mesh: MeshSystem, turn: number, say: (line: string) => void): Promise<void> {
  const { fault, isHead } = FAULTS[turn % FAULTS.length]!
  const head = mesh.node.admin.status().head?.name
  const server = SERVERS.find((n) => (`host-${n}` === head) === isHead) ?? 0
  say(`${fault.name} host-${server}; the head is ${head}`)
  return fault(mesh, server)
}
