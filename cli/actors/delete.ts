// `mesh actors delete`: deletes an actor with its state.

import type { DeleteOptions } from '../../node/api/actor-options.ts'
import { advised } from '../helpers/advice.ts'
import { argument, type CommandSpec, type CommonOptions } from '../helpers/command.ts'
import { confirm } from '../helpers/confirm.ts'
import { UsageError } from '../helpers/errors.ts'
import { waitFor } from '../helpers/interrupts.ts'
import { parseActor } from '../helpers/parse.ts'

export const deleteCommand: CommandSpec = {
  usage: 'delete <actor>',
  summary: 'Delete an actor with its state.',
  details:
    '<actor> is <type>/<name>. Its running calls end first. The next call makes a new actor of this name.',
  destroys: true,
  options: (command) => {
    command
      .option('--all', '<actor> is a type whose class is gone: delete all its actors')
      .option('--force', 'interrupt its running calls')
      .option('--keep-name', 'later calls fail, until "mesh actors create" makes a new actor')
  },
  async run(run) {
    const { dataDir, all, force, keepName } = run.options<
      CommonOptions & DeleteOptions & { readonly all?: true }
    >()
    if (all) {
      if (keepName) throw new UsageError('--all keeps no names: leave out --keep-name')
      const type = argument(run, 0)
      await confirm(run, `deletes all actors of the type ${type} with their states and alarms`)
      await waitFor(
        run,
        run.services.control(dataDir).send('POST /v1/delete-type', { type }),
        'The deletion goes on',
      )
      run.print({ deleted: type }, () => `all actors of the type ${type} are deleted\n`)
      return undefined
    }
    const { type, name } = parseActor(argument(run, 0))
    await confirm(run, `deletes ${type}/${name} with its state, its history and its alarms`)
    await waitFor(
      run,
      run.services.control(dataDir).send('POST /v1/delete', { type, name, force, keepName }),
      `${type}/${name} may still be deleted`,
      [advised(run, 'explain', `${type}/${name}`), 'says whether it exists'],
    )
    run.print({ deleted: `${type}/${name}` }, () => `${type}/${name} is deleted\n`)
    return undefined
  },
}
