// `mesh invites`: lists the invites of the mesh, or withdraws one.

import type { CommandSpec, CommonOptions } from './helpers/command.ts'
import { duration, table } from './helpers/output.ts'

interface Options extends CommonOptions {
  readonly all: boolean
  readonly withdraw?: string
}

export const invitesCommand: CommandSpec = {
  usage: 'invites',
  summary: 'List the open invites, or withdraw one.',
  details:
    'The ID of an invite is its first part: mesh2-<ID>-…. Peers that have joined with an invite stay members when it is withdrawn; "mesh expel" removes one.',
  options: (command) => {
    command
      .option('--all', 'also invites that are used up or have expired', false)
      .option('--withdraw <id>', 'end that invite')
  },
  async run(run) {
    const { dataDir, all, withdraw, verbose } = run.options<Options>()
    const client = run.services.control(dataDir)
    if (withdraw !== undefined) {
      await client.send('POST /v1/withdraw', { id: withdraw })
      run.print({ withdrawn: true }, () => 'The invite is withdrawn\n')
      return undefined
    }
    const invites = (await client.send('GET /v1/invites')).filter(({ status }) => all || status === 'open')
    run.print(invites, () =>
      invites.length === 0
        ? `There is no ${all ? '' : 'open '}invite. "mesh invite" makes one\n`
        : table(
            invites,
            [
              { title: 'id', value: ({ id }) => id },
              { title: 'status', value: ({ status }) => status },
              { title: 'role', value: ({ role }) => role },
              { title: 'uses', value: ({ uses, usedBy }) => `${usedBy.length} of ${uses}` },
              {
                title: 'expires in',
                value: ({ status, expiresAt }) => (status === 'open' ? duration(expiresAt - Date.now()) : ''),
              },
              { title: 'made by', value: ({ by }) => by.name },
              { title: 'used by', value: ({ usedBy }) => usedBy.map(({ name }) => name).join(', ') },
            ],
            { isWide: verbose },
          ),
    )
    return undefined
  },
}
