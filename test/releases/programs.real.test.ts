// The types of all released programs, and a run of the most common ones. programs.night.test.ts runs the others.

import { describe, expect, test } from 'vitest'
import { failureOfProgram } from '../snippet-folder.ts'
import { isQuick, releasedPrograms } from './programs.ts'

describe.each(releasedPrograms())('the programs of $release', ({ release, folder, programs }) => {
  test('have the right types', async () => {
    expect(programs.length).toBeGreaterThan(30)
    expect(await folder.typeErrors()).toBe('')
  })

  test.each(programs.filter((program) => isQuick(release, program)))('$path: $name', async (program) => {
    expect(await failureOfProgram(program)).toBe('')
  })
})
