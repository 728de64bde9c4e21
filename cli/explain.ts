// `mesh explain`: says whether an actor answers, and if not, why and what to do. Also shows its workflows.

import { withNames } from '../mesh/peer-names.ts'
import type { ActorTraffic } from '../node/api/inspection.ts'
import type { StepStatus, WorkflowTimeline } from '../node/api/workflow-types.ts'
import { printable } from '../node/ops/observe/printable.ts'
import { argument, type CommandSpec } from './helpers/command.ts'
import { count, duration, wrap } from './helpers/output.ts'
import { parseActor } from './helpers/parse.ts'
import { peerNames } from './helpers/peers.ts'

export const explainCommand: CommandSpec = {
  usage: 'explain <actor>',
  summary: 'Say where an actor lives, and why it does not answer.',
  details:
    '<actor> is <type>/<name>. The output begins with the most important finding, then lists the workflows of the actor, and ends with what to do.',
  async run(run) {
    const { type, name } = parseActor(argument(run, 0))
    const explained = await run.services
      .control(run.options().dataDir)
      .send('POST /v1/explain', { type, name })
    const nameOf = await peerNames(run)
    const line = (text: string): string => wrap(withNames(text, nameOf), '  ', '')
    run.print(explained, () => {
      const { sentences, advice, traffic, workflows = [] } = explained
      return [
        ...[...sentences, ...(traffic ? trafficText(traffic, Date.now()) : [])].map(line),
        ...workflows.map((workflow) => timeline(workflow, Date.now())),
        ...advice.map((text) => line(`What to do: ${text}`)),
      ].join('')
    })
    return undefined
  },
}

function trafficText({ connectionCount, watchCount, errors }: ActorTraffic, now: number): readonly string[] {
  const followers = `Open connections: ${connectionCount}. Watches: ${watchCount}.`
  return [
    ...(connectionCount + watchCount > 0 ? [followers] : []),
    ...errors.map(
      (error) =>
        `${error.method} failed ${count(error.count, 'time')}, last ${duration(Math.max(0, now - error.at))} ago: ${printable(error.text)}`,
    ),
  ]
}

/** One line for each name, with its time since the start, and its errors below it. */
export function timeline(
  { id, method, status, startedAt, error, steps }: WorkflowTimeline,
  now: number,
): string {
  const since = (at: number): string => `+${duration(Math.max(0, at - startedAt))}`.padStart(14)
  const width = Math.min(30, Math.max(0, ...steps.map(({ name }) => name.length)))
  const lines = steps.flatMap((step) => [
    `${since(step.startedAt)}  ${step.kind.padEnd(5)}  ${printable(step.name).padEnd(width)}  ${progress(step, now)}\n`,
    ...step.errors.map(({ at, text }) => wrap(text, ' '.repeat(23), `${since(at)}  error  `)),
  ])
  const title = `The workflow "${id}" (${method}) began at ${new Date(startedAt).toISOString()}, and ${error ? `has failed: ${error}` : `is ${status}.`}`
  return `\n${wrap(title, '  ', '')}${lines.join('')}`
}

const DUE = { step: 'next attempt', until: 'times out', sleep: 'ends', turn: 'runs', race: 'ends' }

function progress({ kind, status, attempts, startedAt, endedAt, dueAt }: StepStatus, now: number): string {
  const took = duration(Math.max(0, (endedAt ?? now) - startedAt))
  return [
    kind === 'turn' || (status === 'failed' && endedAt === undefined)
      ? status
      : `${status} ${endedAt === undefined ? 'for' : 'after'} ${took}`,
    ...(attempts > 1 ? [count(attempts, 'attempt')] : []),
    ...(dueAt === undefined ? [] : [`${DUE[kind]} in ${duration(Math.max(0, dueAt - now))}`]),
  ].join(', ')
}
