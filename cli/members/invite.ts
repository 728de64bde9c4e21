// `mesh members invite`: prints the command with which another peer joins. `invites` and `withdraw` list and end invites.

import { isAbsolute, relative } from 'node:path'
import type { Role } from '../../mesh/registry/roles.ts'
import { DEFAULT_INVITE, MAX_INVITE_USES } from '../../node/api/membership.ts'
import { argument, type CommandSpec, type CommonOptions } from '../helpers/command.ts'
import { inviteCommandLine, nextDataDir } from '../helpers/node-text.ts'
import { count, duration, table } from '../helpers/output.ts'
import { parseCount, parseRole } from '../helpers/parse.ts'
import { parseDuration } from '../helpers/parse-time.ts'

interface Options extends CommonOptions {
  readonly role?: Role
  readonly uses?: number
  readonly expires?: number
}

export const invitesCommand: CommandSpec = {
  usage: 'invites',
  summary: 'List the open invites.',
  options: (command) => {
    command.option('--all', 'also invites that are used up or have expired', false)
  },
  async run(run) {
    const { dataDir, all, verbose } = run.options<CommonOptions & { readonly all: boolean }>()
    const client = run.services.control(dataDir)
    const invites = (await client.send('GET /v1/invites')).filter(({ status }) => all || status === 'open')
    run.print(invites, () =>
      invites.length === 0
        ? `There is no ${all ? '' : 'open '}invite. "mesh members invite" makes one\n`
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

export const withdrawCommand: CommandSpec = {
  usage: 'withdraw <id>',
  summary: 'Revoke an invite.',
  details:
    'The ID of an invite is its first part: mesh2-<ID>-…. Peers that have joined with it stay members; "mesh members expel" removes one.',
  async run(run) {
    await run.services.control(run.options().dataDir).send('POST /v1/withdraw', { id: argument(run, 0) })
    run.print({ withdrawn: true }, () => 'The invite is withdrawn\n')
    return undefined
  },
}

export const inviteCommand: CommandSpec = {
  usage: 'invite',
  summary: 'Print the command that adds a peer.',
  details:
    'Run it on an admin. If this peer was started with --actors, the command has the same module. Whoever has the invite can join, so treat it like a password.',
  options: (command) => {
    command
      .option('--role <role>', 'what the peer may do: call, keep, host or admin (default: host)', parseRole)
      .option('--uses <n>', 'how many peers can join with it (default: 1)', (text) =>
        parseCount(text, '--uses', 1, MAX_INVITE_USES),
      )
      .option('--expires <duration>', 'how long it is valid, such as 10m or 30d (default: 1d)', (text) =>
        parseDuration(text, '--expires', Number.POSITIVE_INFINITY),
      )
  },
  async run(run) {
    const {
      dataDir,
      json,
      role = DEFAULT_INVITE.role,
      uses = DEFAULT_INVITE.uses,
      expires: expiresInMs = DEFAULT_INVITE.expiresInMs,
    } = run.options<Options>()
    const client = run.services.control(dataDir)
    const [{ invite, actors }, members] = await Promise.all([
      client.send('POST /v1/invite', { role, uses, expiresInMs }),
      client.send('GET /v1/members'),
    ])
    const next = nextDataDir(members, dataDir)
    run.print(
      { invite },
      () => `${inviteCommandLine(invite, actors && shortest(actors, run.io.cwd), next)}\n`,
    )
    // Standard output has the command alone, so that it can go through a pipe.
    if (!json && run.io.isTty)
      run.io.err(
        `This invite admits ${count(uses, 'peer')} with the role ${role}, and expires in ${duration(expiresInMs)}. Add your other options, such as --http. A server that embeds its peer needs the option keep: true.\n`,
      )
    return undefined
  },
}

/** The path relative to `cwd`, if the file is below it. */
function shortest(file: string, cwd: string): string {
  const path = relative(cwd, file)
  return path.startsWith('..') || isAbsolute(path) ? file : path
}
