// `mesh dead-letters`: lists the sends, alarms and workflows that have failed for good, by cause, and retries or drops them.

import type { AnswerOf } from '../node/ops/control/routes.ts'
import type { CommandSpec, CommonOptions, Run } from './helpers/command.ts'
import { confirm } from './helpers/confirm.ts'
import { UsageError } from './helpers/errors.ts'
import { count, wrap } from './helpers/output.ts'
import { parseActor, parseCount } from './helpers/parse.ts'

interface Options extends CommonOptions {
  readonly actor?: string
  readonly all: boolean
  readonly like?: number
  readonly force?: boolean
}
type Letter = AnswerOf<'POST /v1/dead-letters'>[number]
type Group = AnswerOf<'POST /v1/dead-letters/groups'>[number]

/** The newest letters that are shown of each cause. */
const EXAMPLES = 2

export const deadLettersCommand: CommandSpec = {
  usage: 'dead-letters [operation] [ids...]',
  summary: 'List failed sends, alarms and workflows; retry or drop them.',
  details: `Operations:
  retry <ids...>   run them again; one that fails again returns with another ID
  drop <ids...>    delete them

A send that later ones have overtaken returns without having run.
A workflow continues at its failed step.
Without an operation, it shows each cause with its newest letters; --all or --like list single letters.`,
  destroys: true,
  options: (command) => {
    command
      .option('--actor <actor>', 'only those to or from <type>/<name>')
      .option('--all', 'all of them', false)
      .option('--like <id>', 'all with the same cause as this one', (text) => parseId(text, '--like'))
      .option('--force', 'retry: also sends that later ones have overtaken')
  },
  async run(run) {
    const { dataDir, actor, all, like, force } = run.options<Options>()
    const [how, words = []] = run.args as [string?, string[]?]
    if (actor !== undefined) parseActor(actor)
    if (how !== undefined && how !== 'retry' && how !== 'drop')
      throw new UsageError(`dead-letters: "${how}" is not one of retry, drop`)
    const choices = [all, like !== undefined, words.length > 0].filter(Boolean).length
    if (choices > 1 || (how !== undefined && choices === 0))
      throw new UsageError(
        'dead-letters takes one of: IDs, as "mesh dead-letters" shows them, --like <id>, --all',
      )
    const control = run.services.control(dataDir)
    const list = (ids: readonly number[]) => control.send('POST /v1/dead-letters', { ids })
    const groups = words.length > 0 ? [] : await control.send('POST /v1/dead-letters/groups', { actor })
    if (choices === 0)
      return printGroups(run, groups, await list(groups.flatMap(({ ids }) => ids.slice(-EXAMPLES))))
    const ids =
      words.length > 0 ? words.map((word) => parseId(word, `dead-letters ${how}`)) : idsIn(groups, like)
    if (how === undefined) return print(run, await list(ids))
    if (how === 'drop' && ids.length > 0)
      await confirm(run, `deletes ${count(ids.length, 'dead letter')}, which will never run`)
    await control.send(`POST /v1/dead-letters/${how}`, { ids, ...(how === 'retry' && { force }) })
    const done = how === 'retry' ? 'retried' : 'dropped'
    run.print({ [done]: ids }, () => `${done} ${count(ids.length, 'dead letter')}\n`)
    return undefined
  },
}

const parseId = (text: string, what: string): number => parseCount(text, what, 1, Number.MAX_SAFE_INTEGER)

function idsIn(groups: readonly Group[], like: number | undefined): readonly number[] {
  if (like === undefined) return groups.flatMap(({ ids }) => ids)
  const group = groups.find(({ ids }) => ids.includes(like))
  if (group !== undefined) return group.ids
  throw new UsageError(`there is no dead letter ${like}: "mesh dead-letters" shows the current ones`)
}

function printGroups(run: Run, groups: readonly Group[], examples: readonly Letter[]): undefined {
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

const callOf = ({ id, type, name, method, args }: Letter): string =>
  `${id}: ${type}/${name}.${method}(${args})`

function print(run: Run, letters: readonly Letter[]): undefined {
  run.print(letters, () => letters.map(describe).join('') || 'there are no dead letters\n')
  return undefined
}

function describe(letter: Letter): string {
  const { kind, from, cause, attempts, runs, at } = letter
  const what = kind === 'send' ? `send from ${from ? `${from.type}/${from.name}` : 'the app'}` : kind
  const tried = `${count(attempts, 'attempt')}${runs > 1 ? `, ${runs} runs` : ''}`
  return [callOf(letter), `${what}, ${tried}, ${new Date(at).toISOString()}`, cause]
    .map((line, n) => wrap(line, '  ', n === 0 ? '' : '  '))
    .join('')
}
