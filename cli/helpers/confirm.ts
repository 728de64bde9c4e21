// The question before a command destroys something.

import type { CommandRun, CommonOptions } from './command.ts'
import { UsageError } from './errors.ts'
import { wrap } from './output.ts'

/** `effect` continues "This …". Rejects unless the person agrees, or has given --yes. */
export async function confirm(run: CommandRun, effect: string): Promise<void> {
  const { yes, dataDir } = run.options<CommonOptions & { readonly yes: boolean }>()
  if (yes) return
  await run.services.control(dataDir).send('GET /v1/status') // Without a node, there is nothing to ask about.
  // The input of a script may be meant for something else.
  if (!run.io.isInteractive) throw new UsageError(`this ${effect}. Nothing was done: add --yes to proceed`)
  run.io.err(`${wrap(`This ${effect}.`)}Proceed? [y/N] `)
  if (!/^y(es)?$/i.test((await run.io.readLine()).trim())) throw new UsageError('nothing was done')
}
