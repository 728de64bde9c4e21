// `mesh node`: founds a mesh or joins one, and runs until it is stopped.

import { resolve } from 'node:path'
import { Option } from 'commander'
import { checkAddress } from '../checkpoint/archive/address.ts'
import { archiveIn, inviteIn, parseBytes } from '../node/adapters/environment.ts'
import { readSecret } from '../node/adapters/secret-files.ts'
import type { ArchiveOptions } from '../node/api/archive.ts'
import { asServer } from '../node/api/as-server.ts'
import type { Drainable } from '../node/api/before-leave.ts'
import { CLOSE } from '../node/api/close.ts'
import type { MeshNode } from '../node/api/node.ts'
import { MIN_MEMORY_BYTES } from '../node/limits/memory-budget.ts'
import { type CommandRun, type CommandSpec, type CommonOptions, collect } from './helpers/command.ts'
import { UsageError } from './helpers/errors.ts'
import { EXIT, type ExitCode } from './helpers/exit-codes.ts'
import { firstLineOf } from './helpers/input-lines.ts'
import type { Io } from './helpers/io.ts'
import { logEvents } from './helpers/node-events.ts'
import { type NodeLog, nodeLog } from './helpers/node-log.ts'
import { startingText, startText } from './helpers/node-text.ts'
import { MAX_PROCESSES, parseAddress, parseCount, parseLabels, parseResources } from './helpers/parse.ts'
import { parseDuration } from './helpers/parse-time.ts'
import {
  isOwnWorker,
  joinPrimary,
  type OwnWorker,
  type PlainNodeOptions,
  runWorkers,
} from './helpers/processes.ts'
import { untilStopped } from './helpers/shutdown.ts'

interface Options extends CommonOptions {
  readonly actors?: string
  readonly processes?: number
  readonly listen?: readonly string[]
  readonly announce?: readonly string[]
  readonly allow?: readonly string[]
  readonly deny?: readonly string[]
  readonly join?: readonly string[]
  readonly expect?: number
  readonly joinTimeout?: number
  readonly leaveTimeout?: number
  readonly busyTimeout?: number
  readonly invite?: string
  readonly inviteFile?: string
  readonly secretFile?: string
  readonly name?: string
  readonly labels?: Readonly<Record<string, string>>
  readonly resources?: Readonly<Record<string, number>>
  readonly moved: boolean
  readonly mdns: boolean
  readonly host: boolean
  readonly keep: boolean
  readonly memory?: string
  readonly diskReserve?: string
  readonly retained?: string
  readonly archive?: string
  readonly archiveKeyFile?: string
  readonly archiveDays?: string
  readonly archiveRestore?: boolean
  readonly metrics?: string
  readonly release?: string
  readonly http?: string
  readonly page?: string
}

export const nodeCommand: CommandSpec = {
  usage: 'node',
  summary: 'Run a peer: bootstrap a mesh, or join one.',
  details: `With an empty data directory and nothing to join, the peer bootstraps a new mesh. With an invite (in MESH_INVITE, or by --invite-file) or --join it joins. Identical machines all get --join, --secret-file and --expect. Started again with its data directory, it comes back to its mesh and needs neither an invite nor --join.

Ctrl-C (or SIGTERM) closes the port of --http, finishes its requests and calls, hands its actors over to the other peers and leaves; the last peer just stops and keeps everything. A second Ctrl-C stops at once, as a crash would: nothing acknowledged is lost by it.`,
  options: (command) => {
    command
      .option(
        '--actors <module>',
        'a .js or .ts module that exports actor classes, or the result of defineMesh',
      )
      .option(
        '--processes <n>',
        'experimental: how many processes run actors and share --http; helps only with CPU-bound methods, and makes cheap calls slower; at most one for each core (default: MESH_PROCESSES, or 1)',
        (text) => parseCount(text, '--processes', 1, MAX_PROCESSES),
      )
      .option(
        '--listen <host:port>',
        'where to listen (default: 127.0.0.1, any free port), or ws://host:port; repeatable',
        (text, before: readonly string[] | undefined) => collect(parseAddress(text, '--listen'), before),
      )
      .option(
        '--announce <host:port>',
        'the address for other peers, if it differs from --listen (published ports); repeatable',
        collect,
      )
      .option(
        '--allow <network>',
        'connect only with addresses there, such as 10.0.0.0/8; repeatable',
        collect,
      )
      .option('--deny <network>', 'neither dial nor accept addresses there; repeatable', collect)
      .option(
        '--join <host:port>',
        'a peer of the mesh to join; repeatable; needs the secret too',
        (text, before: readonly string[] | undefined) => collect(parseAddress(text, '--join'), before),
      )
      .option(
        '--expect <n>',
        'form a cluster once this many peers answer at --join, unless one exists',
        (text) => parseCount(text, '--expect', 1, 1000),
      )
      .option(
        '--invite-file <file>',
        'a file with the invite from `mesh members invite`; - is standard input',
      )
      .addOption(new Option('--invite <invite>').hideHelp().conflicts('inviteFile'))
      .option(
        '--join-timeout <duration>',
        'timeout for the first join; by default the peer waits for the others, and says so',
        (text) => parseDuration(text, '--join-timeout'),
      )
      .option(
        '--leave-timeout <duration>',
        'when the peer stops: time for the requests of --http, and again for running calls and the hand-over (default: 30s)',
        (text) => parseDuration(text, '--leave-timeout'),
      )
      .option(
        '--busy-timeout <duration>',
        'how long an unresponsive peer keeps its actors while its process is alive; use the same value on all peers (default: 10s)',
        (text) => (/^0(ms|s)?$/.test(text) ? 0 : parseDuration(text, '--busy-timeout')),
      )
      .option('--secret-file <file>', 'a file with the secret of the mesh')
      .option(
        '--moved',
        'confirms that the data directory was copied, and that the original will never run again',
        false,
      )
      .option('--name <name>', 'a readable name (default: the host name and the end of the peer id)')
      .option('--release <name>', 'the release of the app (default: MESH_RELEASE)')
      .option('--labels <k=v,…>', 'for placement, for example zone=a,disk=ssd', parseLabels)
      .option('--resources <k=n,…>', 'what the actors here share, for example gpu=2,slots=10', parseResources)
      .option('--mdns', 'find peers of the same mesh on the local network', false)
      .option('--no-host', 'run no actors here')
      .option('--no-keep', "keep no replicas of other peers' actors here")
      .option(
        '--memory <size>',
        "the budget for actors, caches and storage, such as 512MiB (default: MESH_MEMORY, or 3/4 of the container's limit)",
      )
      .option(
        '--disk-reserve <size>',
        'refuse new data with less free space than this (default: MESH_DISK_RESERVE, or a tenth of the disk, up to 2GiB)',
      )
      .option(
        '--retained <size>',
        'how much disk space the history of the last day may use; 0 keeps none (default: MESH_RETAINED, or a tenth of the disk)',
      )
      .option(
        '--archive <address>',
        'back the mesh up continuously to a directory, or to s3://bucket/prefix; use the same value on all hosts (default: MESH_ARCHIVE)',
      )
      .option(
        '--archive-key-file <file>',
        'a file with the key that encrypts the archive and backups; only its owner may be able to read it (default: MESH_ARCHIVE_KEY_FILE)',
      )
      .option(
        '--archive-days <n>',
        'the minimum retention of the archive (default: MESH_ARCHIVE_DAYS; a new archive keeps 7)',
      )
      .option(
        '--archive-restore',
        'if there is no mesh but the archive has one, restore it instead of refusing to start (default: MESH_ARCHIVE_RESTORE)',
      )
      .option(
        '--http <host:port>',
        'serve the gateway that the --actors module exports; a port alone is for this machine only',
      )
      .option('--page <folder>', 'serve these files there, too')
      .option(
        '--metrics <host:port>',
        'serve /metrics for Prometheus, /livez, /readyz and /servingz there; a port alone is for this machine only',
      )
  },
  async run(run) {
    const options = run.options<Options>()
    const { io } = run
    const log = nodeLog(io, options)
    if (isOwnWorker(io)) {
      const worker = await joinPrimary(io)
      // The channel would keep the worker alive after its command.
      return runNode(run, worker.options, log, worker).finally(() => process.channel?.unref())
    }
    const processes =
      options.processes ?? parseCount(io.env['MESH_PROCESSES'] || '1', 'MESH_PROCESSES', 1, MAX_PROCESSES)
    // Otherwise each machine would silently form a cluster of its own.
    if (io.env['MESH_JOIN'] && options.join === undefined)
      throw new UsageError(
        'MESH_JOIN is only for apps that embed the peer. Give its addresses with --join, and likewise use --listen, --expect and --secret-file',
      )
    const invite = await inviteOf(options, io, log)
    const archive = archiveIn(io.env, {
      ...options,
      ...(options.archiveKeyFile && { archiveKeyFile: resolve(io.cwd, options.archiveKeyFile) }),
    })
    const wanted = {
      ...nodeOptions(options, log, io),
      ...(archive && { archive }),
      ...(invite !== undefined && { invite }),
    }
    return processes === 1 ? runNode(run, wanted, log) : runWorkers(processes, wanted, io, log.command)
  },
}

async function runNode(
  run: CommandRun,
  wanted: PlainNodeOptions,
  log: NodeLog,
  worker?: OwnWorker,
): Promise<ExitCode> {
  const options = run.options<Options>()
  const isFirst = worker?.isFirst ?? true
  // The primary of several processes needs neither.
  const [{ loadActors }, { loadGateway, pageFolder }] = await Promise.all([
    import('./helpers/load-actors.ts'),
    import('./helpers/load-gateway.ts'),
  ])
  const page = pageFolder(options, options.dataDir, run.io.cwd)
  if (isFirst && !options.json) run.io.out(startingText(wanted))
  const app = options.actors === undefined ? undefined : await loadActors(options.actors, run.io.cwd)
  const serve = options.http === undefined ? undefined : await loadGateway(options.http, app, page)
  // Joining can take long, and the first process of a container ignores signals for which it has no listener.
  const unlisten = worker ? undefined : run.io.onSignal(() => run.io.exit(EXIT.interrupted))
  const node = await run.services
    .createNode(asServer({ ...wanted, logger: log.library, actors: {}, ...app }))
    .finally(unlisten)
  const gateway = await serve?.(node as MeshNode & Drainable, log.command).catch(async (error: unknown) => {
    await node[CLOSE]()
    throw error
  })
  if (isFirst) {
    reportStart(run, options, node, Object.keys(app?.actors ?? {}), wanted.archive, log)
    if (gateway !== undefined) log.command.info(`the gateway is at ${gateway.url}`)
    if (gateway !== undefined && page !== undefined)
      log.command.info(`the page is at ${new URL(gateway.url).origin}`)
    if (options.invite !== undefined && process.platform !== 'win32')
      log.command.warn(
        '--invite shows the invite to other users of this machine. Use MESH_INVITE or --invite-file',
      )
  }
  const own = worker?.up(node, log.command) ?? { io: run.io, log: log.command }
  const stopLogging = logEvents(node, own.log)
  try {
    return await untilStopped(node, own.io, own.log)
  } finally {
    stopLogging()
    await gateway?.close()
  }
}

function nodeOptions(options: Options, log: NodeLog, { cwd, env }: Io): PlainNodeOptions {
  const memory = options.memory ?? (env['MESH_MEMORY'] || undefined)
  const reserve = options.diskReserve ?? (env['MESH_DISK_RESERVE'] || undefined)
  const retained = options.retained ?? (env['MESH_RETAINED'] || undefined)
  const { listen, announce, allow, deny, join, name, labels, resources, metrics, release } = options
  return {
    dataDir: options.dataDir,
    control: true,
    moved: options.moved,
    mdns: options.mdns,
    host: options.host,
    keep: options.keep,
    ...(memory !== undefined && {
      memoryBytes: parseBytes(
        memory,
        options.memory === undefined ? 'MESH_MEMORY' : '--memory',
        MIN_MEMORY_BYTES,
      ),
    }),
    ...(reserve !== undefined && {
      diskReserveBytes: parseBytes(reserve, options.diskReserve ? '--disk-reserve' : 'MESH_DISK_RESERVE', 0),
    }),
    ...(retained !== undefined && {
      retainedBytes: parseBytes(retained, options.retained ? '--retained' : 'MESH_RETAINED', 0),
    }),
    joinTimeoutMs: options.joinTimeout ?? Number.POSITIVE_INFINITY,
    settings: {
      ...(options.leaveTimeout !== undefined && { leaveTimeoutMs: options.leaveTimeout }),
      ...(options.busyTimeout !== undefined && { busyTimeoutMs: options.busyTimeout }),
    },
    ...(options.secretFile !== undefined && {
      secret: readSecret('--secret-file', resolve(cwd, options.secretFile), log.command),
    }),
    ...(listen !== undefined && { listen }),
    ...(announce !== undefined && { announce }),
    ...(allow !== undefined && { allow }),
    ...(deny !== undefined && { deny }),
    ...(join !== undefined && { join }),
    ...(options.expect !== undefined && { expect: options.expect }),
    ...(name !== undefined && { name }),
    ...(labels !== undefined && { labels }),
    ...(resources !== undefined && { resources }),
    ...(metrics !== undefined && { metrics }),
    ...(release !== undefined && { release }),
  }
}

/** An empty invite is refused, because the peer would found a mesh of its own. */
async function inviteOf({ invite, inviteFile }: Options, io: Io, log: NodeLog): Promise<string | undefined> {
  if (invite !== undefined) return invite
  if (inviteFile === undefined) return inviteIn(io.env)
  const text =
    inviteFile === '-'
      ? await firstLineOf(io.input())
      : readSecret('--invite-file', resolve(io.cwd, inviteFile), log.command)
  if (text.trim() === '') throw new UsageError('--invite-file: the first line of standard input is empty')
  // The whole command that `mesh members invite` prints will do, too.
  return /^MESH_INVITE=(\S+)/.exec(text)?.[1] ?? text
}

function reportStart(
  run: CommandRun,
  options: Options,
  node: MeshNode,
  names: readonly string[],
  archive: ArchiveOptions | undefined,
  log: NodeLog,
): void {
  const status = node.admin.status()
  if (options.json) {
    const addresses = node.admin.members.list().find((member) => member.self)?.addresses ?? []
    log.command.info(
      {
        peerId: node.peerId,
        name: node.name,
        meshId: status.meshId,
        addresses,
        types: names,
        dataDir: node.dataDir,
        ...(archive && { archive: checkAddress(archive) }),
      },
      'up',
    )
  } else {
    run.io.out(
      startText({
        node,
        types: names,
        env: run.io.env,
        isVerbose: options.verbose,
        archive,
      }),
    )
  }
}
