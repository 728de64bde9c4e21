// Draws random programs with fast-check. Each program leaves out about half of the kinds of operations and of their forms, so that
// the others meet more often (swarm testing).

import fc from 'fast-check'
import { link } from './link.ts'
import { everyOp, FAULTS, type Fault, type Op, type OpKind, type Program, READS, TYPES } from './program.ts'

/** Smaller programs show nothing, and larger ones take the time of many. */
const FEWEST_OPS = 5
const MOST_OPS = 70
/** How many scripts lie below that of an operation of the app. */
const DEPTH = 2

/** What a program may leave out. */
const FEATURES = [
  'send',
  'read',
  'kv',
  'alarm',
  'flow',
  'cancel',
  'big',
  'checkpoint',
  'delete',
  'all',
  'race',
  'helper',
  'nap',
  'throw',
  'pay',
  'transaction',
  'message',
  'job',
  'varies',
  'creates',
  'throughNode',
  'unawaited',
  'once',
  'named',
  'cache',
  'tally',
] as const
type Feature = (typeof FEATURES)[number]

/** With these, even a correct mesh gives errors. */
const WILD: readonly Feature[] = ['cancel', 'delete', 'race', 'throw', 'varies', 'throughNode', 'unawaited']

/** The last release lacks these. */
const NEW: readonly Feature[] = ['once', 'named', 'cache', 'tally']

const TAME_FAULTS: readonly Fault['kind'][] = ['crash', 'crash', 'leave', 'deployment', 'lost thread']
/** A crash is the fault that reruns are about. */
const WILD_FAULTS: readonly Fault['kind'][] = [
  ...FAULTS.filter((kind) => kind !== 'finalization'),
  ...Array(6).fill('crash'),
  'crash with caller',
]
const UPGRADE_FAULTS: readonly Fault['kind'][] = [
  'crash',
  'crash',
  'crash of all',
  'leave',
  'deployment',
  'finalization',
]

export interface Style {
  readonly isTame: boolean
  readonly upgrades: boolean
  readonly features: readonly Feature[]
}

type Fields = { readonly [Name in keyof Op]?: fc.Arbitrary<Op[Name]> }
type Choice = fc.WeightedArbitrary<Op>

/** One of the values in one case of `n`, and otherwise undefined. */
const oneIn = <const T>(n: number, ...values: T[]): fc.Arbitrary<T | undefined> =>
  fc.nat({ max: n * values.length - 1 }).map((index) => values[index])

const NEVER = fc.constant(undefined)

const opOf = (kind: OpKind, fields: Fields = {}): fc.Arbitrary<Op> =>
  fc.record({ kind: fc.constant(kind), id: fc.constant(''), ...fields }) as fc.Arbitrary<Op>

class Grammar {
  readonly #style: Style

  constructor(style: Style) {
    this.#style = style
  }

  program(): fc.Arbitrary<Program> {
    const { isTame, upgrades } = this.#style
    const start = { ops: this.#script(DEPTH), via: this.#wild(2, 0, 1, 2), ms: oneIn(3, 2, 1000, 6000) }
    const { key, again } = this.#callFields()
    const request = fc.oneof(
      { weight: 6, arbitrary: opOf('call', { ...this.#callFields(), ...start }) },
      { weight: 6, arbitrary: opOf('send', { ...this.#target(), ...start }) },
      this.#choice(2, 'transaction', { key, again, ...start }),
      this.#choice(2, 'message', { to: this.#target().to, ...start }),
      this.#choice(2, 'job', { ...this.#target(), ops: start.ops }),
    )
    const type = fc.constantFrom(...TYPES, 'Plain', 'Plain', 'Plain', 'Plain')
    return fc.record({
      seed: fc.nat(999),
      peers: isTame ? fc.constant(3) : fc.constantFrom(1, 3, 3),
      types: fc.array(type, { minLength: 5, maxLength: 5 }),
      app: fc.array(request, { minLength: 1, maxLength: 3 }),
      faults: fc.array(this.#fault(), { minLength: 1, maxLength: upgrades ? 3 : isTame ? 1 : 6 }),
      jitters: oneIn(2, true),
      retriesLetters: this.#wild(2, true),
      isTame: fc.constant((isTame && !upgrades) || undefined),
      upgrades: fc.constant(upgrades || undefined),
    })
  }

  #has(feature: Feature): boolean {
    const { features, isTame, upgrades } = this.#style
    return (
      features.includes(feature) &&
      !(isTame && WILD.includes(feature)) &&
      !(upgrades && NEW.includes(feature))
    )
  }

  #wild<const T>(n: number, ...values: T[]): fc.Arbitrary<T | undefined> {
    return this.#style.isTame ? NEVER : oneIn(n, ...values)
  }

  #flag(feature: Feature, n: number): fc.Arbitrary<true | undefined> {
    return this.#has(feature) ? oneIn(n, true) : NEVER
  }

  #choice(weight: number, kind: OpKind & Feature, fields?: Fields): Choice {
    return { weight: this.#has(kind) ? weight : 0, arbitrary: opOf(kind, fields) }
  }

  #target() {
    return { to: oneIn(2, 0, 1, 2), transaction: oneIn(7, true) }
  }

  #callFields() {
    return {
      ...this.#target(),
      back: this.#wild(10, true),
      key: oneIn(3, 'fixed', 'derived'),
      again: oneIn(2, 'unanswered', 'failed'),
      timeoutMs: this.#wild(5, 1, 2, 300, 3000),
      catches: oneIn(2, true),
      refunds: this.#flag('pay', 2),
      varies: this.#flag('varies', 3),
      creates: this.#flag('creates', 4),
      throughNode: this.#flag('throughNode', 6),
      unawaited: this.#flag('unawaited', 4),
      quiet: oneIn(5, true),
      kb: oneIn(30, 10, 300),
    }
  }

  #script(depth: number): fc.Arbitrary<Op[]> {
    if (depth < 0) return fc.constant([])
    const ops = this.#script(depth - 1)
    const first = fc.array(fc.oneof(...this.#leaves(), ...this.#branches(ops, depth)), {
      minLength: Math.min(1, depth),
      maxLength: depth + 2,
    })
    // Whatever followed a throw would never run.
    const throws = this.#wild(this.#has('throw') ? 3 : 30, true)
    const thrown = opOf('throw', { failsOnce: fc.constantFrom(true, true, undefined) })
    return fc.tuple(first, throws, thrown).map(([ops, throws, last]) => (throws ? [...ops, last] : ops))
  }

  #leaves(): Choice[] {
    const naps = this.#style.isTame ? [3, 200] : [0, 3, 1500, 7000, 40_000]
    return [
      this.#choice(3, 'kv', { throughNode: this.#flag('throughNode', 4) }),
      this.#choice(1, 'big', { kb: fc.constantFrom(140, 300, 1200) }),
      this.#choice(5, 'nap', { ms: fc.constantFrom(...naps), varies: oneIn(3, true) }),
      this.#choice(4, 'checkpoint', { named: this.#flag('named', 2) }),
      this.#choice(5, 'pay', { failsOnce: this.#wild(4, true), once: this.#flag('once', 2) }),
      this.#choice(2, 'cache', { to: this.#target().to }),
      this.#choice(1, 'tally', { to: this.#target().to }),
      this.#choice(3, 'delete'),
      this.#choice(2, 'cancel'),
    ]
  }

  /** The operations that have a script of their own. */
  #branches(ops: fc.Arbitrary<Op[]>, depth: number): Choice[] {
    const { to, transaction } = this.#target()
    const call = opOf('call', { ...this.#callFields(), ops })
    const delay = { hops: fc.nat(12), varies: oneIn(2, true) }
    const helped = (script: fc.Arbitrary<Op[]>): Choice =>
      this.#choice(1, 'helper', { ...delay, ops: script })
    const branch = fc.oneof({ weight: 1, arbitrary: opOf('seq', { ops }) }, helped(ops))
    const runner = fc.oneof({ weight: 2, arbitrary: call }, helped(call.map((op) => [op])))
    const step = opOf('step', {
      ops,
      catches: oneIn(2, true),
      timeoutMs: this.#wild(4, 300, 3000),
      attempts: this.#wild(4, 1, 2),
    })
    const read = {
      to,
      back: this.#wild(10, true),
      by: this.#style.isTame ? oneIn(2, 'states', 'index') : oneIn(2, ...READS, 'states', 'index'),
      throughNode: this.#flag('throughNode', 4),
    }
    const ms = fc.constantFrom(0, 3, 1500, 7000, 40_000)
    const some = (item: fc.Arbitrary<Op>, minLength: number, maxLength: number) =>
      fc.array(item, { minLength, maxLength })
    return [
      { weight: 12, arbitrary: call },
      this.#choice(6, 'read', { ...read, ops }),
      this.#choice(5, 'send', { to, transaction, back: oneIn(3, true), ops }),
      this.#choice(4, 'alarm', { ms, transaction, ops }),
      this.#choice(depth && 5, 'flow', { ops: some(step, 1, 2) }),
      this.#choice(depth && 5, 'all', { catches: oneIn(2, true), ops: some(branch, 2, 4) }),
      this.#choice(2, 'race', { ops: some(runner, 2, 2) }),
    ]
  }

  #fault(): fc.Arbitrary<Fault> {
    const { isTame, upgrades } = this.#style
    return fc.record({
      kind: fc.constantFrom(...(upgrades ? UPGRADE_FAULTS : isTame ? TAME_FAULTS : WILD_FAULTS)),
      at: fc.nat(9999).map(String), // `named` makes an ID of this number.
      skips: this.#wild(3, 1, 1, 2),
      events: fc.nat(90),
      downMs: isTame ? oneIn(2, 0) : oneIn(2, 0, 0, 3000, 12_000, 45_000),
      force: oneIn(2, true),
      losesPower: oneIn(2, true),
    })
  }
}

/** Gives the operations their IDs, and aims each fault at one of them. Drops the fields that are undefined. */
function named(drawn: Program): Program {
  let count = 0
  const withIds = (ops: readonly Op[]): Op[] =>
    ops.map((op) => ({
      ...op,
      id: `${op.kind}${++count}`,
      ops: op.ops?.length ? withIds(op.ops) : undefined,
    }))
  const app = withIds(drawn.app)
  // Most of what can go wrong does so around a nested call.
  const aims = everyOp(link({ ...drawn, app })).flatMap(({ kind, id }) =>
    kind === 'call' ? [id, id, id] : id,
  )
  const faults = drawn.faults.map((fault) => ({ ...fault, at: aims[Number(fault.at) % aims.length]! }))
  return JSON.parse(JSON.stringify({ ...drawn, app, faults }))
}

function hasUsefulSize(program: Program): boolean {
  const { length } = everyOp(link(program))
  return length >= FEWEST_OPS && length <= MOST_OPS
}

/**
 * The program of a seed. `upgrades`: it begins under the last release. Such a program is as tame as that release needs it to be,
 * but it gets several faults.
 */
export function programOf(seed: number, upgrades = false): Program {
  const style = fc.record({
    isTame: oneIn(5, true).map((isTame) => isTame ?? upgrades),
    upgrades: fc.constant(upgrades),
    features: fc
      .tuple(...FEATURES.map(() => fc.boolean()))
      .map((has) => FEATURES.filter((_, index) => has[index])),
  })
  const programs = style.chain((drawn) => new Grammar(drawn).program().map(named)).filter(hasUsefulSize)
  return fc.sample(programs, { seed, numRuns: 1, unbiased: true })[0]!
}
