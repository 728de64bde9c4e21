// Plays each cell of the table of stored kinds (node/stored-kinds.ts): all that a mesh stores meets all that an operator does.
//
// One mesh has all scenarios at once, so each action is played once, and gives a whole column.

import { describe, expect, test } from 'vitest'
import type { Action, Fates } from '../../node/kernel/type/stored-kind.ts'
import { STORED_KINDS } from '../../node/stored-kinds.ts'
import { sweep } from '../../test/sweep.ts'
import { ACTIONS } from './actions.ts'
import { lastLibrary, PRESENT } from './library.ts'
import { type Cell, Play } from './play.ts'
import { type Ending, SCENARIOS, type Scenario } from './scenarios.ts'

const ALL = Object.keys(ACTIONS) as Action[]

/** The table lists what is stored beside the states. A state fares like the arguments of its constructor. */
const fatesOf = ({ kind }: Scenario): Fates =>
  STORED_KINDS.find(({ name }) => name === (kind === 'state' ? 'constructorArguments' : kind))!.on

const usualOf = ({ usually = 'paid' }: Scenario): Ending => usually

/** The ending that the table promises. */
function promised(scenario: Scenario, action: Action): Ending {
  const byNote = scenario.byNotes?.[action]
  if (byNote) return byNote
  switch (fatesOf(scenario)[action]) {
    case 'fails':
      return scenario.collect ? 'refused' : 'retried'
    case 'dead letter':
      return action === 'deletion' ? 'stub' : 'retried'
    case 'dropped':
      return action === 'restoreDeleted' ? promised(scenario, 'deletion') : 'gone'
    case 'counted':
      return 'counted'
    case 'left out':
      return 'gone'
    default:
      return usualOf(scenario)
  }
}

async function play(...actions: Action[]): Promise<[type: string, Scenario, Cell][]> {
  const isUpgrade = actions.includes('upgrade')
  const scenarios = Object.entries(SCENARIOS).filter(([, { isNew }]) => !(isUpgrade && isNew))
  const version = actions.filter((action) => action === 'rollback').length
  const played = new Play(Object.fromEntries(scenarios), isUpgrade ? await lastLibrary() : PRESENT, version)
  const cells = await played.run(actions.map((action) => ACTIONS[action]))
  expect(played.site.sim.failures).toEqual([])
  return scenarios.map(([type, scenario]) => [type, scenario, cells.get(type)!])
}

/** The errors of the operator's commands, apart from those that follow from a deletion. */
function unexplainedErrors(
  { delaysDeletion }: Scenario,
  actions: readonly Action[],
  { errors }: Cell,
): string[] {
  const deletes = actions.includes('deletion') || actions.includes('restoreDeleted')
  const isExplained = (error: string): boolean =>
    (delaysDeletion === true && deletes && error.startsWith('CALL_TIMEOUT')) ||
    (actions.length > 1 && actions[0] === 'deletion' && error.startsWith('NOT_FOUND'))
  return errors.filter((error) => !isExplained(error))
}

test('each stored kind has a scenario', () => {
  const played = new Set(Object.values(SCENARIOS).map(({ kind }) => kind))
  expect(STORED_KINDS.map(({ name }) => name).filter((name) => !played.has(name))).toEqual([])
})

test.each(ALL)('each kind meets the action %s as the table says', async (action) => {
  for (const [type, scenario, cell] of await play(action)) {
    const about = `${type}: ${JSON.stringify(cell)}`
    expect.soft(cell.ending, about).toBe(promised(scenario, action))
    expect.soft(unexplainedErrors(scenario, [action], cell), about).toEqual([])
    const fate = fatesOf(scenario)[action]
    if (action === 'backup' && fate === 'waits') expect.soft(cell.hasIgnoredPause, about).toBe(false)
    if (fate === 'checked') expect.soft(cell.isChecked, about).toBe(true)
  }
})

describe('two actions in a row', () => {
  /** The endings that `second` may give to a debt which `first` has left. */
  function allowed(scenario: Scenario, first: Action, second: Action): readonly Ending[] {
    const usual = usualOf(scenario)
    const before = promised(scenario, first)
    const after = promised(scenario, second)
    // `onDisconnect` pays, unless the second action comes before it. An upgrade restarts the client too.
    const isClosed =
      fatesOf(scenario)[first] === 'closed' || (first === 'upgrade' && scenario.kind === 'connections')
    if (isClosed && before === 'paid') return [before, after]
    // A send of 0.7 has no stamp by which a deletion could stop it.
    if (first === 'upgrade' && scenario === SCENARIOS['SendToAda'] && after === 'stub') return ['paid']
    // What has not run under the other version is right again.
    if ([first, second].toSorted().join() === 'rollback,version') return [before, usual]
    if (before === usual) return [after]
    return after === usual ? [before] : [before, after]
  }

  // Only the first mesh can be one of the last release, and a check changes nothing.
  const pairs = ALL.filter((first) => first !== 'check').flatMap((first) =>
    ALL.filter((second) => second !== 'upgrade').map((second): [Action, Action] => [first, second]),
  )
  const isForEachChange = ([first, second]: [Action, Action]) => first === 'upgrade' && second === 'version'

  sweep([...pairs.filter(isForEachChange), ...pairs.filter((pair) => !isForEachChange(pair))])(
    '%s, and then %s',
    async (first, second) => {
      for (const [type, scenario, cell] of await play(first, second)) {
        const about = `${type}: ${JSON.stringify(cell)}`
        expect.soft(allowed(scenario, first, second), about).toContain(cell.ending)
        expect.soft(unexplainedErrors(scenario, [first, second], cell), about).toEqual([])
        if (fatesOf(scenario)[second] === 'waits') expect.soft(cell.hasIgnoredPause, about).not.toBe(true)
      }
    },
  )
})
