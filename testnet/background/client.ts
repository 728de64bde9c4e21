// Starts a testnet in the background, and sends requests to it.

import { fork } from 'node:child_process'
import { closeSync, existsSync, mkdirSync, openSync, statSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { commandLine } from '../../node/api/command-line.ts'
import { entryUrl } from '../../node/entries.ts'
import type { AnswerFrom, SentTo } from '../../node/ops/control/serve.ts'
import { ControlSocket } from '../../node/ops/control/socket.ts'
import { ControlError } from '../../node/ops/control/wire.ts'
import type { BackgroundRoutes } from './routes.ts'
import { readTestnet, removeTestnet, strangersIn, supervisorLog } from './state.ts'
import type { BackgroundStatus, UpAnswer, UpRequest } from './wire.ts'

/** The supervisor waits 3 s for a peer that does not answer. */
const ANSWER_MS = 15_000
/** Starting includes joining. */
const START_MS = 70_000
/** For one peer to leave, start and become ready. */
const DEPLOY_MS = 3 * START_MS
const DOWN_MS = 30_000

const PROGRAM = fileURLToPath(entryUrl('supervisor'))

export interface UpOptions extends UpRequest {
  /** Receives the function that cancels the start. */
  readonly teardown?: (end: () => Promise<void>) => void
}

/**
 * Resolves when its peers are up and see each other. The testnet outlives this process.
 * Rejects with DATA_DIR_IN_USE if the directory has a testnet or any other file, else with what went wrong.
 */
export async function upInBackground({ teardown, ...request }: UpOptions): Promise<BackgroundStatus> {
  mkdirSync(request.dir, { recursive: true, mode: 0o700 })
  await refuseTaken(request.dir)
  const log = openSync(supervisorLog(request.dir), 'a', 0o600)
  // Detached, so that a Ctrl-C in the terminal does not end it.
  const child = fork(PROGRAM, [], {
    execArgv: [],
    detached: true,
    env: { TESTNET_LOG_LEVEL: 'debug', ...process.env },
    stdio: ['ignore', log, log, 'ipc'],
  })
  closeSync(log)
  const gone = new Promise<UpAnswer>((resolve) => {
    child.once('exit', (code, signal) => {
      const message = `the testnet ended while it was starting (${signal ?? `exit code ${code}`})`
      resolve({ kind: 'failed', code: 'INTERNAL', message })
    })
  })
  teardown?.(async () => {
    // On Windows, a signal would kill it before it has removed its files.
    child.send('cancel', (error) => error && child.kill('SIGTERM'))
    await gone
  })
  const answered = new Promise<UpAnswer>((resolve) => child.once('message', resolve))
  child.send(request)
  const answer = await Promise.race([answered, gone])
  if (answer.kind === 'failed') {
    await gone
    throw new ControlError(answer)
  }
  child.disconnect()
  child.unref()
  return new BackgroundTestnet(request.dir).status()
}

/** A testnet begins in an empty directory [testnet-starts-empty]. */
async function refuseTaken(dir: string): Promise<void> {
  const refuse = (message: string): never => {
    throw new ControlError({ code: 'DATA_DIR_IN_USE', message })
  }
  // In a shared folder, another user may have made it first, and could then plant links and keys in it.
  const { uid } = statSync(dir)
  if (uid !== (process.geteuid?.() ?? uid)) refuse(`${dir} belongs to another user: name another with --dir`)
  if (readTestnet(dir) !== undefined) {
    if (await new BackgroundTestnet(dir).isUp())
      refuse(
        `a testnet is up in ${dir} already: see it with "mesh testnet ls", end it with "mesh testnet down"`,
      )
    refuse(
      `${dir} has what is left of a testnet that was killed: remove it with "${commandLine('mesh testnet down', [], { '--dir': dir })}"`,
    )
  }
  const strangers = strangersIn(dir)
  if (strangers.length > 0)
    refuse(
      `${dir} is not empty (${strangers.slice(0, 3).join(', ')}): a testnet needs a directory of its own`,
    )
}

export class BackgroundTestnet {
  readonly #dir: string
  readonly #socket: ControlSocket

  constructor(dir: string) {
    this.#dir = dir
    this.#socket = new ControlSocket(dir, {
      what: `the testnet in ${dir}`,
      notRunning: `no testnet is up in ${dir}: start one with "mesh testnet up", or name another with --dir`,
    })
  }

  status = (): Promise<BackgroundStatus> => this.send('GET /v1/testnet', {})
  start = (peer: number, wipe: boolean) => this.send('POST /v1/start', { peer, wipe }, START_MS)
  deploy = (peers: number) => this.send('POST /v1/deploy', {}, peers * DEPLOY_MS)

  /** True even if the supervisor only answers that it is still starting. */
  async isUp(): Promise<boolean> {
    return this.status().then(
      () => true,
      (error: unknown) => !(error instanceof ControlError && error.code === 'NOT_RUNNING'),
    )
  }

  /** Ends the testnet, or removes what is left of one that was killed. Resolves with which of the two it did. */
  async down(): Promise<'ended' | 'removed'> {
    try {
      await this.send('POST /v1/down', {}, DOWN_MS)
      return 'ended'
    } catch (error) {
      const isDead = error instanceof ControlError && error.code === 'NOT_RUNNING'
      if (!isDead || !existsSync(this.#dir) || readTestnet(this.#dir) === undefined) throw error
      removeTestnet(this.#dir)
      return 'removed'
    }
  }

  /** Sends a request of routes.ts. */
  send<R extends keyof BackgroundRoutes>(
    route: R,
    body: SentTo<BackgroundRoutes[R]>,
    waitMs: number = ANSWER_MS,
  ): Promise<AnswerFrom<BackgroundRoutes[R]>> {
    return this.#socket.send(route, body, waitMs) as Promise<AnswerFrom<BackgroundRoutes[R]>>
  }
}
