// A method in a worker follows its trail like any other, although the peer keeps that trail.

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { CLOSE } from '../../api/close.ts'
import { createNode } from '../../on-demand.ts'
import { Board, Branches } from './test-support/branches.ts'

test('[one-answer-at-a-time], [send-comes-before-answers]: the branches of a rerun end in their first order', async () => {
  const root = mkdtempSync(join(tmpdir(), 'reruns-'))
  onTestFinished(() => rmSync(root, { recursive: true, force: true }))
  const node = await createNode({ dataDir: join(root, 'data'), actors: { Board, Branches } })
  onTestFinished(() => node[CLOSE]())
  for (const detour of ['microtasks', 'send'] as const) {
    const [order, notes] = await node.actor(Branches, detour).run(join(root, detour), detour)
    expect([await node.actor(Board, `${detour} main`).notes(), notes]).toEqual([[order], 1])
  }
}, 90_000)
