// A process with that app, which tests can kill. Its argument is the options, as JSON.

import { createNode } from '../../index.ts'
import { Lobby, Purse } from './app.ts'

const node = await createNode({ ...JSON.parse(process.argv[2]!), actors: { Purse, Lobby } })
process.on('disconnect', () => process.exit())
process.on('SIGTERM', () => node.leave().then(() => process.exit()))
process.send!('up')
