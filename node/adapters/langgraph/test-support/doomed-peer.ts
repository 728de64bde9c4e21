// A peer that runs a graph when it is told to, and gets kill -9 while the checkpoint after its third step is being written.

import { subscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { createNode } from '../../../index.ts'
import { langGraphActors, MeshSaver } from '../index.ts'
import { counting, on } from './graphs.ts'

const [dataDir = '', invite = ''] = process.argv.slice(2)
const told = once(process, 'message')
process.on('disconnect', () => process.exit(1))
const node = await createNode({ dataDir, invite, keep: true, actors: langGraphActors })
await told

class DoomedSaver extends MeshSaver {
  override async put(...args: Parameters<MeshSaver['put']>) {
    if (args[2].step < 3) return super.put(...args)
    const die = () => process.kill(process.pid, 'SIGKILL')
    subscribe('actor-mesh:append', die)
    return super.put(...args).finally(die) // This peer may host none of the records.
  }
}

const graph = counting(6, () => {}).compile({ checkpointer: new DoomedSaver(node) })
await graph.invoke({ log: [] }, { ...on('job'), durability: 'sync' })
