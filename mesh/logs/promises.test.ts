import { describe, expect, test } from 'vitest'
import { type LogKey, logKey } from '../ids.ts'
import type { Ballot, LogHardState, Successor } from '../log-types.ts'
import type { Force } from '../messages.ts'
import { PointerStore } from '../pointer.ts'
import { Bench, boot, peer, pointerOf, store, storedAs } from '../test-support/role.ts'
import { KeptLogs } from './kept-logs.ts'
import { Repairs } from './repairs.ts'
import { LogReplica } from './replica.ts'

const REPLICAS = ['a', 'b', 'c']
const pointer = pointerOf('a', REPLICAS)
const log = pointer.key

/** The replica of `c`; with what an earlier one left on its disk, it is the next process there. */
class Process {
  readonly bench = new Bench('c', ['a', 'b', 'd'])
  readonly logs: KeptLogs
  readonly #replica: LogReplica
  readonly #repairs: Repairs
  /** Whether the writer of the log answers this peer. */
  reachesWriter = true

  constructor(before?: Process) {
    const { env } = this.bench
    // A replica has the log on its disk before its term is chosen [snapshot-before-proposal].
    const held: LogHardState = { key: log, class: 'registry', ordinal: pointer.term }
    const hardState: Record<LogKey, LogHardState> = {
      [log]: held,
      ...Object.fromEntries(before?.bench.hardState ?? []),
    }
    const stored = { storeId: env.store, boots: [], logs: hardState, peers: {} }
    const logs = new KeptLogs(env, stored, new Map())
    this.logs = logs
    this.#repairs = new Repairs(env, logs)
    this.#replica = new LogReplica(
      env,
      new PointerStore(env, storedAs(pointer), () => {}),
      logs,
      this.#repairs,
      {
        promised: () => {},
        reachesWriter: () => this.reachesWriter,
      },
    )
  }

  seal(ballot: Ballot, of = store('c'), force: Force = 'consent') {
    this.#replica.handle(peer('a'), {
      kind: 'seal',
      log,
      store: of,
      ordinal: pointer.term,
      ballot,
      registry: true,
      force,
    })
    return this.#answer()
  }
  accept(ballot: Ballot, key: string) {
    const successor: Successor = { ...pointer, term: 4, key: logKey(key) }
    this.#replica.handle(peer('a'), { kind: 'accept', log, store: store('c'), ballot, successor })
    return this.#answer()
  }
  confirm() {
    this.#replica.handle(peer('a'), { kind: 'confirm', log, store: store('c'), round: 1 })
    return this.#answer()
  }
  /** The writer asks what is held here. */
  hear(): void {
    const nothing = { class: 'registry', ordinal: 3, from: 0, proofs: [], length: 0, commit: 0 } as const
    this.#replica.handle(peer('a'), { kind: 'append', log, store: store('c'), ...nothing })
    this.#answer()
  }
  /** A block of a journal, before and after the registry knows this process. */
  appBeforeAdmission(): [number, { readonly length: number }[]] {
    const block = {
      class: 'journal',
      ordinal: 1,
      from: 0,
      proofs: [new Uint8Array(1)],
      length: 1,
      commit: 0,
    } as const
    this.#replica.handle(peer('a'), { kind: 'append', log: logKey('journal'), store: store('c'), ...block })
    this.bench.settle()
    const before = this.bench.sent.length
    this.#replica.admitted()
    this.bench.settle()
    return [before, this.bench.take('ack')]
  }
  /** The messages that go out after the first of the two is under way and before it ends, and after that. */
  sealDuringAWrite(): [string[], string[]] {
    const block = {
      class: 'registry',
      ordinal: 3,
      from: 0,
      proofs: [new Uint8Array(1)],
      length: 1,
      commit: 0,
    } as const
    this.bench.slow = 'ingest'
    this.#replica.handle(peer('a'), { kind: 'append', log, store: store('c'), ...block })
    this.bench.settle()
    this.#replica.handle(peer('a'), {
      kind: 'seal',
      log,
      store: store('c'),
      ordinal: pointer.term,
      ballot: ballot(1),
      registry: true,
      force: 'consent',
    })
    this.bench.settle()
    const during = this.bench.sent.splice(0).map(({ message }) => message.kind)
    this.bench.slow = undefined
    this.bench.settle()
    return [during, this.bench.sent.map(({ message }) => message.kind)]
  }
  /** A seal without a proof, and then a block, of a journal that this replica has not heard of. */
  sealBeforeFirstBlock() {
    const about = { log: logKey('journal'), store: store('c'), ordinal: 1 }
    const block = { class: 'journal', from: 0, proofs: [new Uint8Array(1)], length: 1, commit: 0 } as const
    this.#replica.admitted()
    this.#replica.handle(peer('a'), {
      kind: 'seal',
      ...about,
      ballot: ballot(1),
      registry: false,
      force: 'none',
    })
    const toSeal = this.#answer()
    this.#replica.handle(peer('b'), { kind: 'append', ...about, ...block })
    return [toSeal, this.#answer()]
  }
  /** The answers to two seals of an empty journal, which gets a block by a repair in between. */
  sealAroundARepair() {
    const about = { log: logKey('journal'), store: store('c') }
    const seal = (n: number) => {
      this.#replica.handle(peer('a'), {
        kind: 'seal',
        ...about,
        ordinal: 1,
        ballot: ballot(n),
        registry: false,
        force: 'consent',
      })
      return this.#answer()
    }
    this.#replica.admitted()
    const first = seal(1)
    this.#repairs.fill(peer('a'), { kind: 'fill', ...about, upTo: 1, hash: '', source: peer('b') })
    this.#repairs.fetched({ kind: 'fetched', log: about.log, from: 0, id: 0, proofs: [Uint8Array.of(1)] })
    this.#answer()
    return [first, seal(2)]
  }
  #answer() {
    this.bench.settle()
    return this.bench.sent.splice(0)[0]?.message
  }
}

const ballot = (n: number, of = 'a'): Ballot => ({ n, boot: boot(of) })

describe('[one-successor]: a promise binds', () => {
  for (const restarts of [false, true])
    test(restarts ? 'forgetPromise: after a restart, too' : 'as long as the process lives', () => {
      const first = new Process()
      expect(first.seal(ballot(5))).toMatchObject({ kind: 'sealed' })
      const now = restarts ? new Process(first) : first
      expect(now.accept(ballot(4), 'x')).toMatchObject({ kind: 'nack', promised: ballot(5) })
      expect(now.seal(ballot(4))).toMatchObject({ kind: 'nack', promised: ballot(5) })
      expect(now.accept(ballot(5), 'y')).toMatchObject({ kind: 'accepted' })
      expect(now.seal(ballot(6))).toMatchObject({ accepted: { ballot: ballot(5), successor: { key: 'y' } } })
    })

  test('between ballots of one number the boot decides, and never both', () => {
    const replica = new Process()
    expect(replica.seal(ballot(1, 'b'))).toMatchObject({ kind: 'sealed' })
    expect(replica.seal(ballot(1, 'd'))).toMatchObject({ kind: 'nack' })
    expect(replica.seal(ballot(1, 'a'))).toMatchObject({ kind: 'sealed' })
    expect(replica.accept(ballot(1, 'b'), 'x')).toMatchObject({ kind: 'nack' })
  })
})

test('a seal that is the first message about a journal keeps blocks out, unless it is refused', () => {
  const replica = new Process()
  expect(replica.sealBeforeFirstBlock()).toMatchObject([{ kind: 'busy' }, { kind: 'ack', length: 1 }])
  expect(replica.bench.hardState.get(logKey('journal'))).toMatchObject({ class: 'journal' })

  const sealing = new Process()
  sealing.reachesWriter = false
  expect(sealing.sealBeforeFirstBlock()).toMatchObject([{ kind: 'sealed', length: 0 }, { kind: 'logSealed' }])
})

test('[live-writer-blocks-seal] a seal without a proof is refused while the writer answers, and given when it does not', () => {
  const replica = new Process()
  replica.hear()
  expect(replica.seal(ballot(1), store('c'), 'none')).toMatchObject({ kind: 'busy' })
  replica.reachesWriter = false // it is still heard
  expect(replica.seal(ballot(1), store('c'), 'none')).toMatchObject({ kind: 'sealed' })
})

test('[lost-data-never-votes]: the store that was on this peer before is answered for by nobody', () => {
  expect(new Process().seal(ballot(1), store('wiped'))).toMatchObject({
    kind: 'unknown',
    store: store('wiped'),
  })
})

test('[no-ack-after-seal] sealWithoutDrain: a seal waits for the write under way, and counts it', () => {
  const replica = new Process()
  const [during, after] = replica.sealDuringAWrite()
  expect(during).toEqual([])
  expect(after).toEqual(['logSealed', 'sealed'])
  expect(replica.bench.hardState.get(log)?.seal?.length).toBe(1)
})

test('[admitted-before-voting]: of what comes before the process is admitted the request is kept, and not the blocks', () => {
  const [before, answers] = new Process().appBeforeAdmission()
  expect(before).toBe(0)
  expect(answers).toMatchObject([{ length: 0 }])
})

test('[seal-reply-is-stable] a repair does not change the answer to a seal: its blocks are reported beside it', () => {
  expect(new Process().sealAroundARepair()).toMatchObject([
    { length: 0 },
    { length: 0, filled: { length: 1 } },
  ])
})

test('[no-ack-after-seal]: the writer of a sealed log gets no confirmation, also after a restart of the replica', () => {
  const replica = new Process()
  expect(replica.confirm()).toMatchObject({ kind: 'confirmed' })
  replica.seal(ballot(1))
  for (const each of [replica, new Process(replica)])
    expect(each.confirm()).toMatchObject({ kind: 'logSealed' })
})

test('an acceptance is not answered if its log is retired while it is being written', () => {
  const replica = new Process()
  replica.bench.slow = 'persist'
  replica.accept(ballot(1), 'next')
  replica.logs.retire(log)
  replica.bench.slow = undefined
  replica.bench.settle()
  expect(replica.bench.take('accepted')).toEqual([])
})
