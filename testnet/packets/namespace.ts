// A network namespace: programs that start in it have a network of their own.
//
// - [host-network-untouched] The machine's own network is never touched: every command here runs in a namespace that
//   was made here.
// - [namespace-ends-with-process] Nothing remains: a namespace belongs to a process that ends with this one, however
//   this one ends, and its devices and rules disappear with it.

import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import type { Readable } from 'node:stream'

/**
 * `ip` and `nft` are in directories that only root has on its path, but everybody may run them. Programs of npm packages are
 * left out: @vercel/nft has an `nft` too, which would take each rule without an error, and cut nothing.
 */
export const withSystemPath = (env: NodeJS.ProcessEnv): NodeJS.ProcessEnv => ({
  ...env,
  PATH: [...(env['PATH']?.split(':') ?? []), '/usr/sbin', '/sbin']
    .filter((path) => !path.endsWith('node_modules/.bin'))
    .join(':'),
})

const env = (): NodeJS.ProcessEnv => withSystemPath(process.env)

/** A user without root rights can make one inside a user namespace, where that user is root. */
export type Privilege = 'root' | 'user'
export const unshare = (privilege: Privilege): readonly string[] =>
  privilege === 'root' ? ['unshare', '--net'] : ['unshare', '--user', '--map-root-user', '--net']

export class Namespace {
  readonly #holder: ChildProcess
  readonly #privilege: Privilege
  #hasOwnMounts = false

  private constructor(holder: ChildProcess, privilege: Privilege) {
    this.#holder = holder
    this.#privilege = privilege
  }

  static make(privilege: Privilege): Promise<Namespace> {
    return Namespace.#hold(unshare(privilege), privilege)
  }
  /** Needs root. What is mounted in here stays in here, and shared mounts from outside still arrive. */
  static async withOwnMounts(): Promise<Namespace> {
    const namespace = await Namespace.#hold([...unshare('root'), '--mount', '--propagation=slave'], 'root')
    namespace.#hasOwnMounts = true
    return namespace
  }
  /** Makes another namespace that this one may connect with its own. */
  beside(): Promise<Namespace> {
    return Namespace.#hold([...this.command, ...unshare('root')], this.#privilege)
  }

  static async #hold([program, ...args]: readonly string[], privilege: Privilege): Promise<Namespace> {
    // The process waits for the end of its input, which comes when this process ends.
    const holder = spawn(program!, [...args, 'sh', '-c', 'echo there && exec cat >&2'], {
      env: env(),
      stdio: ['pipe', 'pipe', 'ignore'],
    })
    await Promise.race([once(holder.stdout as Readable, 'data'), once(holder, 'exit')])
    if (holder.exitCode !== null)
      throw new Error(`no network namespace: unshare ended with ${holder.exitCode}`)
    return new Namespace(holder, privilege)
  }

  get pid(): number {
    return this.#holder.pid!
  }

  /** The command to put before a program so that it runs in here. */
  get command(): readonly string[] {
    const of = (kind: string): string => `--${kind}=/proc/${this.pid}/ns/${kind}`
    return [
      'nsenter',
      ...(this.#privilege === 'root' ? [] : ['--preserve-credentials', of('user')]),
      of('net'),
      ...(this.#hasOwnMounts ? [`--mount=/proc/${this.pid}/ns/mnt`] : []),
    ]
  }

  /** Runs a program in here to its end, and returns its output. Throws its error output if it fails. */
  run(program: readonly string[], input = ''): string {
    const [nsenter, ...args] = [...this.command, ...program]
    return execFileSync(nsenter!, args, { env: env(), input, encoding: 'utf8', stdio: 'pipe' })
  }

  /** Runs lines of shell script in the same way, up to the first one that fails. */
  script(lines: string): void {
    this.run(['sh', '-e'], lines)
  }

  end(): void {
    this.#holder.stdin?.end()
  }
}
