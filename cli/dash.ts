// `mesh dash`: a web page for the mesh of a running node.

import { once } from 'node:events'
import { serveDash } from '../node/ops/dash/serve-dash.ts'
import type { CommandSpec, CommonOptions } from './helpers/command.ts'
import { parseCount } from './helpers/parse.ts'

interface Options extends CommonOptions {
  readonly port: number
}

export const dashCommand: CommandSpec = {
  usage: 'dash',
  summary: 'Show the mesh on a web page.',
  details:
    'The page is served only to this machine, and needs the token in its URL, which changes at every start. From elsewhere, forward the port: ssh -L 8081:127.0.0.1:8081 host.',
  options: (command) => {
    command.option(
      '--port <port>',
      'the port of the page; 0 picks a free one',
      (text) => parseCount(text, '--port', 0, 65_535),
      0,
    )
  },
  async run(run) {
    const { dataDir, port } = run.options<Options>()
    await run.services.control(dataDir).send('GET /v1/status') // Says what to do if no node is running.
    run.io.useAsLog()
    const over = new AbortController()
    const ignore = run.io.onSignal(() => over.abort())
    const page = await serveDash({ dataDir, port, changed: (text) => run.io.err(`${text}\n`) })
    run.print({ url: page.url }, () => `${page.url}\nCtrl-C ends this\n`)
    if (!over.signal.aborted) await once(over.signal, 'abort')
    page.close()
    ignore()
    return undefined
  },
}
