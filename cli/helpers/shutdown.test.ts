// The exit of `mesh node`, for each way in which its node can end.

import { expect, test } from 'vitest'
import type { NodeEvents } from '../../node/api/node.ts'
import type { Io } from './io.ts'
import { untilStopped } from './shutdown.ts'

type Warned = (warning: NodeEvents['warning']) => void

test.each([
  ['its disk failed, or is a copy', 'STOPPED', 1],
  ['`mesh leave`', 'OLDER_DISK', 0],
  ['`mesh leave` that does not finish', 'NOT_HANDED_OVER', 11],
])('a node that ends by itself: %s', async (_, code, expected) => {
  const closed = Promise.withResolvers<void>()
  let warned: Warned = () => {}
  const node = {
    closed: closed.promise,
    on: (_event: string, listener: Warned) => {
      warned = listener
      return () => {}
    },
  } as unknown as Parameters<typeof untilStopped>[0]
  const log = { info: () => {} } as unknown as Parameters<typeof untilStopped>[2]
  const ended = untilStopped(node, { onSignal: () => () => {} } as unknown as Io, log)
  warned({ code, text: '' })
  closed.resolve()
  expect(await ended).toBe(expected)
})
