import { expect, test } from 'vitest'
import { PARTS } from '../../build/release/parts.ts'
import { FILE_SYSTEMS } from './needs.ts'

test('a release cuts the power on each file system of the rig', () => {
  const named = PARTS.flatMap((part) => /test:power -- --on (\w+)/.exec(part)?.[1] ?? [])
  expect([...new Set(named)]).toEqual(FILE_SYSTEMS)
})
