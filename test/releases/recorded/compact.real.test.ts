// What each release has stored opens under the present code. This file has the encrypted half of the matrix, which also
// passes through all code for plain data. thorough.night.test.ts has the rest.

import { describe } from 'vitest'
import { RECORDED_RELEASES } from './dialect.ts'
import { RecordedSuite } from './suite.ts'

describe.each(RECORDED_RELEASES)('%s, with a key', (release) => {
  const suite = new RecordedSuite(release, true)
  suite.testsOfTheStop()
  suite.testOfRestoring('backup')
  suite.testsOfTheDirectories()
  suite.testsOfTheEnd()
})
