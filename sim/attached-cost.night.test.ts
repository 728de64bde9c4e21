// More processes on the same machines must not make a request dearer (docs/adr/0078). `COSTS=1` prints the figures.

import { expect, test } from 'vitest'
import { attachedPeer, machineOf, type PeerId } from '../mesh/ids.ts'
import { Actor } from '../node/api/actor.ts'
import { index, unique } from '../node/api/indexes.ts'
import { cutsOf } from '../node/modules/watches/index.ts'
import { nameOf } from '../testnet/in-process/mesh.ts'
import { AppRun } from './app-run.ts'

interface State {
  score: number
  email: string
}

class User extends Actor<State> {
  static readonly indexes = {
    score: index((state: State) => ({ key: state.score })),
    email: unique((state: State) => state.email),
  }
  override state = { score: 0, email: '' }
  change(changes: Partial<State>): void {
    Object.assign(this.state, changes)
  }
}

const MACHINES = [0, 1, 2].map(nameOf)
const USERS = 120
const TIMES = 6

/** These flow all the time. In the few milliseconds of a request, they would only be noise. */
const OF_MEMBERSHIP = ['ping', 'pong', 'view', 'mirror', 'records']
/** In each round, the archiver asks each writer for its watermark, and tells each host its status. */
const OF_ARCHIVE = ['watermark', 'archived']
/** Each replica of an index polls each writer. `tell` is any answer. */
const OF_EACH_HOST = [...OF_ARCHIVE, 'tail', 'tell']

/** Numbers of messages and frames. */
interface Cost {
  readonly betweenMachines: number
  readonly all: number
}

class Fleet extends AppRun {
  constructor() {
    super({
      seed: 1,
      random: () => 0,
      trace: undefined,
      peers: MACHINES,
      limits: {},
      settings: { tickMs: 100 },
      wire: false,
      hasArchive: true,
    })
  }

  protected appFor() {
    return { types: { User } }
  }

  async measure(hosts: number) {
    const { mesh } = this
    await this.begin()
    for (let n = MACHINES.length; n < hosts; n++) await mesh.start(attachedPeer(MACHINES[n % 3]!, `${n}`))
    await mesh.clock.run(6000)
    const at = this.runtimes.get(MACHINES[1]!)!
    const change = (name: number, changes: Partial<State>) => at.call('User', `${name}`, 'change', [changes])
    const query = () => at.index('User', 'score').page({ limit: 5 })
    await mesh.await(Promise.all(Array.from({ length: USERS }, (_, n) => change(n, { score: n }))))
    await mesh.await(Promise.all([query(), change(0, { email: 'first' })]))
    await mesh.clock.run(10_000)
    await mesh.await(query())
    const writers = new Set(
      mesh.peers
        .get(MACHINES[0]!)!
        .driver.registry!.journals.values()
        .map(({ boot }) => boot),
    )
    const second = () => this.pause(1000)
    const { driver, clock } = mesh.peers.get(MACHINES[1]!)!
    const takeCut = cutsOf(driver, clock)
    const same: Record<string, Cost> = {
      'gossip and heartbeats in a second': await this.#costOf(second, (kind) => !OF_EACH_HOST.includes(kind)),
      'a query at rest': await this.#costOf(query),
      'a change and a query': await this.#costOf((n) => change(n, { score: -n }).then(query)),
      'a unique claim': await this.#costOf((n) => change(n, { email: `${n}@` })),
      'a transaction': await this.#costOf((n) =>
        at.transactions.run(async (tx) => {
          for (const name of [n, n + 50]) await tx.actor(User, `${name}`).change({ score: 1000 + n })
        }),
      ),
    }
    // The hosts that have just written are polled out of step, until the next round.
    await mesh.clock.run(6000)
    const perHost: Record<string, Cost> = {
      'requests of the archive in a second': await this.#costOf(second, (kind) => OF_ARCHIVE.includes(kind)),
      'polls of indexes in a second': await this.#costOf(second, (kind) => kind === 'tail'),
      'answers to both in a second': await this.#costOf(second, (kind) => kind === 'tell'),
      'the cut of a live query': await this.#costOf(takeCut),
      'a transaction with a query': await this.#costOf((n) =>
        at.transactions.run(async (tx) => {
          await tx.index(User, 'score').page({ limit: 5 })
          await tx.actor(User, `${n}`).change({ score: 2000 + n })
        }),
      ),
    }
    return { writers: writers.size, same, perHost }
  }

  /** The average for one piece of work. `isCounted` gets the kind of each message and of each request. */
  async #costOf(
    work: (n: number) => Promise<unknown>,
    isCounted: (kind: string) => boolean = (kind) => !OF_MEMBERSHIP.includes(kind),
  ): Promise<Cost> {
    const { network } = this.mesh
    const cost = { betweenMachines: 0, all: 0 }
    const count = (from: PeerId, to: PeerId, kind: string): void => {
      if (!isCounted(kind)) return
      cost.all++
      if (machineOf(from) !== machineOf(to)) cost.betweenMachines++
    }
    network.trace = (from, to, { kind }) => count(from, to, kind)
    network.traceService = (from, to, { service, body }) => {
      // A frame of `attached` only wraps a packet, which was counted at its sender.
      if (service !== 'attached')
        count(from, to, service === 'ask' ? (body as { kind: string }).kind : service)
    }
    for (let n = 1; n <= TIMES; n++) await this.mesh.await(work(n))
    return { betweenMachines: cost.betweenMachines / TIMES, all: cost.all / TIMES }
  }
}

async function costs(hosts: number) {
  const fleet = new Fleet()
  try {
    return await fleet.measure(hosts)
  } finally {
    fleet.end()
  }
}

test('24 hosts on three machines cost about what three hosts cost', { timeout: 120_000 }, async () => {
  const [few, many] = [await costs(3), await costs(24)]
  if (process.env['COSTS']) process.stdout.write(`${JSON.stringify({ few, many }, null, 2)}\n`)
  expect([few.writers, many.writers]).toEqual([3, 24])
  for (const group of ['same', 'perHost'] as const)
    for (const [what, { betweenMachines }] of Object.entries(many[group]))
      expect(betweenMachines, what).toBeLessThan(1.4 * few[group][what]!.betweenMachines)
  // Within its machine, each host still gets these requests.
  for (const [what, { all }] of Object.entries(many.perHost))
    expect(all / 23, what).toBeLessThan((1.4 * few.perHost[what]!.all) / 2)
})
