// The real 0.5 and 0.4 have given these paths and seeds. test/releases/half-done.night.test.ts has their work finished.

import { describe, expect, test } from 'vitest'
import { earlierWrite } from '../../../checkpoint/old-formats/old-work.ts'
import { encode } from '../../../checkpoint/records/codec.ts'
import { afterThrow, type Seed } from '../../../checkpoint/records/seed.ts'
import { actorCaller, parseActorKey } from '../../../mesh/ids.ts'
import { afterCheckpoint } from './keys.ts'
import { type NestedCall, NestedCalls, requestOf } from './nested-calls.ts'
import type { Target } from './target.ts'

/** For a read, a write, the same write again, a keyed write, and a write below the second one. */
const GIVEN = {
  '0.5': [
    ['Jso7sm9ml8uf.0.Q2y_KHQzASGz.1~Uiw6BuefE5p5', 'HFWuHKMSMUETuuZ87f-kQX'],
    ['dIveRTNQ7p6R.0.TnIQBaRMVls0.1~6w0bYLkgd3FV', 'o3d-qoa4FzWC_fsYfn66hI'],
    ['dIveRTNQ7p6R.1.AEeWq56-64_y.1~L3niy41OgX5v', 'CT4LRLdr_lTCQZesncpGzS'],
    ['WZsXvnPnyd2f.0.o8OC1nub9Jg7.1~WZsXvnPnyd2f', 'FYRIoEMX31t37y3qdorDbB'],
    ['T7_Js0uV-EyX.0.VvqYU5E6g4Ae.0~I_hbsS_nYHBL', 'AOv_0Wd3-zKf4zd97feDoR'],
  ],
  '0.4': [
    ['BUK__scT9_aO.0..dr6LUo0Adfeq.0.ij9tt', 'ZbGlLeA2DlvnIt14FwIjZE'],
    ['kA7Lz6vmVmO7.0..BZBFPeg32vjE.0.tgbww.sbmci.date', 'S7e_o1K1CzZxD4vkU-I0XE'],
    ['kA7Lz6vmVmO7.1..BZBFPeg32vjE.1.tgbww.sbmci.date', 'L1jQVPUI7A0Cd4U1ee4SG_'],
    ['LMBNG6Wg4AH7.0..rDh4P2o7L-O1.0..key', 'FYRIoEMX31t37y3qdorDbB'],
    ['sP7A9Tjea0RJ.1-0.5Lp5u-JrS7eR.rDh4P2o7L-O1.0.sbmci.sbmci', 'xmCRHRujeEID3EvLV3XEtO'],
  ],
} as const

const target = {
  key: parseActorKey('T/b'),
  type: 'T',
  info: { readOnly: new Set(['get']) },
} as unknown as Target
const WRITE = { method: 'add', args: encode([{ n: 1, at: new Date(5) }]) }
const KEY = { name: 'k', isSession: false, n: 0, floor: 0, digest: 'd' }

function seedsOf(seed: Seed, list: readonly Omit<NestedCall, 'target'>[]): readonly Seed[] {
  const calls = new NestedCalls({ seed: () => seed })
  return list.map((call) => calls.begin({ target, ...call }, requestOf({ target, ...call })))
}

describe.each(['0.5', '0.4'] as const)('work of %s', (release) => {
  const old = { release, caller: actorCaller(parseActorKey('T/a'), 1), n: 5, path: '#1' }
  const seed: Seed = { id: 's', at: 5, throws: 1, old }
  const pathsOf = (...amounts: number[]): readonly string[] =>
    seedsOf(
      seed,
      amounts.map((amount) => ({ method: 'add', args: encode([amount]) })),
    ).map((each) => each.old!.path)

  test('[old-work-keeps-its-ids]: its nested calls get the paths and seeds of that release', () => {
    const keyed = { method: 'pay', args: encode([1]), key: KEY }
    const seeds = seedsOf(seed, [{ method: 'get', args: encode([]) }, WRITE, WRITE, keyed])
    const below = seedsOf(seeds[2]!, [{ method: 'add', args: encode([1]) }])
    expect([...seeds, ...below].map(({ id, old }) => [old?.path, id])).toEqual(GIVEN[release])
  })

  test('makes new calls after a throw or a checkpoint', () => {
    for (const next of [afterThrow(seed), afterCheckpoint(seed)])
      expect(seedsOf(next, [WRITE])[0]?.old).toBeUndefined()
  })

  test('[old-read-ends-new-writes]: only a write that follows a read is in doubt, unless its work has never begun', () => {
    const followsRead = (root: Seed['old'], hasRead: boolean) => {
      const calls = new NestedCalls({ seed: () => ({ ...seed, old: root }) })
      if (hasRead) calls.asked({ title: 'T/b.get' })
      return calls.begin({ target, ...WRITE }, requestOf({ target, ...WRITE })).old?.followsRead
    }
    expect(followsRead(old, true)).toBe(true)
    expect(followsRead({ ...old, followsRead: true }, false)).toBeUndefined()
    expect(followsRead({ ...old, isUnbegun: true }, true)).toBeUndefined()
  })

  test('[old-write-is-not-replaced]: a write may come in another order, but no other write in its place', () => {
    const [one, two] = pathsOf(1, 2) as [string, string]
    const compare = (...amounts: number[]) =>
      pathsOf(...amounts).map((path) => earlierWrite({ ...old, path }, [one, `${two}!`]))
    expect(compare(2, 1, 3)).toEqual([{ path: two }, { path: one }, 'new'])
    expect(compare(3, 4)).toEqual(['replaced', 'replaced'])
  })
})
