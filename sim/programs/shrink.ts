// Makes a failing program small. fast-check drives the search, but its own shrinkers would renumber the operations, and so move the
// faults. These candidates keep all IDs: each lacks one item or one optional field, or has a script in place of its operation.

import * as fc from 'fast-check'
import type { Op, OpKind, Program } from './program.ts'

const REQUIRED: readonly string[] = ['kind', 'id', 'at', 'seed', 'peers', 'isTame', 'upgrades']
/** The script of these can stand wherever they stand. */
const WRAPPERS: readonly OpKind[] = [
  'read',
  'call',
  'send',
  'alarm',
  'seq',
  'helper',
  'maybe',
  'all',
  'race',
  'pool',
]

function* smallerLists(list: readonly unknown[]): Generator<unknown[]> {
  for (const index of list.keys()) yield list.toSpliced(index, 1)
  for (const [index, item] of list.entries()) {
    if (typeof item !== 'object' || item === null) continue
    const { kind, ops } = item as Op
    if (ops?.length && WRAPPERS.includes(kind)) yield list.toSpliced(index, 1, ...ops)
    for (const smaller of smallerObjects(item)) yield list.with(index, smaller)
  }
}

function* smallerObjects<T extends object>(object: T): Generator<T> {
  for (const [name, value] of Object.entries(object)) {
    const isList = Array.isArray(value)
    if (!REQUIRED.includes(name) && (!isList || name === 'types' || name === 'ops'))
      yield Object.fromEntries(Object.entries(object).filter(([other]) => other !== name)) as T
    if (isList) for (const smaller of smallerLists(value)) yield { ...object, [name]: smaller }
  }
}

const OF_APP: readonly OpKind[] = ['call', 'send', 'transaction', 'message', 'job', 'work']
const isRunnable = ({ app }: Program): boolean => app.every(({ kind }) => OF_APP.includes(kind))

/** Generates one given program. The context of a value is the place of the candidate that it came from. */
class Shrinkable extends fc.Arbitrary<Program> {
  readonly #program: Program

  constructor(program: Program) {
    super()
    this.#program = program
  }

  generate(): fc.Value<Program> {
    return new fc.Value(this.#program, 0)
  }

  canShrinkWithoutContext(_value: unknown): _value is Program {
    return false
  }

  /** Goes on where the last candidate was found, because the earlier ones have just been tried. */
  shrink(program: Program, from: unknown): IteratorObject<fc.Value<Program>> {
    const candidates = [...smallerObjects(program)]
      .filter(isRunnable)
      .map((each, at) => new fc.Value(each, at))
    return [...candidates.slice(Number(from)), ...candidates.slice(0, Number(from))].values()
  }
}

/** A program that still `fails`, and from which no single part can be taken. */
export async function shrink(
  program: Program,
  fails: (program: Program) => Promise<boolean>,
): Promise<Program> {
  const passes = fc.property(new Shrinkable(program), async (candidate) => !(await fails(candidate)))
  let smallest = program
  const keepSmallest: fc.Plugin<[Program]> = () => ({
    onAllRunsComplete({ counterexample }) {
      smallest = counterexample?.[0] ?? program
    },
  })
  await fc.assert(passes, { numRuns: 1, noDefaultPlugins: true, plugins: [keepSmallest] })
  return smallest
}
