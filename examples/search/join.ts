// Makes the scripts a member of a new mesh, with the invite that `npm start` pipes in.

import { rmSync } from 'node:fs'
import { json } from 'node:stream/consumers'
import { createNode } from 'actor-mesh'
import { VISITOR } from './script.ts'

const { invite } = (await json(process.stdin)) as { invite: string }
// The directory may still belong to the mesh of the last start.
rmSync(VISITOR.dataDir, { recursive: true, force: true })
const node = await createNode({ ...VISITOR, invite })
await node.leave()
