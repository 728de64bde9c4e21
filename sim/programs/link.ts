// Gives each operation of a program its actor, and drops what the guides forbid at its place, such as a send in a step.
// So every tree is a valid program: the grammar needs no context, and shrinking can delete or move any part.

import { type Op, type OpKind, type Program, type TypeName, typeOf } from './program.ts'

/** The code in which an operation stands. */
interface Place {
  readonly code: 'app' | 'method' | 'step' | 'hook' | 'worker'
  /** That of `actor`. The app is in row -1. */
  readonly row: number
  readonly actor?: string | undefined
  readonly inTransaction?: boolean | undefined
  /** The operation is in no branch and no helper. */
  readonly isTop?: boolean
}

/** The only worker of the pool. */
export const WORKER = 'Worker/pool-0'

const COLUMNS = 'abc'
const REQUESTS: readonly OpKind[] = ['call', 'send', 'read', 'cache', 'tally', 'message', 'job', 'work']

const canTransact = (actor: string | undefined): boolean =>
  typeOf(actor) !== 'Own' && typeOf(actor) !== 'Isolated'

export function link(program: Program): readonly Op[] {
  const job = program.app.find(({ kind }) => kind === 'job') // A job has no arguments that could tell it from another.
  const app = program.app.filter((op) => op.kind !== 'job' || op === job)
  return linkScript(app, { code: 'app', row: -1 }, program)
}

function linkScript(ops: readonly Op[], place: Place, program: Program): Op[] {
  return ops
    .filter((op) => isAllowed(op, place))
    .map((given) => {
      const isRequest = REQUESTS.includes(given.kind)
      const row = !isRequest ? place.row : given.back ? 0 : place.row + 1
      const actor = isRequest ? targetOf(given, row, place, program) : place.actor
      const op = withAllowedFields({ ...given, actor }, place)
      return { ...op, ops: linkScript(op.ops ?? [], placeInside(op, row, place), program) }
    })
}

function targetOf(op: Op, row: number, place: Place, { types = [], upgrades }: Program): string {
  if (op.kind === 'work') return WORKER
  const column = op.to ?? 0
  const wanted: TypeName = types[(row * COLUMNS.length + column) % types.length] ?? 'Plain'
  const joinsTransaction = place.inTransaction && op.kind !== 'send'
  // The simulated threads run only the present code.
  const isUnfit = (joinsTransaction && !canTransact(wanted)) || (upgrades && wanted === 'Isolated')
  return `${isUnfit ? 'Plain' : wanted}/${op.creates ? op.id : `${row}${COLUMNS[column]}`}`
}

function isAllowed({ kind }: Op, { code, actor, inTransaction, isTop }: Place): boolean {
  if (code === 'worker') return kind === 'nap' || kind === 'throw'
  const hasState = code === 'method' || code === 'hook'
  switch (kind) {
    case 'call':
    case 'kv':
    case 'tally':
      return code !== 'hook'
    case 'send':
      return code !== 'step'
    case 'alarm':
    case 'cancel':
    case 'big':
      return hasState
    case 'delete':
      return code === 'method'
    case 'flow':
      return hasState && typeOf(actor) !== 'Own'
    case 'checkpoint':
      return code === 'method' && isTop === true && !inTransaction
    case 'race':
      return code !== 'hook' && !inTransaction
    case 'create':
      return (code === 'method' || code === 'step') && !inTransaction && typeOf(actor) !== 'Isolated'
    case 'pay':
      return (code === 'method' || code === 'step') && !inTransaction
    default:
      return true
  }
}

function withAllowedFields(op: Op, { code, actor, inTransaction, isTop }: Place): Op {
  const hasNode = (code === 'method' || code === 'step') && !inTransaction && typeOf(actor) !== 'Isolated'
  const canAsk =
    op.by === 'index'
      ? typeOf(op.actor) === 'Indexed'
      : op.by === 'hasActor' || op.by === 'admin'
        ? hasNode
        : op.by === 'price' || op.by === 'ready' || (!inTransaction && typeOf(op.actor) !== 'Own')
  // A method that refunds has to throw, and so must be in no branch whose error a race could swallow.
  const refunds = isTop && !op.unawaited ? op.refunds : undefined
  return {
    ...op,
    transaction: canTransact(op.actor) ? op.transaction : undefined,
    throughNode:
      hasNode || (code === 'method' && inTransaction && op.kind !== 'read') ? op.throughNode : undefined,
    unawaited: code === 'app' || inTransaction ? undefined : op.unawaited,

    refunds,
    catches: refunds ? undefined : op.catches,
    by: canAsk ? op.by : undefined,
    key: inTransaction ? undefined : op.key,
  }
}

function placeInside(op: Op, row: number, outer: Place): Place {
  const { actor } = op
  switch (op.kind) {
    case 'call':
      return { code: 'method', row, actor, inTransaction: op.transaction ?? outer.inTransaction, isTop: true }
    case 'send':
    case 'alarm':
    case 'job':
      return { code: 'method', row, actor, inTransaction: op.transaction, isTop: true }
    case 'message':
      return { code: 'hook', row, actor }
    case 'work':
      return { code: 'worker', row, actor }
    case 'step':
      return { code: 'step', row, actor, isTop: true }
    case 'transaction':
      return { code: 'app', row, inTransaction: true }
    default:
      return { ...outer, isTop: false }
  }
}
