// `mesh create`: creates an actor before its first call.

import { argument, type CommandSpec, type CommonOptions } from './helpers/command.ts'
import { UsageError } from './helpers/errors.ts'
import { parseActor, parseArgument } from './helpers/parse.ts'

interface Options extends CommonOptions {
  readonly options?: Readonly<Record<string, unknown>>
}

function parseOptions(text: string): Readonly<Record<string, unknown>> {
  const value = parseArgument(text)
  if (typeof value === 'object' && value !== null && !Array.isArray(value))
    return value as Readonly<Record<string, unknown>>
  throw new UsageError(`--options: "${text}" is not a JSON object; write for example '{"keepers":5}'`)
}

export const createCommand: CommandSpec = {
  usage: 'create <actor> [init...]',
  summary: 'Create an actor with arguments or options of its own.',
  details: `<actor> is <type>/<name>. The first call creates an actor, too, but not after "mesh delete --keep-name". The init arguments go to its constructor; each is JSON, a bare word is a string. The node must have the actor's class (--actors).

  mesh create Counter/visits
  mesh create Trainer/big --options '{"resources":{"gpu":2}}'`,
  options: (command) => {
    command.option('--options <json>', 'replace options of the class for this actor', parseOptions)
  },
  async run(run) {
    const { dataDir, options = {} } = run.options<Options>()
    const { type, name } = parseActor(argument(run, 0))
    const words = Array.isArray(run.args[1]) ? (run.args[1] as readonly string[]) : []
    await run.services
      .control(dataDir)
      .send('POST /v1/create', { type, name, init: words.map(parseArgument), options })
    run.print({ created: `${type}/${name}` }, () => `${type}/${name} is created\n`)
    return undefined
  },
}
