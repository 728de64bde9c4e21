// `mesh actors history`: lists the records of an actor.

import type { ActorHistory, HistoryRecord } from '../../node/api/history.ts'
import { argument, type CommandSpec, type CommonOptions } from '../helpers/command.ts'
import { type Column, table, wrap } from '../helpers/output.ts'
import { parseActor, parseRecord } from '../helpers/parse.ts'
import { type NameOf, peerNames } from '../helpers/peers.ts'

interface Options extends CommonOptions {
  readonly limit: string
  readonly before?: string
}

export const historyCommand: CommandSpec = {
  usage: 'history <actor>',
  summary: 'List the records of an actor, newest first.',
  details: '<actor> is <type>/<name>. Records are listed as long as they exist.',
  options: (command) => {
    command
      .option('--limit <n>', 'number of records', '50')
      .option('--before <record>', 'only records with lower numbers')
  },
  async run(run) {
    const { dataDir, limit, before } = run.options<Options>()
    const range = {
      limit: parseRecord(limit, 'a limit'),
      ...(before !== undefined && { before: parseRecord(before) }),
    }
    const { type, name } = parseActor(argument(run, 0))
    const history = await run.services.control(dataDir).send('POST /v1/history', { type, name, ...range })
    const nameOf = await peerNames(run)
    run.print(history, () => describe(history, nameOf))
    return undefined
  },
}

function describe({ records, missing, unreadable }: ActorHistory, nameOf: NameOf): string {
  const listed = records.length === 0 ? 'no records\n' : table(records, columns(nameOf))
  return [
    listed,
    ...missing.map(
      ({ from, to }) => `${from === to ? `record ${from} is` : `records ${from} to ${to} are`} not kept\n`,
    ),
    ...unreadable.map((why) => wrap(`not all could be read: ${why}`)),
  ].join('')
}

const columns = (nameOf: NameOf): readonly Column<HistoryRecord>[] => [
  { title: 'record', value: ({ record }) => record, align: 'right' },
  { title: 'time', value: ({ at }) => (at === undefined ? '' : new Date(at).toISOString()) },
  { title: 'what', value: ({ kind, method }) => (method === undefined ? kind : `${kind} ${method}`) },
  {
    title: 'by',
    value: ({ caller }) => (caller === undefined || caller.includes('/') ? (caller ?? '') : nameOf(caller)),
  },
  {
    title: 'bytes',
    value: ({ bytes, foldedInto }) => (foldedInto === undefined ? bytes : ''),
    align: 'right',
  },
  { title: 'note', value: ({ whole, foldedInto }) => noteOf(whole, foldedInto) },
]

function noteOf(whole: boolean, foldedInto: number | undefined): string {
  if (foldedInto !== undefined) return `part of ${foldedInto}`
  return whole ? 'whole state' : ''
}
