// Runs a command line in this process. Captures its output, and can give it a fake node.

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { onTestFinished } from 'vitest'
import { ControlClient } from '../../node/ops/control/client.ts'
import { FakeNode, startControlServer } from '../../node/ops/control/test-support/fake-node.ts'
import type { CliServices, Io } from '../helpers/io.ts'
import { run } from '../main.ts'

export interface CliRun {
  readonly exit: Promise<number>
  readonly out: () => string
  readonly err: () => string
  /** Presses Ctrl-C. False if the command does not listen for it. */
  readonly signal: () => boolean
  /** The exit codes that the command has passed to `exit`. */
  readonly exits: readonly number[]
}

export interface CliSetup {
  readonly node?: FakeNode
  readonly isTty?: boolean
  readonly isErrTty?: boolean
  readonly isInteractive?: boolean
  readonly env?: Io['env']
  /** Standard input. */
  readonly input?: string | AsyncIterable<Buffer>
  /** Until then, nobody reads standard output. */
  readonly flushed?: Promise<void>
  readonly cwd?: string
  readonly createNode?: CliServices['createNode']
}

export function tempDir(): string {
  const dir = mkdtempSync(join(tmpdir(), 'cli-test-'))
  onTestFinished(() => rmSync(dir, { recursive: true, force: true }))
  return dir
}

export function startCli(argv: readonly string[], setup: CliSetup = {}): CliRun {
  const printed = { out: '', err: '' }
  const { input = '' } = setup
  const exits: number[] = []
  const listeners = new Set<(signal: string) => void>()
  const io: Io = {
    out: (text) => {
      printed.out += text
    },
    err: (text) => {
      printed.err += text
    },
    steer: (sequence, to = 'out') => {
      printed[to] += sequence
    },
    flushed: async () => setup.flushed,
    synced: async () => setup.flushed,
    bytes: async (bytes) => {
      printed.out += Buffer.from(bytes).toString('latin1')
      await setup.flushed
    },
    useAsLog: () => {},
    readLine: async () => (typeof input === 'string' ? input : ''),
    input: () => (typeof input === 'string' ? [Buffer.from(input)] : input),
    isTty: setup.isTty ?? false,
    isErrTty: setup.isErrTty ?? false,
    isInteractive: setup.isInteractive ?? false,
    env: setup.env ?? {},
    cwd: setup.cwd ?? process.cwd(),
    onSignal: (added) => {
      listeners.add(added)
      return () => void listeners.delete(added)
    },
    exit: (code) => {
      exits.push(code)
    },
  }
  const services: CliServices = {
    createNode: setup.createNode ?? (() => Promise.reject(new Error('this test has no createNode'))),
    control: (dataDir) => new ControlClient(dataDir),
  }
  return {
    exit: run(argv, io, services),
    out: () => printed.out,
    err: () => printed.err,
    signal: () => {
      const listening = [...listeners]
      for (const listener of listening) listener('SIGINT')
      return listening.length > 0
    },
    exits,
  }
}

/** Runs a command to its end. If there is a node, `--data-dir` is its directory. */
export async function cli(
  argv: readonly string[],
  setup: CliSetup = {},
): Promise<{ readonly code: number; readonly out: string; readonly err: string }> {
  const run = startCli(
    [...argv, ...(setup.node === undefined ? [] : ['--data-dir', setup.node.dataDir])],
    setup,
  )
  const code = await run.exit
  return { code, out: run.out(), err: run.err() }
}

/** Starts a fake node with a control socket. `actors`: the file from which its actors come. */
export async function fakeNode(actors?: string): Promise<FakeNode> {
  const node = new FakeNode(tempDir())
  const server = await startControlServer(node, actors)
  onTestFinished(() => server.close())
  return node
}
