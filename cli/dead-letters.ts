// `mesh dead-letters`: lists the sends, alarms and workflows that have failed for good, by cause, and retries or drops them.

import type { Command } from 'commander'
import type { AnswerOf } from '../node/ops/control/routes.ts'
import type { CommandRun, CommandSpec, CommonOptions } from './helpers/command.ts'
import { confirm } from './helpers/confirm.ts'
import { UsageError } from './helpers/errors.ts'
import { EXIT } from './helpers/exit-codes.ts'
import { count, wrap } from './helpers/output.ts'
import { parseActor, parseCount } from './helpers/parse.ts'

interface Options extends CommonOptions {
  readonly actor?: string
  readonly all: boolean
  readonly like?: number
  readonly force?: boolean
  readonly anew?: boolean
}
type ListedLetter = AnswerOf<'POST /v1/dead-letters'>[number]
type Group = AnswerOf<'POST /v1/dead-letters/groups'>[number]

/** The newest letters that are shown of each cause. */
const EXAMPLES = 2

const choiceOptions = (command: Command): Command =>
  command
    .option('--actor <actor>', 'only those to or from <type>/<name>')
    .option('--all', 'all of them', false)
    .option('--like <id>', 'all with the same cause as this one', (text) => parseId(text, '--like'))

const retryCommand: CommandSpec = {
  usage: 'retry [ids...]',
  summary: 'Run dead letters again.',
  details:
    'One that fails again returns with another ID. A send that later ones have overtaken returns without having run. A workflow continues at its failed step, and a method after its last once. One whose retry would repeat a write stays, and the exit code is then 1.',
  options: (command) => {
    choiceOptions(command)
      .option('--force', 'also those that repeat writes, and sends that later ones have overtaken')
      .option('--anew', 'forget the stored answers, and run the works of once again')
  },
  async run(run) {
    const { dataDir, force, anew } = run.options<Options>()
    const ids = await chosenIds(run)
    const { retried, refused } = await run.services
      .control(dataDir)
      .send('POST /v1/dead-letters/retry', { ids, force, anew })
    const left = refused.map(({ id, why }) => wrap(`left ${id}: ${why}`, '  ', ''))
    run.print({ retried, refused }, () => `retried ${count(retried.length, 'dead letter')}\n${left.join('')}`)
    return refused.length > 0 ? EXIT.failed : undefined
  },
}

const dropCommand: CommandSpec = {
  usage: 'drop [ids...]',
  summary: 'Delete dead letters.',
  destroys: true,
  options: choiceOptions,
  async run(run) {
    const ids = await chosenIds(run)
    if (ids.length > 0)
      await confirm(run, `deletes ${count(ids.length, 'dead letter')}, which will never run`)
    await run.services.control(run.options().dataDir).send('POST /v1/dead-letters/drop', { ids })
    run.print({ dropped: ids }, () => `dropped ${count(ids.length, 'dead letter')}\n`)
    return undefined
  },
}

export const deadLettersCommand: CommandSpec = {
  usage: 'dead-letters',
  summary: 'List the sends, alarms and workflows that have failed for good.',
  details: 'It shows each cause with its newest letters; --all or --like list single letters.',
  subcommands: [retryCommand, dropCommand],
  options: choiceOptions,
  async run(run) {
    const { dataDir, all, like } = run.options<Options>()
    const list = (ids: readonly number[]) =>
      run.services.control(dataDir).send('POST /v1/dead-letters', { ids })
    if (all || like !== undefined) return print(run, await list(await chosenIds(run)))
    const groups = await groupsOf(run)
    return printGroups(run, groups, await list(groups.flatMap(({ ids }) => ids.slice(-EXAMPLES))))
  },
}

function groupsOf(run: CommandRun): Promise<readonly Group[]> {
  const { dataDir, actor } = run.options<Options>()
  if (actor !== undefined) parseActor(actor)
  return run.services.control(dataDir).send('POST /v1/dead-letters/groups', { actor })
}

async function chosenIds(run: CommandRun): Promise<readonly number[]> {
  const { all, like } = run.options<Options>()
  const words = run.args.flat()
  if ([all, like !== undefined, words.length > 0].filter(Boolean).length !== 1)
    throw new UsageError('give one of: IDs, as "mesh dead-letters" shows them, --like <id>, --all')
  return words.length > 0 ? words.map((word) => parseId(word, 'ID')) : idsIn(await groupsOf(run), like)
}

const parseId = (text: string, what: string): number => parseCount(text, what, 1, Number.MAX_SAFE_INTEGER)

function idsIn(groups: readonly Group[], like: number | undefined): readonly number[] {
  if (like === undefined) return groups.flatMap(({ ids }) => ids)
  const group = groups.find(({ ids }) => ids.includes(like))
  if (group !== undefined) return group.ids
  throw new UsageError(`there is no dead letter ${like}: "mesh dead-letters" shows the current ones`)
}

function printGroups(
  run: CommandRun,
  groups: readonly Group[],
  examples: readonly ListedLetter[],
): undefined {
  const textOf = ({ type, method, cause, ids, firstAt, lastAt }: Group): string =>
    [
      wrap(`${ids.length} × ${type}.${method}: ${cause}`, '  ', ''),
      wrap([...new Set([firstAt, lastAt])].map((at) => new Date(at).toISOString()).join(' to '), '  '),
      ...examples.filter(({ id }) => ids.includes(id)).map((letter) => wrap(callOf(letter), '    ', '  ')),
    ].join('')
  const advice = `"mesh dead-letters retry --like <id>" retries all with the cause of that letter\n`
  run.print(groups, () =>
    groups.length === 0 ? 'there are no dead letters\n' : [...groups.map(textOf), advice].join('\n'),
  )
  return undefined
}

const callOf = ({ id, type, name, method, args }: ListedLetter): string =>
  `${id}: ${type}/${name}.${method}(${args})`

function print(run: CommandRun, letters: readonly ListedLetter[]): undefined {
  run.print(letters, () => letters.map(describe).join('') || 'there are no dead letters\n')
  return undefined
}

function describe(letter: ListedLetter): string {
  const { kind, from, cause, attempts, runs, at } = letter
  const what = kind === 'send' ? `send from ${from ? `${from.type}/${from.name}` : 'the app'}` : kind
  const tried = `${count(attempts, 'attempt')}${runs > 1 ? `, ${runs} runs` : ''}`
  return [callOf(letter), `${what}, ${tried}, ${new Date(at).toISOString()}`, cause]
    .map((line, n) => wrap(line, '  ', n === 0 ? '' : '  '))
    .join('')
}
