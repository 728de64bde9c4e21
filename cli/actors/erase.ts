// `mesh actors erase`: removes the data of deleted actors from the files of all peers now.

import type { EraseOptions, EraseOutcome } from '../../node/api/admin.ts'
import { printable } from '../../node/ops/observe/printable.ts'
import { advised } from '../helpers/advice.ts'
import type { CommandSpec, CommonOptions } from '../helpers/command.ts'
import { EXIT } from '../helpers/exit-codes.ts'
import { waitFor } from '../helpers/interrupts.ts'

export const eraseCommand: CommandSpec = {
  usage: 'erase',
  summary: 'Remove deleted actors from the files of all peers now.',
  details:
    'It rewrites the segments with their data while calls go on, and says which peers have not done so yet. Without it, that happens within a week.',
  options: (command) => {
    command.option('--all', 'rewrite all data, which also removes the overwritten values of living actors')
    command.option('--check', 'begin no erasure, and report on the last one')
  },
  async run(run) {
    const { dataDir, check, all } = run.options<CommonOptions & EraseOptions>()
    const outcome = await waitFor(
      run,
      run.services.control(dataDir).send('POST /v1/erase', { check, all }),
      'An erasure that has begun goes on',
      [advised(run, 'actors erase --check'), 'reports on it'],
    )
    run.print(outcome, () => textOf(outcome))
    return outcome.done ? undefined : EXIT.unavailable
  },
}

function textOf({ at, done, purgeAt, pending, retaining, shards }: EraseOutcome): string {
  if (done) return `All peers have erased what was deleted before ${new Date(at).toISOString()}\n`
  const names = (peers: EraseOutcome['pending']): string =>
    peers.map(({ name }) => printable(name)).join(', ')
  const lines = [
    pending.length > 0 && `Not erased yet on ${names(pending)}. A peer that is away erases when it returns`,
    purgeAt !== undefined &&
      `The automatic erasure ends at ${new Date(purgeAt).toISOString()}, and keeps the last day's history until then. "mesh actors erase" ends it now`,
    shards.length > 0 &&
      `Shards that are not compacted yet: ${shards.length}, such as ${printable(shards[0]!)}. Each needs a host`,
    retaining.length > 0 &&
      `Logs from before a rescue stay on ${names(retaining)}. Replace these data directories, one at a time`,
    '"mesh actors erase --check" reports again',
  ]
  return `${lines.filter(Boolean).join('\n')}\n`
}
