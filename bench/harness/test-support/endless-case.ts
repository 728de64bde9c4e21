// Runs a case that starts a server of another project and never ends. The parent gets the port and the directory.

import { Foreign } from '../../peers/foreign.ts'
import { type Case, exitOnSignals, runCase } from '../case.ts'

/** It also ends with its first client, so that a failed test leaves nothing behind. */
const SERVER = `const server = net.createServer((socket) => socket.on('close', () => server.close()).write('here'))
server.listen(0, '127.0.0.1', () => console.log(String(server.address().port)))`

const endless: Case = {
  name: 'endless',
  about: '',
  async run(bench) {
    const directory = bench.directory()
    const port = await Foreign.start(bench, process.execPath, ['-e', SERVER]).answer<number>()
    process.send?.({ port, directory })
    return new Promise(() => {})
  },
}

exitOnSignals()
await runCase(endless, { rounds: 1, forMs: 1, warmUpMs: 1, say: () => {} })
