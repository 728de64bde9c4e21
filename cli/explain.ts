// `mesh explain`: says whether an actor answers, and if not, why and what to do.

import { withNames } from '../mesh/peer-names.ts'
import { argument, type CommandSpec } from './helpers/command.ts'
import { wrap } from './helpers/output.ts'
import { findActor, peerNames } from './helpers/peers.ts'

export const explainCommand: CommandSpec = {
  usage: 'explain <actor>',
  summary: 'Say why an actor does not answer, where it lives and who keeps it.',
  details: '<actor> is <type>/<name>. The most important comes first, and what to do comes last.',
  async run(run) {
    const { type, name } = await findActor(run, argument(run, 0))
    const explained = await run.services
      .control(run.options().dataDir)
      .send('POST /v1/explain', { type, name })
    const nameOf = await peerNames(run)
    const line = (text: string): string => wrap(withNames(text, nameOf), '  ', '')
    run.print(explained, () => {
      const { sentences, advice } = explained
      return [...sentences.map(line), ...advice.map((text) => line(`What to do: ${text}`))].join('')
    })
    return undefined
  },
}
