// Machines for container engines, made of namespaces. Docker and the kubelet take a machine for their own: they change its
// firewall, its mounts and its files below /etc and /var.
//
// - [host-untouched] A machine has its own network, mounts, /etc, /opt, /run, /var/lib and /var/log. It can reach only the
//   other machines. The builder alone shares the host's network, and opens no port there.
// - [machine-ends-with-process] The first process of a machine waits for the end of its input, which comes when this process
//   ends in any way. The kernel then ends all that runs on the machine. Only files and empty control groups are left for `close`.

import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import {
  closeSync,
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readFileSync,
  rmdirSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { withSystemPath } from '../../testnet/packets/namespace.ts'

/** For any one step. Three engines and their peers may share two cores. */
const PATIENCE_MS = 600_000
const PATH = withSystemPath(process.env)['PATH']!

/** The address of the operator's machine, which is also the switch and the router of the others. */
export const OPERATOR = '10.0.0.254'

/** The kubelet and Docker would write these values into the kernel that all machines share, so they find them in files. */
const KERNEL_SETTINGS = {
  'vm/overcommit_memory': 1,
  'vm/panic_on_oom': 0,
  'kernel/panic': 10,
  'kernel/panic_on_oops': 1,
  'kernel/keys/root_maxkeys': 1_000_000,
  'kernel/keys/root_maxbytes': 25_000_000,
}

export const pathOf = (program: string): string | undefined =>
  PATH.split(':')
    .map((folder) => join(folder, program))
    .find((path) => existsSync(path))

/** Repeats `check` until it resolves with anything but false. */
export async function until(what: string, check: () => Promise<unknown>): Promise<void> {
  const deadline = Date.now() + PATIENCE_MS
  let cause: unknown
  while (Date.now() < deadline) {
    try {
      if ((await check()) !== false) return
    } catch (error) {
      cause = error
    }
    await sleep(1000)
  }
  throw new Error(`waited in vain until ${what}`, { cause })
}

/** Runs a shell script up to the first line that fails, and resolves with its output. The error has the exit code in `code`. */
export function shell(script: string, before: readonly string[] = [], env = process.env): Promise<string> {
  const [program, ...args] = [...before, 'sh', '-ec', script]
  return new Promise((resolve, reject) => {
    const options = { env: withSystemPath(env), timeout: PATIENCE_MS, maxBuffer: 2 ** 26 }
    const child = execFile(program!, args, options, (error, stdout, stderr) => {
      if (error === null) resolve(stdout.trim())
      else reject(Object.assign(new Error(`${script}\n${stdout}${stderr}`), { code: error.code }))
    })
    child.stdin!.end()
  })
}

export class Machine {
  readonly name: string
  /** The home and the working directory of its programs. */
  readonly folder: string
  /** The control group for its containers. */
  readonly cgroup: string
  readonly #holder: ChildProcess
  readonly #ended: Promise<unknown>

  constructor(folder: string, cgroup: string, network: 'own' | 'host') {
    this.name = basename(folder)
    this.folder = folder
    this.cgroup = cgroup
    const namespaces = ['--mount', '--uts', '--pid', ...(network === 'own' ? ['--net'] : [])]
    const first = ['catatonit', '--', 'sh', '-c', 'echo there && exec cat'] // [machine-ends-with-process]
    this.#holder = spawn('unshare', [...namespaces, '--fork', '--mount-proc', ...first], {
      env: { PATH },
      stdio: ['pipe', 'pipe', 'inherit'],
      detached: true,
    })
    this.#ended = once(this.#holder, 'exit')
  }

  get pid(): number {
    return this.#holder.pid!
  }

  /** [host-untouched] */
  async boot(): Promise<void> {
    await Promise.race([once(this.#holder.stdout!, 'data'), this.#ended])
    if (this.#holder.exitCode !== null) throw new Error('this system does not let root make namespaces')
    await this.run(`
      hostname ${this.name}
      resolver=$(cat /etc/resolv.conf)
      for path in /etc /opt; do
        mkdir -p .root$path .work$path
        mount -t overlay -o lowerdir=$path,upperdir=$PWD/.root$path,workdir=$PWD/.work$path overlay $path
      done
      for path in /run /var/lib /var/log; do
        mkdir -p .root$path
        mount --bind .root$path $path
      done
      rm -f /etc/resolv.conf
      echo "$resolver" > /etc/resolv.conf`)
    for (const [setting, value] of Object.entries(KERNEL_SETTINGS)) {
      const file = this.write(`.kernel/${setting}`, `${value}\n`)
      if (existsSync(`/proc/sys/${setting}`)) await this.run(`mount --bind ${file} /proc/sys/${setting}`)
    }
    await this.run('mount --make-rshared /')
  }

  /** The user's variables stay outside: DOCKER_HOST or KUBECONFIG would lead to a real engine. */
  get #entrance(): readonly string[] {
    const of = (kind: string): string => `/proc/${this.pid}/ns/${kind}`
    return [
      ...['nsenter', `--net=${of('net')}`, `--mount=${of('mnt')}`, `--uts=${of('uts')}`],
      `--pid=${of('pid_for_children')}`,
      ...['env', '--ignore-environment', `--chdir=${this.folder}`, `PATH=${PATH}`, `HOME=${this.folder}`],
    ]
  }

  run(script: string): Promise<string> {
    return shell(script, this.#entrance)
  }

  /** Starts a program that runs until the machine ends. Returns a function that reads its output so far. */
  start(name: string, command: string): () => string {
    const file = this.write(`${name}.log`, '')
    const log = openSync(file, 'a')
    const [program, ...args] = this.#entrance
    spawn(program!, [...args, 'sh', '-c', command], { env: { PATH }, stdio: ['ignore', log, log] })
    closeSync(log)
    return () => readFileSync(file, 'utf8')
  }

  /** Docker makes `cgroup` itself, but the kubelet expects to find it. */
  async makeCgroup(): Promise<void> {
    await this.run(`
      cd /sys/fs/cgroup
      if [ -e cgroup.controllers ]; then
        mkdir -p .${this.cgroup}
        for controller in $(cat cgroup.subtree_control); do echo +$controller > .${dirname(this.cgroup)}/cgroup.subtree_control; done
      else
        for hierarchy in *; do mkdir -p $hierarchy${this.cgroup}; done
      fi`)
  }

  /** Returns the whole path. */
  write(path: string, text: string): string {
    const file = join(this.folder, path)
    mkdirSync(dirname(file), { recursive: true })
    writeFileSync(file, text)
    return file
  }

  /** Pulls the plug: no program gets to say goodbye. */
  async end(): Promise<void> {
    this.#holder.stdin!.end()
    await this.#ended
  }
}

export class Lab {
  readonly folder = mkdtempSync(join(tmpdir(), 'mesh-lab-'))
  readonly #machines: Machine[] = []

  async machine(name: string, network: 'own' | 'host' = 'own'): Promise<Machine> {
    const folder = join(this.folder, name)
    mkdirSync(folder)
    const machine = new Machine(folder, `/${basename(this.folder)}/${name}`, network)
    this.#machines.push(machine)
    await machine.boot()
    return machine
  }

  /** The machine at `OPERATOR`. It also has all of 10.0.1.0/24, for visitors with addresses of their own. */
  async operator(): Promise<Machine> {
    const operator = await this.machine('operator')
    await operator.run(`
      ip link set lo up
      ip link add switch address 02:00:00:00:00:fe type bridge
      ip address add ${OPERATOR}/24 dev switch
      ip link set switch up
      ip route add local 10.0.1.0/24 dev lo`)
    return operator
  }

  /** The machine at 10.0.0.n. Its port of the switch has its name. */
  async server(operator: Machine, n: number): Promise<Machine> {
    const server = await this.machine(`server-${n}`)
    await shell(`
      nsenter --net=/proc/${operator.pid}/ns/net ip link add ${server.name} type veth peer name eth0 netns ${server.pid}`)
    await operator.run(`ip link set ${server.name} master switch up`)
    await server.run(`
      ip link set lo up
      ip address add 10.0.0.${n}/24 dev eth0
      ip link set eth0 up
      ip route add default via ${OPERATOR}`)
    return server
  }

  /** The last lines of each program that was started, since `close` deletes them. */
  lastWords(): string {
    const tailOf = (file: string): string =>
      readFileSync(join(this.folder, file), 'utf8').trimEnd().split('\n').slice(-3).join('\n')
    return globSync('*/*.log', { cwd: this.folder })
      .map((file) => `${file}:\n${tailOf(file)}\n`)
      .join('\n')
  }

  async close(): Promise<void> {
    await Promise.all(this.#machines.map((machine) => machine.end()))
    const groups = globSync(`/sys/fs/cgroup/{,*/}${basename(this.folder)}/**/`)
    // In version 1, several names may lead to one hierarchy.
    for (const group of groups.sort().reverse()) if (existsSync(group)) rmdirSync(group)
    rmSync(this.folder, { recursive: true, force: true })
  }
}

/** Starts Docker with `settings` for its daemon.json. Docker would not look for its `plugin` on the PATH. */
export async function startDocker(machine: Machine, plugin: string, settings: object = {}): Promise<void> {
  const path = pathOf(plugin)
  if (path !== undefined)
    await machine.run(`mkdir -p .docker/cli-plugins && ln -s ${path} .docker/cli-plugins`)
  const own = { 'cgroup-parent': machine.cgroup, 'exec-opts': ['native.cgroupdriver=cgroupfs'] }
  const file = machine.write('daemon.json', JSON.stringify({ ...own, ...settings }))
  machine.start('dockerd', `dockerd --config-file ${file}`)
  await until(`Docker runs on ${machine.name}`, () => machine.run('docker version'))
}
