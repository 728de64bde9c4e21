// The node that an app gets has the guards of kernel/call/untracked.ts [unlisted-forbids-rerun].

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { Actor } from '../api/actor.ts'
import { CLOSE } from '../api/close.ts'
import type { MeshNode } from '../api/node.ts'
import { membersOf, USES } from '../kernel/call/untracked.ts'
import { createNode } from '../on-demand.ts'

test('an operation of node.admin counts as a write of the method that uses it', async () => {
  let runs = 0
  class Operator extends Actor {
    static readonly options = { retry: { attempts: 2, delayMs: 1 } }
    async resume(): Promise<void> {
      runs++
      await node.admin.resume()
      throw new Error('no paper')
    }
  }
  const dataDir = mkdtempSync(join(tmpdir(), 'untracked-'))
  onTestFinished(() => rmSync(dataDir, { recursive: true, force: true }))
  const node: MeshNode = await createNode({ dataDir, actors: { Operator } })
  onTestFinished(() => node[CLOSE]())
  await node.actor(Operator, 'a').send.resume()
  await expect.poll(() => node.admin.deadLetters.list(), { timeout: 20_000 }).toHaveLength(1)
  expect(runs).toBe(1)
  const unlisted = [...membersOf(node).keys()].filter((name) => !USES.has(`node.${name}`))
  expect(unlisted.toSorted()).toEqual(['admin', 'leave', 'reload'])
})
