// `mesh invite`: prints the command with which another peer joins.

import { isAbsolute, relative } from 'node:path'
import type { Role } from '../mesh/registry/roles.ts'
import { DEFAULT_INVITE, MAX_INVITE_USES } from '../node/api/membership.ts'
import type { CommandSpec, CommonOptions } from './helpers/command.ts'
import { inviteCommandLine, nextDataDir } from './helpers/node-text.ts'
import { count, duration } from './helpers/output.ts'
import { parseCount, parseLongDuration, parseRole } from './helpers/parse.ts'

interface Options extends CommonOptions {
  readonly role?: Role
  readonly uses?: number
  readonly expires?: number
}

export const inviteCommand: CommandSpec = {
  usage: 'invite',
  summary: 'Print the command that adds another peer.',
  details:
    'Run it on an admin. If this peer was started with --actors, the command has the same module. Whoever has the invite can join, so treat it like a password. "mesh invites" lists and withdraws invites.',
  options: (command) => {
    command
      .option('--role <role>', 'what the peer may do: call, keep, host or admin (default: host)', parseRole)
      .option('--uses <n>', 'how many peers can join with it (default: 1)', (text) =>
        parseCount(text, '--uses', 1, MAX_INVITE_USES),
      )
      .option('--expires <duration>', 'how long it is valid, such as 10m or 30d (default: 1d)', (text) =>
        parseLongDuration(text, '--expires'),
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
      () => `${inviteCommandLine(invite, run.io.env, actors && shortest(actors, run.io.cwd), next)}\n`,
    )
    // Standard output has the command alone, so that it can go through a pipe.
    if (!json && run.io.isTty)
      run.io.err(
        `This invite admits ${count(uses, 'peer')} with the role ${role}, and expires in ${duration(expiresInMs)}.\n`,
      )
    return undefined
  },
}

/** The path relative to `cwd`, if the file is below it. */
function shortest(file: string, cwd: string): string {
  const path = relative(cwd, file)
  return path.startsWith('..') || isAbsolute(path) ? file : path
}
