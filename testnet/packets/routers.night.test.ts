// `mesh node` on a public server and in two homes. Each home has a router that masquerades and lets nothing in, and both
// machines behind them have the same private address.

import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { expect, onTestFailed, onTestFinished, test, vi } from 'vitest'
import type { Role } from '../../mesh/registry/roles.ts'
import { ControlClient } from '../../node/ops/control/client.ts'
import { guardChild } from '../orphans.ts'
import { canLosePackets, packetsHere } from './available.ts'
import { Namespace, type Privilege } from './namespace.ts'

const BIN = fileURLToPath(new URL('../../bin/mesh.mjs', import.meta.url))
const ACTORS = fileURLToPath(new URL('../demo/actors.ts', import.meta.url))
const ROUTER = `table ip router {
  chain out { type nat hook postrouting priority 100; oifname "up0" masquerade; }
  chain in { type filter hook prerouting priority 0; iifname "up0" ct state new drop; }
}`

const soon = <Value>(check: () => Value | Promise<Value>) =>
  vi.waitFor(check, { timeout: 60_000, interval: 100 })

/** A new machine with the address `network`.2, whose gateway is `above`. */
async function plugInto(above: Namespace, network: string): Promise<Namespace> {
  const machine = await above.beside()
  onTestFinished(() => machine.end())
  const cable = `to${machine.pid}`
  above.script(
    `echo 1 >/proc/sys/net/ipv4/ip_forward
     ip link add ${cable} type veth peer name up0 netns ${machine.pid}
     ip address add ${network}.1/24 dev ${cable}
     ip link set ${cable} up`,
  )
  machine.script(
    `ip link set lo up
     ip link set up0 up
     ip address add ${network}.2/24 dev up0
     ip route add default via ${network}.1`,
  )
  return machine
}

function peerOn(machine: Namespace, name: string, flags: readonly string[]) {
  const dataDir = mkdtempSync(join(tmpdir(), 'mesh-routers-'))
  onTestFinished(() => rmSync(dataDir, { recursive: true, force: true }))
  const control = new ControlClient(dataDir)
  let child: ChildProcess | undefined
  let log = ''
  const status = () => control.send('GET /v1/status')
  const kill = async (signal: NodeJS.Signals = 'SIGKILL'): Promise<void> => {
    if (child?.kill(signal)) await once(child, 'exit')
  }
  onTestFinished(() => kill())
  onTestFailed(() => void process.stderr.write(`${name}:\n${log}\n`))
  return {
    dataDir,
    log: () => log,
    status,
    kill,
    launch(invite?: string): void {
      const [program, ...args] = [...machine.command, process.execPath, BIN, 'node', ...flags]
      child = spawn(program!, [...args, '--name', name, '--data-dir', dataDir, '--actors', ACTORS], {
        env: { ...process.env, MESH_INVITE: invite },
      })
      guardChild(child)
      for (const output of [child.stdout, child.stderr])
        output?.on('data', (text) => {
          log += text
        })
    },
    async start(invite?: string): Promise<void> {
      this.launch(invite)
      await soon(async () => expect(await status()).toMatchObject({ admitted: true }))
    },
    invite: async () => (await control.send('POST /v1/invite', { role: 'admin' })).invite,
    setRole: (peer: string, role: Role) => control.send('POST /v1/role', { peer, role }),
    call: async (ledger: string, method: string, ...args: string[]) =>
      (
        await control.send('POST /v1/call', {
          type: 'Ledger',
          name: ledger,
          method,
          args,
          timeoutMs: 120_000,
        })
      ).result,
    says: async (command: string) =>
      (await promisify(execFile)(process.execPath, [BIN, command, '--data-dir', dataDir])).stdout,
  }
}
type Peer = ReturnType<typeof peerOn>

/** The server and the desktop run. */
async function machines(ofServer: readonly string[], ofHomes: readonly string[]) {
  const internet = await Namespace.make((packetsHere() as { readonly privilege: Privilege }).privilege)
  onTestFinished(() => internet.end())
  const atHome = async (name: string, network: string): Promise<Peer> => {
    const router = await plugInto(internet, network)
    router.run(['nft', '-f', '-'], ROUTER)
    return peerOn(await plugInto(router, '192.168.1'), name, ofHomes)
  }
  const server = peerOn(await plugInto(internet, '192.0.2'), 'server', ofServer)
  const [desktop, laptop] = [await atHome('desktop', '198.51.100'), await atHome('laptop', '203.0.113')]
  await server.start()
  await desktop.start(await server.invite())
  return { server, desktop, laptop }
}

async function serverAndHomes(ofServer: readonly string[], ofHomes: readonly string[], serverRole?: Role) {
  const { server, desktop, laptop } = await machines(ofServer, ofHomes)
  if (serverRole) await desktop.setRole('server', serverRole)
  await laptop.start(await desktop.invite())
  const whole = () =>
    soon(async () => {
      for (const peer of [server, desktop, laptop])
        expect(await peer.status()).toMatchObject({
          members: 3,
          registryReplicas: 3,
          risks: [{ intended: true }],
          missingLinks: [],
          relayedLinks: [{ relay: { name: 'server' }, onlyRelay: true }],
          warnings: expect.arrayContaining([
            expect.stringContaining('desktop and laptop depend on one relay, server'),
          ]),
        })
    })
  await whole()
  return { server, desktop, laptop, whole }
}

/** The acknowledged tokens of each ledger. There are so many that every peer hosts some. */
const newLedgers = () => new Map(Array.from({ length: 12 }, (_, n) => [`l${n}`, [] as string[]]))

/** Calls all ledgers before, during and after `fault`. No call may fail, be lost or be repeated. */
async function underLoad(
  caller: Peer,
  ledgers: Map<string, string[]>,
  fault: () => Promise<void>,
): Promise<void> {
  let isOver = false
  const load = [...ledgers].map(async ([name, tokens]) => {
    while (!isOver) {
      await caller.call(name, 'add', String(tokens.length))
      tokens.push(String(tokens.length))
    }
  })
  const progress = async (): Promise<void> => {
    const goals = [...ledgers.values()].map((tokens) => ({ tokens, goal: tokens.length + 5 }))
    await soon(() => expect(goals.filter(({ tokens, goal }) => tokens.length < goal).length).toBe(0))
  }
  const story = progress()
    .then(fault)
    .then(progress)
    .finally(() => {
      isOver = true
    })
  await Promise.all([story, ...load])
  for (const [name, tokens] of ledgers) expect(await caller.call(name, 'tokens')).toEqual(tokens)
}

test.skipIf(!canLosePackets())(
  'two peers behind routers, with the same address and port, outlive the loss of either, and of their relay',
  async () => {
    const listen = ['--listen', '0.0.0.0:4001']
    const { server, desktop, laptop, whole } = await serverAndHomes(listen, listen)
    const ledgers = newLedgers()
    for (const [victim, caller] of [
      [desktop, laptop],
      [laptop, desktop],
    ] as const) {
      await underLoad(caller, ledgers, async () => {
        await whole()
        expect((await victim.status()).actorsHere).toBeGreaterThan(0)
        await victim.kill()
      })
      await victim.start()
    }
    await underLoad(laptop, ledgers, async () => {
      await whole()
      await server.kill()
      for (const [peer, other] of [
        [desktop, 'laptop'],
        [laptop, 'desktop'],
      ] as const)
        await soon(async () =>
          expect((await peer.status()).warnings[0]).toContain(
            `the relay server is lost, and with it the way to ${other}`,
          ),
        )
      await soon(async () => expect(await laptop.status()).toMatchObject({ members: 1 }))
      expect(await laptop.says('doctor')).toContain('desktop (its relay server is lost)')
      await server.start()
    })
    await whole()
    await server.kill('SIGTERM') // It leaves, so nobody misses it.
    await server.start()
    // The homes were a mesh of two with a cut, so one has replaced the other. Its calls expire until it has heard that.
    await whole()
    await underLoad(desktop, ledgers, whole)
  },
  300_000,
)

test.skipIf(!canLosePackets())(
  'peers behind routers need nothing but an invite, also if the server has only a WebSocket, and may only keep',
  async () => {
    const { server, desktop, laptop, whole } = await serverAndHomes(
      ['--listen', 'ws://0.0.0.0:8080'],
      [],
      'keep',
    )
    await underLoad(laptop, newLedgers(), async () => {
      await desktop.kill()
      await desktop.start()
    })
    await whole()
    expect(await laptop.says('members')).toMatch(/desktop .* alive via server/)
    expect(await server.says('doctor')).toContain(
      'server is the relay for desktop ↔ laptop. No other peer can',
    )
  },
  180_000,
)

test.skipIf(!canLosePackets())(
  'a copy that finds itself at the private address of its original does not take that for its end',
  async () => {
    const listen = ['--listen', '0.0.0.0:4001']
    const { desktop, laptop } = await machines(listen, [...listen, '--no-keep'])
    await desktop.kill()
    cpSync(desktop.dataDir, laptop.dataDir, { recursive: true, filter: (path) => !path.endsWith('.sock') })
    await desktop.start()
    await desktop.kill()
    rmSync(desktop.dataDir, { recursive: true }) // Real machines do not see each other's files.
    laptop.launch()
    await soon(() => expect(laptop.log()).toContain('but that proves nothing'))
  },
  120_000,
)
