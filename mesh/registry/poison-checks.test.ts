import { expect, test } from 'vitest'
import { actorKey, bootId, logKey, peerId, storeId } from '../ids.ts'
import { applyValidated } from '../test-support/apply-validated.ts'
import { withClasses } from '../test-support/classes.ts'
import { LAWS_VERSION } from '../versions.ts'
import { fadeMsOf, isProven, isQuarantined } from './poison-checks.ts'
import { emptyRegistry } from './state.ts'
import type { Command, HostWork, ShardEntry } from './types.ts'

const KILLER: HostWork = { method: 'parse', args: 'poison' }
const INNOCENT: HostWork = { method: 'parse', args: 'a book' }

/** One actor, owned by one boot of peer a after the other. */
function lostAgainAndAgain(version = LAWS_VERSION) {
  const key = actorKey('Parser', 'a')
  const table = emptyRegistry(logKey('log-0'))
  let n = 0
  let boots = 0
  let boot = bootId(peerId('a'), '0')
  const apply = (command: Command): void => {
    expect(applyValidated(table, { boot, n: ++n, lowWaterMark: n, command })).toEqual({ ok: true })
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
        ...withClasses({ Parser: {} }),
        canHost: true,
        canKeep: true,
      },
      previous,
    })
  }
  admit()
  table.version = version
  apply({ kind: 'shard', actor: key, owner: boot })
  const shard = (): ShardEntry => table.shards.get(key)!
  const works = (...all: readonly HostWork[]) =>
    all.map((work) => ({ actor: key, epoch: shard().epoch, ...work }))
  return {
    shard,
    lost: () => Object.fromEntries((shard().poisonChecks ?? []).map(({ args, lost }) => [args, lost])),
    trying: (...all: readonly HostWork[]) => apply({ kind: 'trying', boot, works: works(...all) }),
    tried: (work: HostWork, isLost = false) =>
      apply({ kind: 'tried', boot, ...(isLost && { lostAt: 0 }), works: works(work) }),
    fade: (work: HostWork) => apply({ kind: 'tried', boot, hasFaded: true, works: works(work) }),
    /** Its host ends, is started again, and is its owner again. */
    loseHost: (isCutOff = false) => {
      const gone = boot
      admit()
      const how = { journals: {}, cause: 'gone', at: 0, ...(isCutOff && { hostLives: true as const }) }
      apply({ kind: 'recover', boot: gone, ...how, owners: { [key]: boot } })
    },
  }
}

test('[blame-only-running-work] blamed is what was on record when the host was lost, and not what was done or waits', () => {
  const { trying, tried, loseHost, lost, shard } = lostAgainAndAgain()
  trying(KILLER, INNOCENT)
  tried(INNOCENT)
  loseHost()
  expect(lost()).toEqual({ poison: 1 })
  // Nobody has begun it again when the next one is lost.
  loseHost()
  expect(lost()).toEqual({ poison: 1 })
  expect(shard().poisonChecks!.some(isQuarantined)).toBe(false)
})

test('[blame-only-running-work] a host that was cut off, and lives, is nobody’s fault', () => {
  const { trying, loseHost, lost } = lostAgainAndAgain()
  trying(INNOCENT)
  loseHost(true)
  expect(Object.values(lost())).toEqual([0])
})

test('[quarantine-is-a-pause] what is blamed again is quarantined, until it ends well', () => {
  const { trying, tried, loseHost, lost, shard } = lostAgainAndAgain()
  for (let time = 0; time < 2; time++) {
    trying(KILLER)
    loseHost()
  }
  expect(shard().poisonChecks!.map(isQuarantined)).toEqual([true])
  loseHost()
  expect(lost()).toEqual({ poison: 2 })
  trying(KILLER)
  loseHost()
  expect(lost()).toEqual({ poison: 3 })
  trying(KILLER)
  tried(KILLER)
  expect(shard().poisonChecks).toBeUndefined()
})

test('a lost thread counts as a lost host; work that ends well is cleared', () => {
  const { trying, tried, lost, shard } = lostAgainAndAgain()
  trying(KILLER)
  tried(KILLER, true)
  expect(lost()).toEqual({ poison: 1 })
  trying(KILLER)
  tried(KILLER)
  expect(shard().poisonChecks).toBeUndefined()
})

test('what was quarantined outlives a crowd of other work on record', () => {
  const { trying, loseHost, lost } = lostAgainAndAgain()
  for (let time = 0; time < 2; time++) {
    trying(KILLER)
    loseHost()
  }
  for (let n = 0; n < 1500; n++) trying({ method: 'parse', args: `${n}` })
  expect(lost()['poison']).toBe(2)
  expect(Object.keys(lost()).length).toBeLessThan(1002)
})

test.each([
  ['threads', 2],
  ['hosts', 5],
])('work is proven poison when its checks have lost so many %s: %i', (what, most) => {
  const { trying, tried, loseHost, shard } = lostAgainAndAgain()
  for (let lost = 1; lost <= most; lost++) {
    trying(KILLER)
    if (what === 'hosts') loseHost()
    else tried(KILLER, true)
    expect(shard().poisonChecks!.map(isProven)).toEqual([lost === most])
  }
})

test.each([
  [0.5, 3],
  [1.5, 4],
  [5, 6],
  [60, 9],
])(
  '[blame-only-running-work] work that meets a crash after %d minutes of each run is quarantined at crash %i',
  (minutes, last) => {
    const { trying, fade, loseHost, shard } = lostAgainAndAgain()
    loseHost()
    for (let crash = 2; crash <= last; crash++) {
      trying(KILLER)
      if (fadeMsOf(shard().poisonChecks![0]!) < minutes * 60_000) fade(KILLER)
      loseHost()
      expect(shard().poisonChecks!.some(isQuarantined)).toBe(crash === last)
    }
  },
)

test('earlier blame fades too, but not that of proven poison', () => {
  const { trying, tried, fade, loseHost, lost } = lostAgainAndAgain()
  for (let time = 0; time < 2; time++) {
    trying(KILLER)
    tried(KILLER, true)
    trying(INNOCENT)
    loseHost()
  }
  trying(KILLER, INNOCENT)
  for (const work of [KILLER, INNOCENT]) fade(work)
  expect(lost()).toEqual({ poison: 2, 'a book': 0 })
})

test('[write-by-mesh-version] before mesh version 3, a fading ends the check, as it does for 0.7', () => {
  const { trying, fade, shard } = lostAgainAndAgain(LAWS_VERSION - 1)
  trying(KILLER)
  fade(KILLER)
  expect(shard().poisonChecks).toBeUndefined()
})
