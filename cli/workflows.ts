// `mesh workflows`: counts the open workflows of all actors, and lists the oldest. `terminate` removes one.

import { LARGEST_PAGE } from '../node/api/actor-list.ts'
import type { OpenWorkflow, WorkflowPage } from '../node/api/workflow-types.ts'
import { argument, type CommandSpec, type CommonOptions } from './helpers/command.ts'
import { confirm } from './helpers/confirm.ts'
import { sayIncomplete } from './helpers/errors.ts'
import { EXIT } from './helpers/exit-codes.ts'
import { duration, table, wrap } from './helpers/output.ts'
import { parseActor, parseCount } from './helpers/parse.ts'

interface Options extends CommonOptions {
  readonly type?: string
  readonly method?: string
  readonly after?: string
  readonly limit: number
}

const terminateCommand: CommandSpec = {
  usage: 'terminate <actor> <workflow>',
  summary: 'End a workflow at once, without undoing anything.',
  details:
    '<actor> is <type>/<name>, and "mesh explain" shows the IDs of its workflows. Running steps get their signal. No catch or finally runs.',
  destroys: true,
  async run(run) {
    const { type, name } = parseActor(argument(run, 0))
    const id = argument(run, 1)
    const what = `the workflow "${id}" of ${type}/${name}`
    await confirm(run, `ends ${what} without undoing its steps`)
    await run.services.control(run.options().dataDir).send('POST /v1/terminate', { type, name, id })
    run.print({ terminated: id }, () => `${what} is terminated\n`)
    return undefined
  },
}

export const workflowsCommand: CommandSpec = {
  usage: 'workflows',
  summary: 'Count the open workflows, and list the oldest.',
  details: 'It wakes no actor. Failed workflows are among the dead letters.',
  subcommands: [terminateCommand],
  options: (command) => {
    command
      .option('--type <type>', 'list only those of this type')
      .option('--method <name>', 'list only those of this method')
      .option('--after <next>', 'continue after a page, with the "next" from its JSON')
      .option('--limit <n>', 'how many to list', (text) => parseCount(text, '--limit', 1, LARGEST_PAGE), 20)
  },
  async run(run) {
    const { dataDir, type, method, after, limit } = run.options<Options>()
    const page = await run.services
      .control(dataDir)
      .send('POST /v1/workflows', { type, method, after, limit })
    run.print(page, () => describe(page))
    if (!page.unreadable) return EXIT.ok
    const reasons = page.unreadable.map((why) => `workflows may be missing: ${why}`)
    sayIncomplete(run, 'MESH_UNAVAILABLE', reasons)
    return EXIT.unavailable
  },
}

const age = (at: number): string => duration(Math.max(0, Date.now() - at))

const waitsOf = ({ waitsFor }: OpenWorkflow): string =>
  waitsFor
    .map(({ kind, name, since, error }) => `${kind} "${name}" for ${age(since)}${error ? ` (${error})` : ''}`)
    .join('; ')

function describe({ counts, workflows, next }: WorkflowPage): string {
  if (counts.length === 0) return 'no open workflow was found\n'
  const sums = table(counts, [
    { title: 'method', value: ({ type, method }) => `${type}.${method}` },
    { title: 'open', value: ({ open }) => open, align: 'right' },
    { title: 'retrying', value: ({ retrying }) => retrying, align: 'right' },
    { title: 'oldest', value: ({ oldestAt }) => age(oldestAt), align: 'right' },
  ])
  const lines = workflows.map((each) =>
    wrap(`${each.type}/${each.name} "${each.id}": ${waitsOf(each) || 'running'}`, '  ', ''),
  )
  return `${sums}\n${lines.join('')}${next ? 'and more: raise --limit\n' : ''}`
}
