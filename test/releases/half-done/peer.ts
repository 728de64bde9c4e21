// One peer with the app of app.ts, in a process of its own. peer-process.ts is its parent's side.
//
//     peer.ts <its Setup, as JSON>

import { appendFileSync, existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { pino } from 'pino'
import type * as Library from '../../../node/index.ts'
import { serve, tell } from '../remote.ts'
import { actorsFor, type Code, type Outside, type Point } from './app.ts'

export interface Setup {
  readonly code: Code
  /** The folder of that code. */
  readonly folder: string
  readonly options: Pick<Library.NodeOptions, 'dataDir' | 'invite' | 'keep' | 'archive'>
  /** Gets a line of JSON for each payment. */
  readonly payments: string
  /** By the name of a piece of work, where it stands still. */
  readonly stops: Readonly<Record<string, Point>>
  /** The pieces of work that read before their first write. Default: all. */
  readonly reading?: readonly string[]
}

const { code, folder, options, payments, stops, reading } = JSON.parse(process.argv[2]!) as Setup
const library = (await import(pathToFileURL(join(folder, 'node/index.ts')).href)) as typeof Library

const outside: Outside = {
  async reach(name, point) {
    if (stops[name] !== point) return
    tell(name)
    await new Promise(() => {})
  },
  failOnce(name) {
    const file = `${options.dataDir} ${name}`
    if (existsSync(file)) return
    writeFileSync(file, '')
    throw new Error('the outside is down')
  },
  readsFirst: (name) => reading?.includes(name) ?? true,
  pay: (purpose, key) => appendFileSync(payments, `${JSON.stringify([purpose, key])}\n`),
}
const started = Promise.withResolvers<void>()
const gated: Outside = {
  ...outside,
  reach: (name, point) => started.promise.then(() => outside.reach(name, point)),
}
const node: Library.MeshNode = await library.createNode({
  ...options,
  actors: actorsFor(library, code, gated, () => node),
  logger: pino({ level: 'warn' }),
})
started.resolve()

const requests = {
  node,
  /** Returns the length of the log. Only 0.4 needs no `name` and `args`. */
  keyedTransaction: (): Promise<unknown> =>
    node.transaction(
      async (tx) => (code === '0.4' ? node : tx).actor('Log', 'keyed transaction').add!('once'),
      {
        idempotencyKey: 'key',
        ...(code !== '0.4' && { name: 'add', args: [] }),
      } as Library.TransactionOptions,
    ),
}

serve({
  /** `path` names a function below `requests`, such as `node.admin.backup`. */
  at(path: string, ...args: unknown[]): unknown {
    const names = path.split('.')
    const owner: object = names.slice(0, -1).reduce((each, name) => Reflect.get(each, name), requests)
    return Reflect.apply(Reflect.get(owner, names.at(-1)!), owner, args)
  },
})
