// The machines of one mesh, and a client outside of them, which remembers each answer and later checks it.

import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import type { MeshError } from '../../node/index.ts'
import { Namespace } from '../../testnet/packets/namespace.ts'
import { isWhole } from '../../testnet/view.ts'
import { Machine } from './machine.ts'
import type { FileSystem } from './needs.ts'

const LEDGERS = ['a', 'b', 'c', 'd']
/** Small blocks go through the write-ahead file, and large ones past it. */
const PADDING_BYTES = [100, 100, 3000, 100, 20_000, 100, 150_000]
/** Far more than any recovery takes, also on a busy machine. */
const PATIENCE_MS = 120_000

interface Entry {
  readonly ledger: string
  readonly id: number
  readonly padding: Uint8Array
}

/** What the client knows at one moment. It is replaced and never changed, so a crash image can keep its own. */
export interface Promises {
  readonly answered: readonly { readonly ledger: string; readonly id: number; readonly index: number }[]
  readonly unanswered: readonly Entry[]
  readonly modelRound: number
  /** The command of the present story has been answered. */
  readonly isDone: boolean
}

const NO_PROMISES: Promises = { answered: [], unanswered: [], modelRound: 0, isDone: false }

/** The peers serve, but lack something that they have answered. The controls must end in this error, and no other. */
export class Loss extends Error {}

export async function inTime<T>(what: string, work: Promise<T>): Promise<T> {
  const late = Promise.withResolvers<never>()
  const timer = setTimeout(() => late.reject(new Error(`${what} takes over ${PATIENCE_MS} ms`)), PATIENCE_MS)
  try {
    return await Promise.race([work, late.promise])
  } finally {
    clearTimeout(timer)
  }
}

export async function until(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
  const deadline = performance.now() + PATIENCE_MS
  while (!(await holds())) {
    assert.ok(performance.now() < deadline, `waited in vain until ${what}`)
    await sleep(50)
  }
}

/** Like Promise.all, but nothing is still running when it rejects. */
export async function allEnded(work: readonly Promise<unknown>[]): Promise<void> {
  await Promise.allSettled(work)
  await Promise.all(work)
}

export class Site {
  readonly machines: readonly Machine[]
  promises = NO_PROMISES
  readonly #hub: Namespace
  readonly #secret = randomBytes(32).toString('hex')
  #ids = 0

  private constructor(machines: readonly Machine[], hub: Namespace) {
    this.machines = machines
    this.#hub = hub
  }

  static async make(size: number, fileSystem: FileSystem): Promise<Site> {
    const hub = await Namespace.make('root')
    hub.script('ip link add hub type bridge; ip link set hub up')
    const machines = Array.from({ length: size }, (_, n) => Machine.make(n + 1, fileSystem, hub))
    return new Site(await Promise.all(machines), hub)
  }

  /** The machine on which an operator gives commands. */
  get first(): Machine {
    return this.machines[0]!
  }

  async each(work: (machine: Machine) => Promise<unknown>): Promise<void> {
    await Promise.all(this.machines.map(work))
  }

  /** Gives each machine an empty disk, and forgets all answers. */
  async wipe(): Promise<void> {
    await this.each((machine) => machine.cut())
    await this.each(async (machine) => machine.powerOn(await machine.emptyImage()))
    this.promises = NO_PROMISES
  }

  /** Starts the peers that do not run, always with the same options, as a process manager would. */
  async start(machines = this.machines): Promise<void> {
    const join = this.machines.map(({ address }) => address)
    const options = join.length > 1 ? { join, expect: join.length, secret: this.#secret } : {}
    await inTime('a start', Promise.all(machines.map((machine) => machine.start(options))))
  }

  /** Resolves when all peers run, and any one of them may be lost. */
  async whole(): Promise<void> {
    await this.start()
    await this.each((machine) =>
      until('the mesh is whole', async () => {
        const seen = await machine.peer.ask('see')
        const alive = seen.members.filter(({ liveness, keep }) => liveness === 'alive' && keep)
        return alive.length === this.machines.length && seen.status.admitted && isWhole(seen)
      }),
    )
  }

  /** Makes about `count` calls, through all machines and to all ledgers at once. Each caller ends at its first error. */
  load(count: number): Promise<void> {
    const callers = LEDGERS.map(async (ledger, n) => {
      const { peer } = this.machines[n % this.machines.length]!
      for (let made = 0; made < count / LEDGERS.length; made++)
        await this.add(randomBytes(PADDING_BYTES[this.#ids % PADDING_BYTES.length]!), ledger, peer)
    })
    return allEnded(callers)
  }

  add(padding: Uint8Array, ledger = LEDGERS[0]!, peer = this.first.peer): Promise<void> {
    const entry = { ledger, id: this.#ids++, padding: new Uint8Array(padding) }
    this.promises = { ...this.promises, unanswered: [...this.promises.unanswered, entry] }
    return this.#send(entry, peer)
  }

  /**
   * Repeats each call without an answer under its idempotency key. To the mesh, a call that meets cut after cut looks like
   * their cause, so it may first have to sit out a pause [quarantine-is-a-pause].
   */
  async repeatCalls({ peer } = this.first): Promise<void> {
    for (const entry of this.promises.unanswered)
      await until('a quarantine ends', async () => {
        try {
          await this.#send(entry, peer)
          return true
        } catch (error) {
          if ((error as MeshError).code !== 'QUARANTINED') throw error
          return await sleep(1000, false)
        }
      })
  }

  async #send(entry: Entry, peer: Machine['peer']): Promise<void> {
    const { ledger, id, padding } = entry
    const index = await peer.ask('add', ledger, id, padding)
    this.promises = {
      ...this.promises,
      answered: [...this.promises.answered, { ledger, id, index }],
      unanswered: this.promises.unanswered.filter((other) => other !== entry),
    }
  }

  async train(mebibytes: number): Promise<void> {
    const modelRound = await this.first.peer.ask('train', mebibytes * 2 ** 20)
    this.promises = { ...this.promises, modelRound }
  }

  /** Notes the answer to an operator's command. */
  async command(answer: Promise<unknown>): Promise<void> {
    await answer
    this.promises = { ...this.promises, isDone: true }
  }

  /** The mesh takes a new call. Each call is there once, at the index that its answer named, and so is its send. */
  async verify(through = this.first): Promise<void> {
    const { peer } = through
    await this.repeatCalls(through)
    await this.add(new Uint8Array(), LEDGERS[0], peer)
    for (const [ledger, calls] of Map.groupBy(this.promises.answered, (call) => call.ledger)) {
      const ids = await peer.ask('ids', ledger)
      const lost = calls.filter(({ id, index }) => ids[index] !== id)
      if (lost.length > 0)
        throw new Loss(`ledger ${ledger} has lost ${lost.length} of ${calls.length} answered calls`)
      assert.equal(ids.length, calls.length, `ledger ${ledger} has a call twice`)
      const copies = (): Promise<number[]> => peer.ask('ids', `copy of ${ledger}`)
      await until(`the sends of ledger ${ledger} arrive`, async () => (await copies()).length >= ids.length)
      assert.deepEqual((await copies()).toSorted(), ids.toSorted(), `the sends of ledger ${ledger} differ`)
    }
    const { round, isWhole } = await peer.ask('inspect')
    assert.ok(isWhole, 'the model is a mixture of checkpoints')
    if (round < this.promises.modelRound)
      throw new Loss(`the model is back from round ${this.promises.modelRound} at ${round}`)
  }

  async end(): Promise<void> {
    await this.each((machine) => machine.end())
    this.#hub.end()
  }
}
