// actor-mesh/langgraph: a checkpointer for LangGraph.js (docs/guide/langgraph.md).
//
//   import { langGraphActors, MeshSaver } from 'actor-mesh/langgraph'
//
//   const node = await createNode({ dataDir: './data', actors: { ...langGraphActors } })
//   const graph = builder.compile({ checkpointer: new MeshSaver(node) })

/** @internal Left out of the declarations. */
import '#node-version'

export { langGraphActors } from './actors.ts'
export type { OnceOptions } from './runs.ts'
export { MeshSaver } from './saver.ts'
