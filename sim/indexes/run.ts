// Changes and deletes indexed actors under crashes, partitions and deployments, with journals so small that compaction never
// rests. Indexes, their counts, stored states, watches, scans and a reader of the feed are compared with what calls say.

import { isDeepStrictEqual } from 'node:util'
import { Actor } from '../../node/api/actor.ts'
import { type CountsPage, type IndexRow, index, unique } from '../../node/api/indexes.ts'
import { CLAIM } from '../../node/modules/queries/index.ts'
import type { Runtime } from '../../node/runtime.ts'
import { nameOf, type SimPeer } from '../../testnet/in-process/mesh.ts'
import { seededRandom } from '../../testnet/random.ts'
import { AppRun, pick, STOPS, unless } from '../app-run.ts'
import { hasProcesses } from '../processes.ts'
import { judge, type SeedResult, type Shown } from '../swarm/judge.ts'
import { isChained } from '../swarm/profile.ts'

/** Each client changes its own actors, one at a time. */
const NAMES = [
  ['a', 'b', 'c'],
  ['d', 'e'],
  ['f', 'g'],
]
const CHANGES_PER_CLIENT = 7
const SCANS = 4
const EMAILS = ['x@', 'y@', 'z@']
const TAGS = ['red', 'green']
const END_MS = 180_000

interface State {
  /** Rises with each run of a method, over all actors. 0: the actor does not exist. */
  stamp: number
  email: string
  tags: readonly string[]
}

const NO_STATE: State = { stamp: 0, email: '', tags: [] }

/** So many that the count of a tag is stored while a few actors have it, and that some actors keep their entries. */
const marksOf = ({ tags, email }: State) =>
  tags.flatMap((tag) => Array.from({ length: email ? 45 : 25 }, (_, n) => [tag, n] as const))

/** The rows that each index should have of a state, as keys and values. The last one comes with a peer's second start. */
const ROWS = {
  email: ({ email }: State) => (email ? [[email, undefined]] : []),
  tags: ({ tags, stamp }: State) => tags.map((tag) => [[tag, stamp], stamp]),
  marks: (state: State) => marksOf(state).map((key) => [key, undefined]),
  stamp: ({ stamp }: State) => [[stamp, undefined]],
}
type IndexName = keyof typeof ROWS

const wantedRows = (name: IndexName, states: Iterable<readonly [string, State]>): readonly string[] =>
  [...states]
    .flatMap(([actor, state]) =>
      state.stamp ? ROWS[name](state).map((row) => JSON.stringify([actor, ...row])) : [],
    )
    .sort()

const realRows = (rows: readonly IndexRow[]): readonly string[] =>
  rows.map(({ name, key, value }) => JSON.stringify([name, key, value])).sort()

const EACH_TAG = { prefixes: TAGS.map((tag) => [tag]) }

function wantedCounts(states: readonly (readonly [string, State])[]): CountsPage['rows'] {
  const marks = states.flatMap(([, state]) => marksOf(state))
  return TAGS.map((tag) => ({ prefix: [tag], count: marks.filter(([its]) => its === tag).length }))
}

export function runIndexes(seed: number, shown: Shown = {}): Promise<SeedResult> {
  const run = new IndexesRun(seed, shown.trace)
  return judge(seed, run, () => run.play(), shown)
}

class IndexesRun extends AppRun {
  readonly #wrong: string[] = []
  /** The answered state of each actor that no call is changing, and of which no abandoned call may still arrive. */
  readonly #settled = new Map<string, State>()
  readonly #abandoned = new Set<string>()
  /** What the reader of the feed has stored. */
  readonly #copy = {
    cursor: undefined as string | undefined,
    states: new Map<string, State>(),
    stamps: new Map<string, number>(),
  }
  #watched: readonly IndexRow[] | undefined
  #watchedCounts: CountsPage['rows'] | undefined
  #stamp = 0
  /** The number of changes that were begun, and the number of each actor's last one. */
  #changes = 0
  readonly #lastChanges = new Map<string, number>()
  /** The share of claims that do not reach their replica, so that their owners ask another arbiter. */
  readonly #lostClaims = pick(this.random, [0, 0, 0.3])

  constructor(seed: number, trace: Shown['trace']) {
    const random = seededRandom(~seed)
    super({
      seed,
      random,
      trace,
      hasProcesses: hasProcesses(seed),
      peers: Array.from({ length: random() < 0.1 ? 4 : 3 }, (_, n) => nameOf(n)),
      limits: { idleMs: pick(random, [0, 40, 300]), ...(isChained(seed) && { smallBytes: 0 }) },
      settings: {
        tickMs: 100,
        leaveTimeoutMs: 3000,
        shards: 4,
        journalMaxBlocks: pick(random, [6, 12, 1000]),
      },
      wire: random() < 0.1,
    })
  }

  protected appFor({ id, driver }: SimPeer) {
    const { ask } = driver
    const lossy: typeof ask = (to, request, ...rest) =>
      request.kind === CLAIM.kind && this.random() < this.#lostClaims
        ? Promise.reject(new Error('the claim was lost'))
        : ask(to, request, ...rest)
    Object.assign(driver, { ask: lossy })
    const isUpgraded = this.hasRestarted(id)
    const stamp = (): number => ++this.#stamp
    class User extends Actor<State> {
      static readonly options = { methods: { read: { read: true } } }
      static readonly indexes = {
        email: unique((state: State) => state.email),
        tags: index((state: State) =>
          state.tags.map((tag) => ({ key: [tag, state.stamp], value: state.stamp })),
        ),
        marks: index((state: State) => marksOf(state).map((key) => ({ key }))),
        ...(isUpgraded && { stamp: index((state: State) => ({ key: state.stamp })) }),
      }
      override state = { ...NO_STATE }
      read(): State {
        return this.state
      }
      change(changes: Partial<State>): State {
        return Object.assign(this.state, changes, { stamp: stamp() })
      }
    }
    return { types: { User } }
  }

  wrong(): readonly string[] {
    return [...this.mesh.failures, ...this.#wrong]
  }

  async play(): Promise<void> {
    await this.begin()
    void this.#readFeed()
    const scans = this.#scan()
    void this.ask(async (runtime) => {
      for await (const { rows } of runtime.index('User', 'tags').watch()) this.#watched = rows
    })
    void this.ask(async (runtime) => {
      for await (const { rows } of runtime.index('User', 'marks').watchCounts(EACH_TAG))
        this.#watchedCounts = rows
    })
    await this.mesh.await(
      Promise.all([this.#strike(), scans, ...NAMES.map((names) => this.#work(names))]),
      END_MS,
    )
    await this.mesh.await(this.#check(), END_MS)
  }

  async #strike(): Promise<void> {
    const { random, peers, mesh } = this
    for (let left = pick(random, [1, 1, 2]); left > 0; left--) {
      await this.pause(random() * 500)
      const victim = pick(random, peers)
      if (random() < 0.85) {
        await this.stop(pick(random, STOPS), victim)
        continue
      }
      this.count('partition')
      for (const other of peers) if (other !== victim) mesh.network.cut(victim, other)
      await this.pause(random() * 5000)
      mesh.network.heal()
    }
  }

  async #work(names: readonly string[]): Promise<void> {
    const { random } = this
    for (let n = 0; n < CHANGES_PER_CLIENT; n++) {
      await this.pause(random() ** 2 * 400)
      const name = pick(random, names)
      const tags = TAGS.filter(() => random() < 0.6)
      const changes = pick(random, [
        undefined,
        { tags },
        { tags },
        { email: '' },
        ...EMAILS.map((email) => ({ email, tags })),
      ])
      const state = await this.#change(name, changes)
      if (state === undefined || this.#abandoned.has(name)) continue
      this.#checkUnique([...this.#settled.values()])
      if (random() < 0.5) await this.ask((runtime) => runtime.index('User', 'marks').counts())
      if (random() < 0.5) {
        const [stored = NO_STATE] = await this.ask((runtime) => runtime.queries.states('User', [name]))
        this.#compare(`the stored state of ${name} after its call`, stored, state)
      }
      if (random() < 0.5) continue
      const rows = await (random() < 0.5
        ? this.#rowsWithStates()
        : this.ask(async (runtime) => (await runtime.index('User', 'tags').page()).rows))
      const own = rows.filter((row) => row.name === name)
      for (const row of own)
        if ('state' in row) this.#compare(`the state of ${name} in a page after its call`, row.state, state)
      this.#compare(`the rows of ${name} after its call`, realRows(own), wantedRows('tags', [[name, state]]))
    }
  }

  /** [states-fit-rows], while other clients change their actors. */
  async #rowsWithStates(): Promise<readonly IndexRow[]> {
    const { rows } = await this.ask((runtime) => runtime.index('User', 'tags').page({ states: true }))
    for (const row of rows)
      if (!wantedRows('tags', [[row.name, row.state as State]]).includes(realRows([row])[0]!))
        this.#wrong.push(`a row does not fit its state: ${JSON.stringify(row)}`)
    return rows
  }

  /** Without `changes`, deletes the actor. Undefined if the address is taken. */
  async #change(name: string, changes: Partial<State> | undefined): Promise<State | undefined> {
    let attempts = 0
    this.#lastChanges.set(name, ++this.#changes)
    this.#settled.delete(name)
    const state = await this.ask(async (runtime) => {
      if (++attempts > 1) this.#abandoned.add(name)
      if (changes)
        return (await unless('TAKEN', runtime.call('User', name, 'change', [changes]))) as State | undefined
      await unless('NOT_FOUND', runtime.delete('User', name))
      return NO_STATE
    })
    this.say(`${name} is ${JSON.stringify(state)}`)
    if (changes === undefined || state === undefined) this.count(changes ? 'taken value' : 'deletion')
    if (state !== undefined && !this.#abandoned.has(name)) this.#settled.set(name, state)
    return state
  }

  /** Often stops in the middle, and goes on at another peer. */
  async #readFeed(): Promise<void> {
    const copy = this.#copy
    let present: object
    const read = async (runtime: Runtime): Promise<void> => {
      const changes = runtime.queries.changes('User', { after: copy.cursor })
      present = changes
      for await (const { name, state = NO_STATE, cursor } of changes) {
        if (present !== changes) return // Its process has ended.
        const [{ stamp }, newest] = [state as State, copy.stamps.get(name) ?? 0]
        const wasDeleted = copy.states.get(name) === NO_STATE
        if (stamp > 0 && (stamp < newest || (stamp === newest && wasDeleted)))
          this.#wrong.push(`the feed has gone back to ${stamp} of ${name}`)
        copy.stamps.set(name, Math.max(stamp, newest))
        copy.states.set(name, state as State)
        copy.cursor = cursor
        if (this.random() < 0.2) return
        if (this.random() < 0.1) await this.pause(this.random() * 600)
      }
    }
    for (;;) {
      await this.pause(this.random() ** 2 * 800)
      await this.ask(read)
    }
  }

  /** Reads all states from the beginning, at times in several loops. Each actor that was settled all the while must be right. */
  async #scan(): Promise<void> {
    for (let n = 0; n < SCANS; n++) {
      await this.pause(this.random() * 600)
      const before = new Map(this.#settled)
      const changes = this.#changes
      const states = new Map<string, unknown>()
      let after: string | undefined
      let present: object
      /** Resolves with true at the end of the feed. */
      const read = async (runtime: Runtime): Promise<boolean> => {
        const feed = runtime.queries.changes('User', { after, follow: false })
        present = feed
        for await (const { name, state = NO_STATE, cursor } of feed) {
          if (present !== feed) return false // Its process has ended.
          states.set(name, state)
          after = cursor
          if (this.random() < 0.2) return false
        }
        return true
      }
      while (!(await this.ask(read))) await this.pause(this.random() ** 2 * 400)
      for (const [name, state] of before)
        if (this.#lastChanges.get(name)! <= changes)
          this.#compare(`${name} in a scan`, states.get(name) ?? NO_STATE, state)
    }
  }

  async #check(): Promise<void> {
    const read = async (name: string) => [name, await this.call<State>('User', name, 'read')] as const
    const states = await Promise.all(NAMES.flat().map(read))
    this.#checkUnique(states.map(([, state]) => state))
    for (const [id, runtime] of this.runtimes)
      for (const name of Object.keys(runtime.capabilities['User']!.indexes!) as IndexName[]) {
        const { rows } = await runtime.index('User', name).with({ timeoutMs: 60_000 }).page({ limit: 1000 })
        this.#compare(`the index ${name} at ${id}`, realRows(rows), wantedRows(name, states))
      }
    const counts = wantedCounts(states)
    for (const [id, runtime] of this.runtimes) {
      const marks = runtime.index('User', 'marks')
      this.#compare(`the counts at ${id}`, (await marks.counts(EACH_TAG)).rows, counts)
      this.#compare(
        `the tags at ${id}`,
        (await marks.counts({ reverse: true })).rows,
        counts.filter(({ count }) => count > 0),
      )
    }
    const live = () => [
      this.#watchedCounts,
      this.#watched && realRows(this.#watched),
      states.map(([name]) => [name, this.#copy.states.get(name) ?? NO_STATE]),
    ]
    const wanted = [counts, wantedRows('tags', states), states]
    for (let ms = 50; ms < 10_000 && !isDeepStrictEqual(live(), wanted); ms *= 2) await this.pause(ms)
    this.#compare('the watches and the feed', live(), wanted)
    for (const email of EMAILS)
      if (states.every(([, state]) => state.email !== email) && !(await this.#change('new', { email })))
        this.#wrong.push(`${email} is taken by nobody`)
  }

  #checkUnique(states: readonly State[]): void {
    for (const email of EMAILS)
      if (states.filter((state) => state.email === email).length > 1)
        this.#wrong.push(`two actors have ${email}`)
  }

  #compare(what: string, real: unknown, wanted: unknown): void {
    if (!isDeepStrictEqual(real, wanted))
      this.#wrong.push(`${what}: ${JSON.stringify(real)} instead of ${JSON.stringify(wanted)}`)
  }
}
