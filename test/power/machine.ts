// A machine is a network namespace and a mount namespace, a disk, and the process of one peer. It shares our kernel, but its
// page cache goes when its file system is unmounted.
//
// - [cut-in-one-turn] A cut takes the disk's state, unplugs the cable and kills the peer without returning to the event
//   loop, which also serves the disk. So no peer hears of a flush that its crash image lacks.
// - [server-holds-no-mount] The file system is mounted only in the machine's namespace, and nbdfuse runs outside. If the rig
//   is killed, an nbdfuse that was the last user of that mount would wait for its own answers for ever.

import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import type { NodeOptions } from '../../node/index.ts'
import { Namespace } from '../../testnet/packets/namespace.ts'
import { PRESENT } from '../releases/installed.ts'
import { Remote } from '../releases/remote.ts'
import { Disk } from './disk.ts'
import { type DiskState, Image } from './image.ts'
import type { FileSystem } from './needs.ts'
import type { PeerRequests } from './peer.ts'

/** The arguments of peer.ts for the present code. */
export const BUILT: readonly string[] = [join(PRESENT, 'dist/node/index.js')]

/** Without the option for ext4, its kernel thread would fill the tables with zeros during the test. */
const FORMAT_OPTIONS = { ext4: ['-b', '4096', '-E', 'assume_storage_prezeroed=1'], xfs: [], btrfs: [] }

/** Never synchronous, because the program may wait for a disk that this thread serves. */
const run = ([program, ...args]: readonly string[]): Promise<unknown> => promisify(execFile)(program!, args)

/** Shows `disk` as a file. `detach` resolves when no loop device has the file any more. */
async function attach(disk: Disk): Promise<{ file: string; detach(): Promise<void> }> {
  const file = join(mkdtempSync(join(tmpdir(), 'disk-')), 'disk')
  writeFileSync(file, '')
  const server = createServer((link) => void disk.serve(link)).listen(`${file}.socket`)
  await once(server, 'listening')
  const args = ['--connections', '1', '--pidfile', `${file}.pid`, file, '--unix', `${file}.socket`]
  const fuse = spawn('nbdfuse', args, { stdio: 'inherit' })
  const ended = once(fuse, 'exit')
  while (!existsSync(`${file}.pid`)) {
    if (fuse.exitCode !== null) throw new Error(`nbdfuse has ended with ${fuse.exitCode}`)
    await sleep(2)
  }
  async function detach(): Promise<void> {
    await run(['umount', '--lazy', file])
    await ended
    server.close()
  }
  return { file, detach }
}

export class Machine {
  readonly address: string
  readonly dataDir: string
  /** The arguments of its next process. */
  program = BUILT
  disk = new Disk(new Image())
  readonly #folder = mkdtempSync(join(tmpdir(), 'machine-'))
  readonly #fileSystem: FileSystem
  readonly #inside: Namespace
  readonly #hub: Namespace
  readonly #port: string
  #empty: Image | undefined
  #detach: (() => Promise<void>) | undefined
  #process: Remote<PeerRequests> | undefined
  #started: Promise<void> | undefined

  private constructor(number: number, fileSystem: FileSystem, inside: Namespace, hub: Namespace) {
    this.address = `10.0.0.${number}:4001`
    this.dataDir = join(this.#folder, 'mesh')
    this.#fileSystem = fileSystem
    this.#inside = inside
    this.#hub = hub
    this.#port = `port${number}`
    hub.script(
      `ip link add ${this.#port} type veth peer name eth0 netns ${inside.pid}; ip link set ${this.#port} up`,
    )
    inside.script(`ip address add 10.0.0.${number}/24 dev eth0; ip link set eth0 up; ip link set lo up`)
  }

  /** `hub` has a bridge named `hub`. */
  static async make(number: number, fileSystem: FileSystem, hub: Namespace): Promise<Machine> {
    return new Machine(number, fileSystem, await Namespace.withOwnMounts(), hub)
  }

  /** Begins a process if none runs. */
  get peer(): Remote<PeerRequests> {
    this.#process ??= new Remote(
      new URL('./peer.ts', import.meta.url),
      this.program,
      {},
      this.#inside.command,
    )
    return this.#process
  }

  /** The warnings and errors that the running process has logged since the power came on. */
  get log(): readonly string[] {
    return this.#process?.told ?? []
  }

  /** Each machine formats its own, because a kernel refuses to mount two file systems with one UUID. */
  async emptyImage(): Promise<Image> {
    if (this.#empty === undefined) {
      const disk = new Disk(new Image())
      const { file, detach } = await attach(disk)
      await run([`mkfs.${this.#fileSystem}`, '-q', ...FORMAT_OPTIONS[this.#fileSystem], file])
      await detach()
      this.#empty = disk.state().flushed
    }
    return this.#empty
  }

  async powerOn(image: Image): Promise<void> {
    this.disk = new Disk(image)
    this.#process?.told.splice(0)
    const { file, detach } = await attach(this.disk)
    this.#detach = detach
    await this.#run('mount', '-t', this.#fileSystem, '-o', 'loop', file, this.#folder) // [server-holds-no-mount]
    this.#hub.run(['ip', 'link', 'set', this.#port, 'master', 'hub'])
  }

  /** Does nothing more if the peer has been started. */
  start(options: Omit<NodeOptions, 'dataDir'>): Promise<void> {
    this.#started ??= this.peer.ask('start', { ...options, dataDir: this.dataDir, listen: [this.address] })
    return this.#started
  }

  /** Stops the peer, and keeps its process, which starts the next one several times faster than a new process. */
  async leave(): Promise<void> {
    if (this.#started === undefined) return
    await this.#started.then(
      () => this.peer.ask('leave'),
      () => {}, // Whoever asked for the start has got its error.
    )
    this.#started = undefined
  }

  /** The signal is sent at once. The page cache stays. */
  async kill(): Promise<void> {
    const killed = this.#process?.kill()
    this.#process = undefined
    this.#started = undefined
    await killed
  }

  /** Writes out the page cache. */
  async sync(): Promise<void> {
    await this.#run('sync', '--file-system', this.#folder)
  }

  /** [cut-in-one-turn] The other peers get neither a FIN nor a reset. */
  async cut(): Promise<DiskState> {
    const state = this.disk.state()
    this.disk.beforeFlush = undefined
    this.#hub.run(['ip', 'link', 'set', this.#port, 'nomaster'])
    await this.kill()
    await this.unmount()
    return state
  }

  /** No process may have a file open. What this still writes goes to a disk that nobody reads again. */
  async unmount(): Promise<void> {
    if (this.#detach === undefined) return
    await this.#run('sh', '-c', '! mountpoint -q "$0" || umount "$0"', this.#folder)
    await this.#detach()
    this.#detach = undefined
  }

  async end(): Promise<void> {
    await this.cut()
    this.#inside.end()
  }

  #run(...command: string[]): Promise<unknown> {
    return run([...this.#inside.command, ...command])
  }
}
