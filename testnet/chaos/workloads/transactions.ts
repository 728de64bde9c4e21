// List-append: transactions that append to several lists and read others, beside plain appends and reads. They are methods
// of a list, or functions of the app. The history of all lists together has to be strictly serializable.
//
// test/porcupine/ reads these operations, too.

import { type ObservedTransaction, violations } from '../../check/serializability.ts'
import { type Draw, machineNow, type Recorded, type Workload, type WorkloadCall } from '../workload.ts'
import { type ListPlan, type ListStep, type ListsSeen, runSteps } from './actors.ts'

const TYPE = 'ChaosSharedList'
/** Few enough that transactions conflict all the time. */
const LISTS_AT_ONCE = 8
/**
 * So often a new list replaces the oldest. The history keeps every read, so lists have to stay short. But each is used for
 * longer than a failover takes.
 */
const NEW_LIST_MS = 1000
/** In the place of a method: the client runs the steps in `node.transaction`. */
const FUNCTION = 'function'

export const transactions: Workload = {
  name: 'transactions',
  // A transaction waits for all its actors, so the bounds for those that a fault has not hit do not hold.
  isOptIn: true,
  next,
  perform: (node, { type, name, method, args }, options) => {
    if (method !== FUNCTION) return node.call(type, name, method, args, options)
    return node.transaction(
      (tx) => runSteps(args[0] as ListPlan, (list, action, items) => tx.call(type, list, action, items)),
      { idempotencyKey: undefined, ...options, name: FUNCTION, args },
    )
  },
  final: (history) => {
    const used = new Set(ours(history).flatMap((each) => stepsOf(each).map(([, list]) => list)))
    return [...used].map((name) => ({ type: TYPE, name, method: 'readAtEnd', args: [] }))
  },
  // Only the final lists show the order of all appends.
  check: (history, over) => {
    if (!over) return []
    const ends = ours(history).filter(({ method, outcome }) => method === 'readAtEnd' && outcome === 'ok')
    const lists = new Map(ends.map(({ name, result }) => [name, result as readonly string[]]))
    return violations(
      ours(history).map((each) => transactionOf(each, (list) => lists.has(list))),
      lists,
    )
  },
}

function next({ id, random }: Draw): WorkloadCall {
  const oldest = Math.floor(machineNow() / NEW_LIST_MS)
  const lists = Array.from({ length: LISTS_AT_ONCE }, (_, n) => `shared-${oldest + n}`)
  const steps = Array.from({ length: 2 + Math.floor(random() * 2) }, (): ListStep => {
    const [list] = lists.splice(Math.floor(random() * lists.length), 1)
    return [random() < 0.55 ? 'append' : 'read', list!]
  })
  const [action, name] = steps[0]!
  const kind = random()
  if (kind < 0.4) return { type: TYPE, name, method: action, args: action === 'append' ? [id] : [] }
  const plan: ListPlan = { item: id, steps, isParallel: random() < 0.5, rollsBack: random() < 0.05 }
  const declared = steps.every(([each]) => each === 'read') ? 'readMany' : 'change'
  return { type: TYPE, name, method: kind < 0.7 ? declared : FUNCTION, args: [plan] }
}

const ours = (history: readonly Recorded[]): readonly Recorded[] =>
  history.filter(({ type }) => type === TYPE)

/** Undefined for a plain call. */
const planOf = ({ args: [first] }: WorkloadCall): ListPlan | undefined =>
  typeof first === 'object' ? (first as ListPlan) : undefined

const stepsOf = (operation: WorkloadCall): readonly ListStep[] =>
  planOf(operation)?.steps ?? [[operation.method === 'append' ? 'append' : 'read', operation.name]]

/** Without the lists that did not answer in the end. The run reports those, and nothing is known about their order. */
function transactionOf(operation: Recorded, isKnown: (list: string) => boolean): ObservedTransaction {
  const { id, name, start, end, outcome, result } = operation
  const plan = planOf(operation)
  const listsTo = (wanted: ListStep[0]): readonly string[] =>
    stepsOf(operation).flatMap(([action, list]) => (action === wanted && isKnown(list) ? list : []))
  const begun = { id, appends: listsTo('append'), began: start, ended: Infinity }
  if (outcome === 'refused' || plan?.rollsBack) return { ...begun, outcome: 'failed' }
  if (outcome === 'unknown' || end === undefined) return { ...begun, outcome: 'unknown' }
  const seen = (plan ? result : { [name]: result }) as ListsSeen
  return {
    ...begun,
    outcome: 'committed',
    ended: end,
    seen: listsTo('read').map((list) => [list, seen[list]!]),
  }
}
