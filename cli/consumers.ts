// `mesh consumers`: shows the consumers of the change feed, or has one begin anew.

import type { ConsumerStatus } from '../node/api/consumers.ts'
import { argument, type CommandSpec } from './helpers/command.ts'
import { confirm } from './helpers/confirm.ts'
import { consumerLine } from './helpers/consumer-line.ts'
import { wrap } from './helpers/output.ts'

const resetCommand: CommandSpec = {
  usage: 'reset <name>',
  summary: 'Have a consumer discard its copy, and get all states again.',
  destroys: true,
  async run(run) {
    const name = argument(run, 0)
    await confirm(run, `discards the copy of ${name}, which is incomplete until it has had all states again`)
    await run.services.control(run.options().dataDir).send('POST /v1/consumers/reset', { name })
    run.print({ reset: name }, () => `${name} begins anew. "mesh consumers" shows its progress\n`)
    return undefined
  },
}

export const consumersCommand: CommandSpec = {
  usage: 'consumers',
  summary: 'Show the consumers of the change feed.',
  subcommands: [resetCommand],
  async run(run) {
    const all = await run.services.control(run.options().dataDir).send('POST /v1/consumers')
    run.print(all, () => all.map(describe).join('') || 'no host declares a consumer\n')
    return undefined
  },
}

const describe = (consumer: ConsumerStatus): string =>
  wrap(consumerLine(consumer), '  ', '') + (consumer.why && wrap(consumer.why, '  '))
