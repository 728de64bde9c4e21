// `mesh testnet up`, `ls`, `down`: a mesh on this machine that stays in the background.

import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Command } from 'commander'
import { commandLine } from '../../node/api/command-line.ts'
import { printable } from '../../node/ops/observe/printable.ts'
import { BackgroundTestnet, upInBackground } from '../../testnet/background/client.ts'
import type { BackgroundPeer, BackgroundStatus } from '../../testnet/background/wire.ts'
import { DEMO_ACTORS } from '../../testnet/testnet.ts'
import { type CommandRun, type CommandSpec, type CommonOptions, TESTNET_DIR } from '../helpers/command.ts'
import { EXIT } from '../helpers/exit-codes.ts'
import { loadActors } from '../helpers/load-actors.ts'
import { loadGateway, pageFolder } from '../helpers/load-gateway.ts'
import { count, table } from '../helpers/output.ts'
import { MAX_TESTNET_PEERS, parseCount } from '../helpers/parse.ts'
import { warnIfCrowded, withoutDump } from '../helpers/testnet-errors.ts'

interface Options extends CommonOptions {
  readonly dir?: string
}

interface UpCommandOptions extends Options {
  readonly peers: number
  readonly actors?: string
  readonly http?: number
  readonly page?: string
}

export const dirOption = (command: Command): Command =>
  command.option('--dir <dir>', `the testnet's directory; also MESH_TESTNET_DIR (default: "${TESTNET_DIR}")`)

export const testnetDir = (run: CommandRun): string =>
  resolve(run.io.cwd, run.options<Options>().dir ?? (run.io.env['MESH_TESTNET_DIR'] || TESTNET_DIR))

export const testnetOf = (run: CommandRun): BackgroundTestnet => new BackgroundTestnet(testnetDir(run))

export const upCommand: CommandSpec = {
  usage: 'up',
  summary: 'Start a testnet that stays in the background.',
  details: `Every peer is a process with its own data directory in --dir, which the other commands of "mesh" can use: mesh status --data-dir <dir>/peer-0. "mesh testnet down" ends the processes and removes all files.`,
  options: (command) => {
    dirOption(command)
      .option('--peers <n>', 'peers', (text: string) => parseCount(text, '--peers', 1, MAX_TESTNET_PEERS), 5)
      .option(
        '--actors <module>',
        'a .js or .ts module with actors (default: Ledger and Counter of the demo)',
      )
      .option(
        '--http <port>',
        'serve the gateway of --actors at /mesh there, through all peers in turn',
        (text: string) => parseCount(text, '--http', 0, 65_535),
      )
      .option('--page <folder>', 'serve these files there, too')
  },
  async run(run) {
    const { peers, actors, http } = run.options<UpCommandOptions>()
    const dir = testnetDir(run)
    const page = pageFolder(run.options<UpCommandOptions>(), dir, run.io.cwd)
    const app = actors === undefined ? undefined : await loadActors(actors, run.io.cwd) // reports errors in the module here
    if (http !== undefined) await loadGateway(String(http), app, page) // and those of its gateway
    warnIfCrowded(run.io, peers)
    const ends: (() => Promise<void>)[] = []
    const stopListening = run.io.onSignal(() => {
      void Promise.all(ends.map((end) => end())).finally(() => run.io.exit(EXIT.interrupted))
    })
    try {
      const status = await upInBackground({
        dir,
        peers,
        actors: actors === undefined ? DEMO_ACTORS : pathToFileURL(resolve(run.io.cwd, actors)).href,
        ...(http !== undefined && {
          http: { port: http, ...(page !== undefined && { page }) },
        }),
        teardown: (end) => void ends.push(end),
      })
      run.print(
        status,
        () =>
          `${textOf(status)}\nTry: ${commandLine('mesh status', [], { '--data-dir': status.peers[0]!.dataDir })}\n`,
      )
    } catch (error) {
      throw withoutDump(error)
    } finally {
      stopListening()
    }
    return undefined
  },
}

export const lsCommand: CommandSpec = {
  usage: 'ls',
  summary: "List a testnet's peers and its cut links.",
  options: (command) => void dirOption(command),
  async run(run) {
    const status = await testnetOf(run).status()
    run.print(status, () => textOf(status))
    return undefined
  },
}

export const downCommand: CommandSpec = {
  usage: 'down',
  summary: 'End a testnet, with all its files.',
  options: (command) => void dirOption(command),
  async run(run) {
    const dir = testnetDir(run)
    const what = await testnetOf(run).down()
    run.print({ down: dir }, () =>
      what === 'ended' ? `${dir} is down\n` : `${dir} had been killed; what was left is removed\n`,
    )
    return undefined
  },
}

function textOf({ dir, url, peers, cuts }: BackgroundStatus): string {
  const peersText = table(peers, [
    { title: 'peer', value: ({ name }) => name },
    { title: 'process', value: ({ pid }) => pid ?? '', align: 'right' },
    { title: 'state', value: stateOf },
    { title: 'sees', value: ({ sees }) => (sees === undefined ? '' : count(sees, 'peer')), align: 'right' },
    { title: 'actors', value: ({ actors }) => actors ?? '', align: 'right' },
    { title: 'data directory', value: ({ dataDir }) => dataDir },
  ])
  const cut = cuts.map(({ from, to }) => `${from} → ${to}`)
  const open = url === undefined ? '' : `Open ${url}\n`
  return `${printable(dir)}\n${peersText}${cut.length > 0 ? `cut: ${cut.join(', ')}\n` : ''}${open}`
}

function stateOf({ process, isHead, sees }: BackgroundPeer): string {
  if (process !== 'running') return process === 'frozen' ? 'frozen' : `stopped (${process})`
  if (sees === undefined) return 'does not answer'
  return isHead ? 'running, head' : 'running'
}
