import { expect, test } from 'vitest'
import { actorKey, bootId, logKey, peerId, storeId } from '../ids.ts'
import { applyValidated } from '../test-support/apply-validated.ts'
import { emptyRegistry } from './state.ts'
import { isSetAside } from './trials.ts'
import type { ActorEntry, Command, Work } from './types.ts'

const KILLER: Work = { method: 'parse', args: 'poison' }
const INNOCENT: Work = { method: 'parse', args: 'a book' }

/** One actor, at home on one boot of peer a after the other. */
function lostAgainAndAgain() {
  const key = actorKey('Parser', 'a')
  const table = emptyRegistry(logKey('log-0'))
  let n = 0
  let boots = 0
  let boot = bootId(peerId('a'), '0')
  const apply = (command: Command): void => {
    expect(applyValidated(table, { boot, n: ++n, floor: n, command })).toEqual({ ok: true })
  }
  const admit = (): void => {
    const previous = boots === 0 ? [] : [boot]
    boot = bootId(peerId('a'), `${++boots}`)
    n = 0
    apply({
      kind: 'admit',
      entry: {
        peer: peerId('a'),
        name: 'a',
        store: storeId('a'),
        boot,
        addresses: [],
        labels: {},
        types: ['Parser'],
        canHost: true,
        canKeep: true,
      },
      previous,
    })
  }
  admit()
  const options = { maxRestarts: -1, class: { keepers: 1 }, labels: {} } as const
  apply({ kind: 'create', again: false, actor: key, options, init: new Uint8Array(), home: boot })
  const actor = (): ActorEntry => table.actors.get(key)!
  const works = (...all: readonly Work[]) =>
    all.map((work) => ({ actor: key, epoch: actor().epoch, ...work }))
  return {
    actor,
    lost: () => Object.fromEntries((actor().trials ?? []).map(({ args, lost }) => [args, lost])),
    trying: (...all: readonly Work[]) => apply({ kind: 'trying', boot, works: works(...all) }),
    tried: (work: Work, isLost = false) =>
      apply({ kind: 'tried', boot, ...(isLost && { lostAt: 0 }), works: works(work) }),
    /** Its host ends, is started again, and is its home again. */
    loseHost: (isCutOff = false) => {
      const gone = boot
      admit()
      const how = { journals: {}, cause: 'gone', at: 0, ...(isCutOff && { hostLives: true as const }) }
      apply({ kind: 'recover', boot: gone, ...how, homes: { [key]: boot } })
    },
    kill: () => apply({ kind: 'kill', actor: key, incarnation: 1, epoch: actor().epoch, restart: true }),
  }
}

test('B1 blamed is what was on record when the host was lost, and not what was done or waits', () => {
  const { trying, tried, loseHost, lost, actor } = lostAgainAndAgain()
  trying(KILLER, INNOCENT)
  tried(INNOCENT)
  loseHost()
  expect(lost()).toEqual({ poison: 1 })
  // Nobody has begun it again when the next one is lost.
  loseHost()
  expect(lost()).toEqual({ poison: 1 })
  expect(actor().trials!.some(isSetAside)).toBe(false)
})

test('B1 a host that was cut off, and lives, is nobody’s fault', () => {
  const { trying, loseHost, lost } = lostAgainAndAgain()
  trying(INNOCENT)
  loseHost(true)
  expect(Object.values(lost())).toEqual([0])
})

test('B2 what is blamed again is set aside, until it ends well or somebody has the actor start again', () => {
  const { trying, tried, loseHost, lost, actor, kill } = lostAgainAndAgain()
  for (const end of [() => tried(KILLER), kill]) {
    for (let time = 0; time < 2; time++) {
      trying(KILLER)
      loseHost()
    }
    expect(actor().trials!.map(isSetAside)).toEqual([true])
    loseHost()
    expect(lost()).toEqual({ poison: 2 })
    trying(KILLER)
    loseHost()
    expect(lost()).toEqual({ poison: 3 })
    trying(KILLER)
    end()
    expect(actor().trials).toBeUndefined()
  }
})

test('a lost thread counts as a lost host; work that ends well is cleared', () => {
  const { trying, tried, lost, actor } = lostAgainAndAgain()
  trying(KILLER)
  tried(KILLER, true)
  expect(lost()).toEqual({ poison: 1 })
  trying(KILLER)
  tried(KILLER)
  expect(actor().trials).toBeUndefined()
})

test('what was set aside outlives a crowd of other work on record', () => {
  const { trying, loseHost, lost } = lostAgainAndAgain()
  for (let time = 0; time < 2; time++) {
    trying(KILLER)
    loseHost()
  }
  for (let n = 0; n < 500; n++) trying({ method: 'parse', args: `${n}` })
  expect(lost()['poison']).toBe(2)
  expect(Object.keys(lost()).length).toBeLessThan(202)
})
