// `mesh dash` against a fake node. node/ops/dash/ has the tests of the page.

import { expect, test } from 'vitest'
import { cli, fakeNode, startCli } from './test-support/run-cli.ts'

test('a port that is in use gives advice, and exit 6', async () => {
  const node = await fakeNode()
  const first = startCli(['dash', '--json', '--data-dir', node.dataDir])
  await expect.poll(first.out).not.toBe('')
  const second = await cli(['dash', '--port', new URL(JSON.parse(first.out()).url).port], { node })
  first.signal()
  expect(second).toMatchObject({ code: 6, err: expect.stringContaining('choose another port') })
  expect(await first.exit).toBe(0)
})
