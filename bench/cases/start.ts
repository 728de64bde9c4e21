// What a start costs with the package as users get it: from its tarball. `--beside <checkout>` measures another built
// checkout in turn with this one. So the programs here use only the package's exports.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { install, ROOT } from '../../test/package/install.ts'
import type { Bench, Case, MetricRow } from '../harness/case.ts'
import { endedChildrenUs } from '../harness/processor.ts'
import { spread } from '../harness/statistics.ts'

/** Linux counts in steps of 10 ms, so a short program is repeated until it has used this much. */
const LEAST_MS = 1000
/** By then, V8 has made its young generation small again. */
const REST_MS = 15_000

const ACTORS = `import { Actor } from 'actor-mesh'
export class Counter extends Actor {
  state = { count: 0 }
  increment() { return ++this.state.count }
}`
const APP = `import { createNode } from 'actor-mesh'
import { Counter } from './actors.mjs'
const [dataDir, invite] = process.argv.slice(2)
const node = await createNode({ dataDir, actors: { Counter }, invite, keep: true })
await node.actor(Counter, 'a').increment()
const { user, system } = process.cpuUsage()
console.log('is up after ' + (user + system))
if (invite === undefined) process.exit()`
const MESH = 'node_modules/actor-mesh/bin/mesh.mjs'

type Measured = { readonly value: number; readonly floor?: number }
type Note = (name: string, unit: string, measured: Measured) => void

export const start: Case = {
  name: 'start',
  about: 'processor time and memory of starts, with the package installed from its tarball',
  async run(bench) {
    const checkouts = [ROOT, ...(bench.beside === undefined ? [] : [bench.beside])]
    const subjects = []
    for (const checkout of checkouts) subjects.push(await Subject.install(bench, checkout))
    const metrics = new Map<string, { group: string; name: string; unit: string; all: Measured[] }>()
    for (let round = 1; round <= bench.rounds; round += 1) {
      for (const subject of subjects) {
        const group = subject.checkout === ROOT ? 'this checkout' : 'the other checkout'
        bench.say(`round ${round}: ${group}`)
        await subject.measure((name, unit, measured) => {
          const metric = metrics.get(group + name) ?? { group, name, unit, all: [] }
          metrics.set(group + name, metric)
          metric.all.push(measured)
        })
      }
    }
    return [...metrics.values()].map(({ all, ...metric }): MetricRow => {
      const ratios = all.flatMap(({ value, floor }) => (floor === undefined ? [] : [value / floor]))
      const ratio = ratios.length > 0 && { ratio: { to: 'node -e 0', median: spread(ratios).median } }
      return { kind: 'metric', ...metric, value: spread(all.map(({ value }) => value)), ...ratio }
    })
  },
}

class Subject {
  readonly checkout: string
  readonly #bench: Bench
  readonly #app: string

  static async install(bench: Bench, checkout: string): Promise<Subject> {
    const subject = new Subject(bench, checkout)
    await install(subject.#app, checkout)
    writeFileSync(join(subject.#app, 'actors.mjs'), ACTORS)
    writeFileSync(join(subject.#app, 'app.mjs'), APP)
    return subject
  }

  constructor(bench: Bench, checkout: string) {
    this.checkout = checkout
    this.#bench = bench
    this.#app = bench.directory()
  }

  get #demos(): ReadonlyMap<string, string> {
    return new Map([
      ['installed', MESH],
      ['in the checkout', join(this.checkout, 'bin/mesh.mjs')],
    ])
  }

  async measure(note: Note): Promise<void> {
    const dataDir = this.#bench.directory()
    const meshNode = (directory: string) => [MESH, 'node', '--data-dir', directory, '--actors', 'actors.mjs']
    const founder = this.#start(meshNode(dataDir))
    await founder.says('is up')
    const invite = async (): Promise<string> => {
      const line = await this.#start([MESH, 'members', 'invite', '--json', '--data-dir', dataDir]).says(
        '"invite"',
      )
      return /"invite": ?"(.+?)"/.exec(line)![1]!
    }
    const joiners = new Map([
      ['mesh node', this.#start([...meshNode(this.#bench.directory()), '--invite', await invite()])],
      ['an app', this.#start(['app.mjs', this.#bench.directory(), await invite()])],
    ])
    await Promise.all([...joiners.values()].map((peer) => peer.says('is up')))
    const peers = new Map([['mesh node, the founder', founder], ...joiners])
    const rested = sleep(REST_MS)
    const app = () => ['app.mjs', this.#bench.directory()]
    note('import { Actor }', 'ms', await this.#processorMs(() => ['actors.mjs']))
    note('createNode and a first call', 'ms', await this.#processorMs(app))
    note('the same until its answer', 'ms', await this.#processorMs(app, 'is up after'))
    await rested
    for (const [name, { child }] of peers) {
      const kiB = /VmRSS:\s*(\d+)/.exec(readFileSync(`/proc/${child.pid}/status`, 'latin1'))![1]
      note(`a peer of three at rest: ${name}`, 'MiB', { value: Number(kiB) / 1024 })
    }
    note('mesh status', 'ms', await this.#processorMs(() => [MESH, 'status', '--data-dir', dataDir]))
    for (const { child, ended } of peers.values()) {
      child.kill('SIGKILL')
      await ended
    }
    for (const [where, mesh] of this.#demos)
      note(`wall time until the demo's peers are up, ${where}`, 's', await this.#demo(mesh))
  }

  /** Runs the program in turn with `node -e 0`. With `until`, it says this text and its microseconds, and the rest does not count. */
  async #processorMs(args: () => readonly string[], until?: string): Promise<Measured> {
    const run = async (args: readonly string[], until?: string): Promise<number> => {
      const before = endedChildrenUs()
      const { says, ended } = this.#start(args)
      const said = until && (await says(until)).slice(until.length)
      const [code] = await ended
      if (code !== 0) throw new Error(`node ${args.join(' ')} exited with ${code}`)
      return (said ? Number(said) : endedChildrenUs() - before) / 1000
    }
    let [ms, floorMs, runs] = [0, 0, 0]
    for (; ms < LEAST_MS; runs += 1) {
      floorMs += await run(['-e', '0'])
      ms += await run(args(), until)
    }
    return { value: ms / runs, floor: floorMs / runs }
  }

  async #demo(mesh: string): Promise<Measured> {
    const demo = this.#start([mesh, 'testnet'])
    const since = performance.now()
    await demo.says('creating 50 actors')
    const seconds = (performance.now() - since) / 1000
    demo.child.kill('SIGINT')
    await demo.ended
    return { value: seconds }
  }

  #start(args: readonly string[]) {
    const child = spawn(process.execPath, args, {
      cwd: this.#app,
      env: { ...process.env, NODE_COMPILE_CACHE: undefined, TMPDIR: this.#bench.directory() },
      stdio: ['ignore', 'pipe', 'ignore'],
    })
    this.#bench.teardown(() => child.kill('SIGKILL'))
    const ended = once(child, 'exit')
    const says = async (text: string): Promise<string> => {
      for await (const line of createInterface({ input: child.stdout })) if (line.includes(text)) return line
      throw new Error(`node ${args.join(' ')} ended before it said "${text}"`)
    }
    return { child, ended, says }
  }
}
