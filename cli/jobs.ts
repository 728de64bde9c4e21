// `mesh jobs`: lists the jobs that the hosts declare, or runs one now.

import type { JobStatus } from '../node/api/definition.ts'
import { argument, type CommandSpec } from './helpers/command.ts'
import { facts } from './helpers/output.ts'

const runCommand: CommandSpec = {
  usage: 'run <name>',
  summary: 'Start a job now, without waiting for it to finish.',
  async run(run) {
    const name = argument(run, 0)
    await run.services.control(run.options().dataDir).send('POST /v1/jobs/run', { name })
    run.print({ begun: name }, () => `a run of ${name} has begun. "mesh jobs" shows how it ends\n`)
    return undefined
  },
}

export const jobsCommand: CommandSpec = {
  usage: 'jobs',
  summary: 'List the cron jobs of the app.',
  details: '"mesh pool" lists the jobs of pools.',
  subcommands: [runCommand],
  async run(run) {
    const jobs = await run.services.control(run.options().dataDir).send('POST /v1/jobs')
    run.print(jobs, () => jobs.map(describe).join('\n') || 'no running host declares a job\n')
    return undefined
  },
}

const timeOf = (at: number): string => new Date(at).toISOString()

function describe({ name, cron, timeZone, actor, method, nextAt, running, last }: JobStatus): string {
  const outcome = last?.cause === undefined ? 'succeeded' : `failed: ${last.cause}`
  const lines: [string, string][] = [
    ['schedule', `${cron} (${timeZone})`],
    ['next time', nextAt === undefined ? 'never' : timeOf(nextAt)],
    ['last run', last === undefined ? 'none has ended yet' : `${timeOf(last.dueAt)}, ${outcome}`],
  ]
  if (running !== undefined) lines.push(['under way', timeOf(running.dueAt)])
  return `${name}: ${actor.type}/${actor.name}.${method}\n${facts(lines, '  ')}`
}
