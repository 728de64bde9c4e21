import { expect, test } from 'vitest'
import { type Comparison, gapOf, gapTable } from './gaps.ts'

function row(
  name: string,
  smallUs: number,
  largeUs: number,
  justifiedGrowth = 1,
  floorUs?: number,
): Comparison {
  const floor = floorUs === undefined ? undefined : { name: 'a floor', cpuUs: floorUs }
  const timing = (cpuUs: number) => ({ name, cpuUs, elapsedUs: cpuUs, justifiedGrowth, floor })
  return { scene: 'a scene', small: timing(smallUs), large: timing(largeUs), beside: undefined }
}

test('the worst row grows most beyond what its job justifies, or is furthest from its floor', () => {
  const rows = [row('reads all', 10, 100, 10), row('grows', 10, 40, 1, 20), row('slow', 60, 60, 1, 10)]
  expect(rows.map(gapOf)).toEqual([1, 4, 6])
  expect(gapTable(rows).match(/slow|grows|reads all/g)).toEqual(['slow', 'grows', 'reads all'])
})
