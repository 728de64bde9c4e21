// `mesh actors`: lists every actor of the mesh with its host and its keepers.

import { withNames } from '../mesh/peer-names.ts'
import type { ActorStatus } from '../node/api/status.ts'
import type { CommandSpec, CommonOptions } from './helpers/command.ts'
import { type Column, table } from './helpers/output.ts'
import { type NameOf, peerNames } from './helpers/peers.ts'

interface Options extends CommonOptions {
  readonly type?: string
  readonly all: boolean
}

export const actorsCommand: CommandSpec = {
  usage: 'actors',
  summary: 'List the actors of the mesh.',
  options: (command) => {
    command
      .option('--type <type>', 'only actors of this type')
      .option('--all', 'include stopped and dead actors', false)
  },
  async run(run) {
    const { dataDir, type, all, verbose } = run.options<Options>()
    const actors = (await run.services.control(dataDir).send('GET /v1/actors')).filter(
      (actor) =>
        (type === undefined || actor.type === type) && (all || !['stopped', 'dead'].includes(actor.status)),
    )
    const refs = actors.flatMap(({ peer, keepers }) => (peer === null ? keepers : [peer, ...keepers]))
    const nameOf = await peerNames(run, refs)
    const note = ({ cause = '' }: ActorStatus) => withNames(cause, nameOf)
    run.print(actors, () =>
      actors.length === 0 ? 'no actors\n' : table(actors, columns(nameOf), { isWide: verbose, note }),
    )
    return undefined
  },
}

const columns = (nameOf: NameOf): readonly Column<ActorStatus>[] => [
  { title: 'actor', value: ({ type, name }) => withNames(`${type}/${name}`, nameOf) },
  { title: 'state', value: (actor) => actor.status },
  { title: 'host', value: ({ peer }) => (peer === null ? '-' : nameOf(peer.peerId)) },
  { title: 'restarts', value: (actor) => actor.restarts, align: 'right' },
  { title: 'keepers', value: (actor) => actor.keepers.map(({ peerId }) => nameOf(peerId)).join(' ') },
  { title: 'durability', value: (actor) => actor.durability },
]
