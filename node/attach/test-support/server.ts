// A process with that app, which tests can kill. Its arguments are the options, as JSON, and perhaps `lobby`.

import { createNode } from '../../index.ts'
import { Lobby, Purse } from './app.ts'

const actors = { Purse, ...(process.argv[3] === 'lobby' && { Lobby }) }
const node = await createNode({ ...JSON.parse(process.argv[2]!), actors })
process.on('disconnect', () => process.exit())
process.on('SIGTERM', () => node.leave().then(() => process.exit()))
process.send!('up')
