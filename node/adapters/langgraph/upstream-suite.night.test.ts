// The suite that LangGraph's makers publish for checkpointers, on three peers. Each checkpointer uses the next of them.

import { deltaChannelHistoryTests, validate } from '@langchain/langgraph-checkpoint-validation'
import { afterAll } from 'vitest'
import { createTestMesh } from '../../../testnet/in-process/index.ts'
import { langGraphActors, MeshSaver } from './index.ts'
import { all } from './test-support/graphs.ts'

const mesh = await createTestMesh({ peers: 3, actors: langGraphActors })
afterAll(() => mesh.close())
let made = 0

const initializer = {
  checkpointerName: 'actor-mesh/langgraph',
  createCheckpointer: () => new MeshSaver(mesh.peer(made++ % 3)),
  // The suite expects the next checkpointer to be empty.
  async destroyCheckpointer(saver: MeshSaver) {
    const threads = (await all(saver.list({}))).map(({ config }) => config.configurable?.thread_id)
    for (const thread of new Set(threads)) await saver.deleteThread(thread)
  },
}

validate(initializer)
deltaChannelHistoryTests(initializer)
