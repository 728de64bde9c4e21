// A process with one release, or with the present code, and the app of app.ts. peer-process.ts is its parent's side.
//
//     peer.ts <folder of the code> <its name>

import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { pino } from 'pino'
import type * as Library from '../../../node/index.ts'
import { serve } from '../remote.ts'
import { appFor } from './app.ts'
import type { Code } from './dialect.ts'

const [folder, code] = process.argv.slice(2) as [string, Code]
const library = (await import(pathToFileURL(join(folder, 'node/index.ts')).href)) as typeof Library
const app = appFor(library, code)
let node: Library.MeshNode
const squarers = () => library.pool(node, app.actors.Squarer!, 1)

const requests = {
  async start(options: Library.NodeOptions): Promise<string> {
    node = await library.createNode({
      ...(app as Library.MeshDefinition),
      ...options,
      logger: pino({ level: 'warn' }),
    })
    return node.peerId
  },
  /** Calls the method of the node at `path`, such as `kv.get`. */
  node(path: string, ...args: unknown[]): unknown {
    const names = path.split('.')
    const owner: object = names.slice(0, -1).reduce((each, name) => Reflect.get(each, name), node)
    return Reflect.apply(Reflect.get(owner, names.at(-1)!), owner, args)
  },
  async namesInIndex(index: string): Promise<readonly string[]> {
    return (await node.index('User', index).page({ limit: 1000 })).rows.map(({ name }) => name)
  },
  async changes(after?: string): Promise<readonly { readonly name: string; readonly cursor: string }[]> {
    const changes: { name: string; cursor: string }[] = []
    for await (const { name, cursor } of node.changes('User', { after, follow: false }))
      changes.push({ name, cursor })
    return changes
  },
  async submit(job: string, inputs: readonly number[]): Promise<void> {
    await squarers().submit(job, inputs)
  },
  async retry(job: string): Promise<void> {
    await squarers().job(job).retry()
  },
  async resultsOf(job: string): Promise<readonly number[]> {
    const { results } = await squarers().job(job).page()
    return results.toSorted((one, other) => one.index - other.index).map(({ value }) => value)
  },
  restoreMesh: (...args: Parameters<typeof library.restoreMesh>) => library.restoreMesh(...args),
}
export type Requests = typeof requests

serve(requests)
