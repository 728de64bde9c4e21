// The released programs that programs.real.test.ts leaves out, and the examples that end by themselves.

import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { failureOfNode, failureOfProgram } from '../snippet-folder.ts'
import { isQuick, releasedPrograms } from './programs.ts'

describe.each(releasedPrograms())('the programs of $release', ({ release, programs, examples }) => {
  test.each(programs.filter((program) => !isQuick(release, program)))('$path: $name', async (program) => {
    expect(await failureOfProgram(program)).toBe('')
  })

  test.each(['immortal-actor.ts', 'worker-controller.ts'])('examples/%s', async (name) => {
    expect(await failureOfNode([join(examples, name)])).toBe('')
  })
})
