// `mesh consumers`: shows the consumers of the change feed, or has one begin anew.

import type { ConsumerStatus } from '../node/api/consumers.ts'
import type { CommandSpec } from './helpers/command.ts'
import { confirm } from './helpers/confirm.ts'
import { consumerLine } from './helpers/consumer-line.ts'
import { UsageError } from './helpers/errors.ts'
import { wrap } from './helpers/output.ts'

export const consumersCommand: CommandSpec = {
  usage: 'consumers [operation] [name]',
  summary: 'Show the consumers of the change feed, or reset one.',
  details: `Operations:
  reset <name>   it discards its copy, and gets all states again

  mesh consumers
  mesh consumers reset search`,
  destroys: true,
  async run(run) {
    const control = run.services.control(run.options().dataDir)
    const [action, name] = run.args as [string?, string?]
    if (action === undefined) {
      const all = await control.send('POST /v1/consumers')
      run.print(all, () => all.map(describe).join('') || 'no host declares a consumer\n')
      return undefined
    }
    if (action !== 'reset' || name === undefined)
      throw new UsageError('write "mesh consumers", or "mesh consumers reset <name>"')
    await confirm(run, `discards the copy of ${name}, which is incomplete until it has had all states again`)
    await control.send('POST /v1/consumers/reset', { name })
    run.print({ reset: name }, () => `${name} begins anew. "mesh consumers" shows its progress\n`)
    return undefined
  },
}

const describe = (consumer: ConsumerStatus): string =>
  wrap(consumerLine(consumer), '  ', '') + (consumer.why && wrap(consumer.why, '  '))
