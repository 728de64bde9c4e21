import { expect, test } from 'vitest'
import { join } from './joining.ts'

test.each([
  ['found', 'has not finished bootstrapping'],
  ['join', 'no member of the mesh was found'],
] as const)('a start that is too slow to %s a mesh says what it waits for', async (kind, advice) => {
  const alone = {
    driver: { admitted: false },
    network: { connected: () => [], unreached: () => undefined },
    timeoutMs: 0,
    signal: new AbortController().signal,
  }
  await expect(join({ kind, addresses: [] } as never, alone as never)).rejects.toThrow(advice)
})
