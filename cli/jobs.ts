// `mesh jobs`: lists the jobs that the hosts declare, or runs one now.

import type { JobStatus } from '../node/api/definition.ts'
import type { CommandSpec } from './helpers/command.ts'
import { UsageError } from './helpers/errors.ts'
import { facts } from './helpers/output.ts'

export const jobsCommand: CommandSpec = {
  usage: 'jobs [operation] [name]',
  summary: 'List the jobs of the app, or run one now.',
  details: `Operations:
  run <name>   begin a run now, without waiting for its end

  mesh jobs
  mesh jobs run nightly`,
  async run(run) {
    const [how, name] = run.args as [string?, string?]
    const control = run.services.control(run.options().dataDir)
    if (how === undefined) {
      const jobs = await control.send('POST /v1/jobs')
      run.print(jobs, () => jobs.map(describe).join('\n') || 'no running host declares a job\n')
      return undefined
    }
    if (how !== 'run' || name === undefined)
      throw new UsageError('write "mesh jobs" to list them, or "mesh jobs run <name>"')
    await control.send('POST /v1/jobs/run', { name })
    run.print({ begun: name }, () => `a run of ${name} has begun. "mesh jobs" shows how it ends\n`)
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
