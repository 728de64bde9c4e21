// `mesh call`: calls a method of an actor through the running node, sends it, or watches its result.

import { randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { Option } from 'commander'
import { whereThrown } from '../node/kernel/messages/remote-error.ts'
import type { ControlClient } from '../node/ops/control/client.ts'
import type { RequestOf } from '../node/ops/control/routes.ts'
import { ControlError } from '../node/ops/control/wire.ts'
import { advised, type NextStep, stepsText } from './helpers/advice.ts'
import { argument, type CommandRun, type CommandSpec, type CommonOptions } from './helpers/command.ts'
import { InterruptedError, viewError } from './helpers/errors.ts'
import { waitFor, withInterrupt } from './helpers/interrupts.ts'
import { withMajorityNotes } from './helpers/majority-notes.ts'
import { wrap } from './helpers/output.ts'
import { parseActor, parseArgument } from './helpers/parse.ts'
import { parseDuration } from './helpers/parse-time.ts'

interface Options extends CommonOptions {
  readonly timeout?: number
  readonly send?: true
  readonly watch?: true
}

type Call = RequestOf<'POST /v1/call/send'>

/** A cancellation has a connection of its own, so it can arrive before its call. It is then repeated after this time. */
const CANCEL_AGAIN_MS = 50

export const callCommand: CommandSpec = {
  usage: 'call <actor> <method> [args...]',
  summary: "Call an actor's method and print its result.",
  details: `<actor> is <type>/<name>; it is created by its first call. Each argument is JSON, with the tags of "mesh export"; a bare word is a string. Put -- before an argument that starts with a dash and is not a number. The result is printed as JSON. Ctrl-C cancels the call.

  mesh call Counter/visits increment 2
  mesh call Basket/42 add '{"sku": "A1", "n": 3}' express
  mesh call Room/7 book '{"$PlainDate": "2030-01-31"}'

To start a long method, follow it, and stop it at its next checkpoint:

  mesh call --send Trainer/sine train 1000
  mesh call --watch Trainer/sine progress
  mesh actors restart Trainer/sine`,
  options: (command) => {
    command
      .option(
        '--timeout <time>',
        'give up after this long, for example 5s (default 30s, unless it computes)',
        (text) => parseDuration(text, '--timeout'),
      )
      .option('--send', 'store the call in the mesh, and do not wait for the method')
      .addOption(
        new Option('--watch', 'print each new result of a read on one line, until Ctrl-C').conflicts([
          'send',
          'timeout',
        ]),
      )
  },
  async run(run) {
    const { dataDir, timeout, send, watch } = run.options<Options>()
    const words = Array.isArray(run.args[2]) ? (run.args[2] as readonly string[]) : []
    const call = {
      method: argument(run, 1),
      args: words.map(parseArgument),
      timeoutMs: timeout,
      ...parseActor(argument(run, 0)),
    }
    const invoke = send ? sendCall : watch ? watchCall : awaitCall
    await invoke(run, run.services.control(dataDir), call)
    return undefined
  },
}

const actorOf = ({ type, name }: Call): string => `${type}/${name}`
const titleOf = (call: Call): string => `${actorOf(call)}.${call.method}`

async function awaitCall(run: CommandRun, control: ControlClient, call: Call): Promise<void> {
  const id = randomUUID()
  const { result } = await withInterrupt(run, async (interrupt) => {
    const answer = control
      .send('POST /v1/call', { ...call, id })
      .catch((error: unknown) => Promise.reject(namingThrower(call, error)))
    const ended = answer.then(
      () => 'ended' as const,
      () => 'ended' as const,
    )
    const interrupted = new Promise((resolve) => interrupt.addEventListener('abort', resolve))
    if ((await Promise.race([ended, interrupted])) === 'ended') return answer
    if (run.io.isErrTty && !run.options().json) run.io.err('\nCancelling. Another Ctrl-C leaves at once.\n')
    await Promise.race([ended, cancel(control, id, ended)]).catch((error: unknown) => {
      throw notCancelled(run, call, error)
    })
    // A call that has ended before its cancellation is reported like any other.
    return answer.catch((error: unknown) => {
      throw isCancellation(error) ? cancelled(run, call, error) : error
    })
  })
  run.print({ result: result ?? null }, () =>
    result === undefined ? 'done (no result)\n' : `${JSON.stringify(result, null, 2)}\n`,
  )
}

async function cancel(control: ControlClient, id: string, ended: Promise<'ended'>): Promise<void> {
  while (!(await control.send('POST /v1/call/cancel', { id })).isFound)
    if ((await Promise.race([ended, sleep(CANCEL_AGAIN_MS)])) === 'ended') return
}

const isCancellation = (error: unknown): error is ControlError =>
  error instanceof ControlError && error.code === 'CALL_CANCELLED'

const explaining = (run: CommandRun, call: Call): NextStep => [
  advised(run, 'explain', actorOf(call)),
  'says whether it is running',
]

function cancelled(
  run: CommandRun,
  call: Call,
  { wire: { code, executed } }: ControlError,
): InterruptedError {
  if (executed === 'no')
    return new InterruptedError(`${titleOf(call)} is cancelled, and has changed nothing`, [], {
      code,
      executed,
    })
  return new InterruptedError(
    `${titleOf(call)} is cancelled, but may have taken effect. If it has not begun, it never runs. If it makes checkpoints, it stops at the next one, and another call finds that state`,
    [explaining(run, call), [advised(run, 'actors state', actorOf(call)), 'shows what it has stored']],
    { code, executed },
  )
}

const notCancelled = (run: CommandRun, call: Call, error: unknown): InterruptedError =>
  new InterruptedError(
    `${titleOf(call)} could not be cancelled, and may go on: ${viewError(error).line}`,
    [explaining(run, call)],
    { executed: 'unknown' },
  )

/** The error of a nested call is passed on unchanged, so its message does not say which worker has thrown it. */
function namingThrower(call: Call, error: unknown): unknown {
  if (!(error instanceof ControlError) || error.wire.className === undefined) return error
  const where = whereThrown({ kind: 'user', actor: error.wire.actor }, actorOf(call))
  return new ControlError({ ...error.wire, message: error.message + where })
}

async function sendCall(run: CommandRun, control: ControlClient, call: Call): Promise<void> {
  const stored = control.send('POST /v1/call/send', call)
  await waitFor(run, stored, `${titleOf(call)} may still be stored, and then runs`, explaining(run, call))
  run.print(
    { sent: titleOf(call) },
    () =>
      wrap(`${titleOf(call)} is stored, and runs in its turn. If it fails, it becomes a dead letter`) +
      stepsText([
        explaining(run, call),
        [advised(run, 'actors restart', actorOf(call)), 'stops it at its next checkpoint'],
      ]),
  )
}

function watchCall(run: CommandRun, control: ControlClient, call: Call): Promise<void> {
  const write = ({ result = null }: { readonly result: unknown }): Promise<void> => {
    run.io.out(`${JSON.stringify(run.options().json ? { result } : result)}\n`)
    return run.io.flushed()
  }
  return withInterrupt(run, (interrupt) =>
    withMajorityNotes(run, control, control.follow('POST /v1/call/watch', call, write, interrupt)),
  )
}
