// `mesh chaos`: runs a mesh on this machine under random faults, and judges it by the histories of its clients.

import { type FileHandle, open } from 'node:fs/promises'
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { type ChaosProgress, runChaos } from '../testnet/chaos/chaos.ts'
import {
  ALL_FAULT_KINDS,
  FAULT_KINDS,
  type FaultKind,
  NETNS_FAULT_KINDS,
  OPT_IN_FAULT_KINDS,
  PROCESS_FAULT_KINDS,
} from '../testnet/chaos/plan.ts'
import { summarise } from '../testnet/chaos/summary.ts'
import type { Guarantee } from '../testnet/chaos/workload.ts'
import { packetsHere } from '../testnet/packets/available.ts'
import { chaosText } from './helpers/chaos-text.ts'
import type { CommandRun, CommandSpec, CommonOptions } from './helpers/command.ts'
import { UsageError } from './helpers/errors.ts'
import { EXIT } from './helpers/exit-codes.ts'
import { LiveLines, type LiveState } from './helpers/live.ts'
import { loadActors } from './helpers/load-actors.ts'
import { MAX_PROCESSES, MAX_TESTNET_PEERS, parseCount, parseNames } from './helpers/parse.ts'
import { parseDuration } from './helpers/parse-time.ts'
import { warnIfCrowded, withoutDump } from './helpers/testnet-errors.ts'

/** Its phases last for minutes, so a log needs signs of life. */
const PLAIN_EVERY_MS = 1000

interface Options extends CommonOptions {
  readonly peers: number
  readonly processes: number
  /** Milliseconds. */
  readonly time: number
  readonly faults?: readonly FaultKind[]
  readonly netns: boolean
  readonly seed: number
  readonly workload: string
  readonly workloadModule?: string
  readonly actors?: string
  readonly clients: number
  readonly pace: number
  readonly gap?: number
  readonly history?: string
}

const BUILT_IN = 'counter,append,kv,bank'
const NO_FAULTS = 'none'
const GAP_MS = 4000
/** Long enough for most faults to happen alone, so that their effect on other peers can be measured. */
const NETNS_GAP_MS = 15_000

export const chaosCommand: CommandSpec = {
  usage: 'chaos',
  summary: 'Attack a mesh with random faults, and check its answers.',
  details: `Starts peers with proxies between them, and clients that call actors. It kills, freezes, cuts and wipes peers as the seed says, repairs everything, and checks the answers that the clients got: no acknowledged call is lost, none is applied twice, and the answers of each actor fit one order in real time. It exits with 1 if a promise was broken or something did not return.`,
  options: (command) => {
    const counted = (flag: string, min: number, max: number) => (text: string) =>
      parseCount(text, flag, min, max)
    const timed = (flag: string) => (text: string) => parseDuration(text, flag)
    command
      .option('--peers <n>', 'peers, from 3', counted('--peers', 3, MAX_TESTNET_PEERS), 5)
      .option('--processes <n>', 'of each peer', counted('--processes', 1, MAX_PROCESSES), 1)
      .option('--time <duration>', 'how long faults happen, for example 30s or 2m', timed('--time'), 60_000)
      .option(
        '--faults <kinds>',
        `of ${NETNS_FAULT_KINDS.join(', ')}; or none; all when left out, the last ones only with --netns; with --processes, also ${PROCESS_FAULT_KINDS.join(', ')}; also ${OPT_IN_FAULT_KINDS.join(', ')}, if they are named`,
        (text: string) => (text === NO_FAULTS ? [] : parseNames(text, '--faults', ALL_FAULT_KINDS)),
      )
      .option('--netns', 'give each peer its own network namespace, where packets get lost (Linux)', false)
      .option('--seed <n>', 'decides which faults happen when', counted('--seed', 0, 2 ** 31), 1)
      .option(
        '--workload <names>',
        'what the clients do; also transactions, and mistakes, whose actors end their peers',
        BUILT_IN,
      )
      .option('--workload-module <file>', 'your own workloads (docs/operating/chaos.md); needs --actors')
      .option('--actors <file>', 'the actors of your own workloads')
      .option('--clients <n>', 'per process', counted('--clients', 1, 1000), 4)
      .option('--pace <duration>', 'between two operations of a client, on average', timed('--pace'), 50)
      .option(
        '--gap <duration>',
        `between two faults, on average; ${GAP_MS / 1000} s, with --netns ${NETNS_GAP_MS / 1000} s`,
        timed('--gap'),
      )
      .option('--history <file>', 'write every operation there, as a line of JSON')
  },
  async run(run) {
    const options = run.options<Options>()
    const { json, time, netns, gap, pace, clients, seed, peers, processes } = options
    const faults = options.faults ?? [
      ...(netns ? NETNS_FAULT_KINDS : FAULT_KINDS),
      ...(processes > 1 ? PROCESS_FAULT_KINDS : []),
    ]
    const ofProcess = PROCESS_FAULT_KINDS.filter((kind) => faults.includes(kind))
    if (processes === 1 && ofProcess.length > 0)
      throw new UsageError(
        `--faults: ${ofProcess.join(', ')}: each peer has only one process; add --processes 3`,
      )
    const beyond = faults.filter(
      (kind) =>
        ![...FAULT_KINDS, ...PROCESS_FAULT_KINDS, ...OPT_IN_FAULT_KINDS].some((each) => each === kind),
    )
    if (!netns && beyond.length > 0)
      throw new UsageError(
        `--faults: ${beyond.join(', ')}: packets are lost only in network namespaces; add --netns`,
      )
    const own = await ownWorkloads(run, options)
    if (netns) checkNetns()
    const file = await historyFile(run, options)
    const live = new LiveLines(
      json ? run.io.err : run.io.out,
      run.io.isTty && !json ? run.io.steer : undefined,
      PLAIN_EVERY_MS,
    )
    warnIfCrowded(run.io, peers * processes)
    const ends: (() => Promise<void>)[] = []
    const stopListening = run.io.onSignal(() => {
      void Promise.all(ends.map((end) => end())).finally(() => run.io.exit(EXIT.interrupted))
    })
    if (!json) run.io.out(`seed ${seed}\n`)
    try {
      const result = await runChaos({
        ...own,
        peers,
        processes,
        seconds: time / 1000,
        seed,
        kinds: faults,
        netns,
        clientsPerPeer: clients,
        paceMs: pace,
        gapMs: gap ?? (netns ? NETNS_GAP_MS : GAP_MS),
        teardown: (end) => void ends.push(end),
        onProgress: (progress) => live.show(stateOf(progress)),
      })
      live.end()
      const summary = summarise(result)
      run.print(summary, () => chaosText(summary))
      await file?.writeFile(result.history.map((operation) => `${JSON.stringify(operation)}\n`))
      return result.ok ? EXIT.ok : EXIT.failed
    } catch (error) {
      throw withoutDump(error)
    } finally {
      live.end()
      stopListening()
      await file?.close()
    }
  },
}

/** @throws UsageError that names what is missing */
function checkNetns(): void {
  const found = packetsHere()
  if ('missing' in found)
    throw new UsageError(`--netns: this machine cannot lose packets in network namespaces: ${found.missing}`)
}

/** Opened first, so that a wrong path does not cost a whole run. */
async function historyFile(run: CommandRun, { history }: Options): Promise<FileHandle | undefined> {
  if (history === undefined) return undefined
  return open(resolve(run.io.cwd, history), 'w').catch((error: Error) => {
    throw new UsageError(`--history: ${error.message}`)
  })
}

async function ownWorkloads(
  run: CommandRun,
  { workload, workloadModule, actors }: Options,
): Promise<{ workloads: readonly string[]; workloadModule?: string; actorModule?: string }> {
  const url = (file: string): string => pathToFileURL(resolve(run.io.cwd, file)).href
  if ((workloadModule === undefined) !== (actors === undefined))
    throw new UsageError('--workload-module and --actors go together: one calls the actors of the other')
  if (workloadModule === undefined || actors === undefined) {
    return {
      workloads: parseNames(workload, '--workload', [...BUILT_IN.split(','), 'transactions', 'mistakes']),
    }
  }
  await loadActors(actors, run.io.cwd) // reports a broken module before any process starts
  return {
    workloads: workload === BUILT_IN ? [] : workload.split(','),
    workloadModule: url(workloadModule),
    actorModule: url(actors),
  }
}

const LAMPS: readonly (readonly [Guarantee, string])[] = [
  ['lost', 'nothing lost'],
  ['twice', 'nothing twice'],
  ['order', 'one order'],
  ['conserved', 'sums conserved'],
]

function stateOf({ active, broken, faults, failed, ...progress }: ChaosProgress): LiveState {
  const lamps = LAMPS.map(([promise, text]) => `${broken.includes(promise) ? '✗' : '●'} ${text}`)
  const now = active.map(({ kind, peers }) => (peers.length === 0 ? kind : `${kind} ${peers.join(', ')}`))
  return {
    ...progress,
    notes: [...(failed > 0 ? [`${failed} with an error`] : []), `${faults} faults`],
    lines: [`        ${lamps.join('   ')}`, `        now: ${now.join('; ') || 'no fault'}`],
  }
}
