// `mesh actors create`: creates an actor before its first call.

import { commandLine } from '../../node/api/command-line.ts'
import { advised } from '../helpers/advice.ts'
import { argument, type CommandSpec } from '../helpers/command.ts'
import { UsageError } from '../helpers/errors.ts'
import { waitFor } from '../helpers/interrupts.ts'
import { parseActor, parseArgument } from '../helpers/parse.ts'

export const createCommand: CommandSpec = {
  usage: 'create <actor> [init...]',
  summary: 'Create an actor before its first call.',
  details: `<actor> is <type>/<name>. The first call creates an actor, too, but not after "mesh actors delete --keep-name". The init arguments go to its constructor; each is JSON, with the tags of "mesh export", and a bare word is a string.

  mesh actors create Counter/visits
  mesh actors create Trainer/big '{"layers":12}'`,
  async run(run) {
    const { dataDir } = run.options()
    const actor = argument(run, 0)
    // Other tools make a project with this word.
    if (/^\.{0,2}\/|^[^/]*$/.test(actor))
      throw new UsageError(
        `"${actor}" is not an actor; write <type>/<name>. To make a new app, run "${commandLine('mesh init', [actor])}"`,
      )
    const { type, name } = parseActor(actor)
    const words = Array.isArray(run.args[1]) ? (run.args[1] as readonly string[]) : []
    const created = run.services
      .control(dataDir)
      .send('POST /v1/create', { type, name, init: words.map(parseArgument) })
    await waitFor(run, created, `${actor} may still be created`, [
      advised(run, 'explain', actor),
      'says whether it exists',
    ])
    run.print({ created: `${type}/${name}` }, () => `${type}/${name} is created\n`)
    return undefined
  },
}
