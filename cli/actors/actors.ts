// `mesh actors`: lists every actor of the mesh with its host and its replicas. There may be millions, so each page
// is printed when it comes.

import { withNames } from '../../mesh/peer-names.ts'
import { LARGEST_PAGE } from '../../node/api/actor-list.ts'
import type { ActorStatus } from '../../node/api/status.ts'
import type { CommandRun, CommandSpec, CommonOptions } from '../helpers/command.ts'
import { sayIncomplete, UsageError } from '../helpers/errors.ts'
import { EXIT } from '../helpers/exit-codes.ts'
import { type Column, table } from '../helpers/output.ts'
import { type NameOf, peerNames } from '../helpers/peers.ts'
import { createCommand } from './create.ts'
import { deleteCommand } from './delete.ts'
import { eraseCommand } from './erase.ts'
import { findCommand } from './find.ts'
import { historyCommand } from './history.ts'
import { migrateCommand } from './migrate.ts'
import { restartCommand } from './restart.ts'
import { restoreCommand } from './restore.ts'
import { stateCommand } from './state.ts'

interface Options extends CommonOptions {
  readonly type?: string
  readonly prefix?: string
  readonly all: boolean
}

export const actorsCommand: CommandSpec = {
  usage: 'actors',
  summary: 'List the actors of the mesh.',
  subcommands: [
    findCommand,
    stateCommand,
    historyCommand,
    createCommand,
    restartCommand,
    restoreCommand,
    deleteCommand,
    migrateCommand,
    eraseCommand,
  ],
  options: (command) => {
    command
      .option('--type <type>', 'only actors of this type')
      .option('--prefix <text>', 'only names that begin with this string; needs --type')
      .option('--all', 'include names that were deleted with --keep-name', false)
  },
  async run(run) {
    const { dataDir, type, prefix, all, json } = run.options<Options>()
    if (prefix !== undefined && type === undefined)
      throw new UsageError('--prefix is the beginning of names within one type: give --type, too')
    const client = run.services.control(dataDir)
    const unreadable = new Set<string>()
    let isFirst = true
    let after: string | undefined
    do {
      const page = await client.send('POST /v1/actors', { type, prefix, after, limit: LARGEST_PAGE })
      after = page.next
      for (const why of page.unreadable ?? []) unreadable.add(why)
      const actors = page.actors.filter(({ status }) => all || status !== 'stopped')
      if (actors.length === 0) continue
      // All pages together are one JSON list.
      if (json) run.io.out(`${isFirst ? '[' : ','}${JSON.stringify(actors, null, 2).slice(1, -2)}`)
      else run.io.out(await tableOf(run, actors))
      isFirst = false
      await run.io.flushed()
    } while (after !== undefined)
    if (isFirst) run.print([], () => (unreadable.size === 0 ? 'no actors\n' : ''))
    else if (json) run.io.out('\n]\n')
    if (unreadable.size === 0) return EXIT.ok
    const nameOf = await peerNames(run)
    const reasons = [...unreadable].map((why) => `actors may be missing: ${withNames(why, nameOf)}`)
    sayIncomplete(run, 'MESH_UNAVAILABLE', reasons)
    return EXIT.unavailable
  },
}

async function tableOf(run: CommandRun, actors: readonly ActorStatus[]): Promise<string> {
  const refs = actors.flatMap(({ peer, process, replicas }) =>
    peer === null ? replicas : [process ?? peer, ...replicas],
  )
  const nameOf = await peerNames(run, refs)
  const note = ({ cause = '' }: ActorStatus) => withNames(cause, nameOf)
  return table(actors, columns(nameOf), { isWide: run.options().verbose, note })
}

const columns = (nameOf: NameOf): readonly Column<ActorStatus>[] => [
  { title: 'actor', value: ({ type, name }) => `${type}/${name}` },
  { title: 'state', value: (actor) => actor.status },
  { title: 'host', value: ({ peer, process }) => (peer === null ? '-' : nameOf((process ?? peer).peerId)) },
  { title: 'restarts', value: (actor) => actor.restarts, align: 'right' },
  { title: 'replicas', value: (actor) => actor.replicas.map(({ peerId }) => nameOf(peerId)).join(' ') },
]
