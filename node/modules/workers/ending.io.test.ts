// The signals of a worker fire before it ends [worker-ends-in-order].

import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { CLOSE } from '../../api/close.ts'
import type { MeshNode } from '../../api/node.ts'
import { createNode } from '../../on-demand.ts'
import { Job } from './test-support/ending.ts'

const ALL = ['begun', 'later', 'lifetime', 'signal']

test.each<[string, Parameters<Job['run']>[1], (node: MeshNode) => Promise<unknown>, string[]]>([
  ['its peer closes', 'wait', (node) => node[CLOSE](), ALL],
  ['its actor is deleted', 'wait', (node) => node.deleteActor(Job, 'a', { force: true }), ALL],
  ['it calls process.exit', 'exit', async () => {}, ['begun', 'lifetime', 'signal']],
])(
  'a worker ends in the middle of a call, because %s',
  async (_, then, end, expected) => {
    const root = mkdtempSync(join(tmpdir(), 'ending-'))
    onTestFinished(() => rmSync(root, { recursive: true, force: true }))
    const node = await createNode({ dataDir: join(root, 'data'), actors: { Job } })
    onTestFinished(() => node[CLOSE]())
    const file = join(root, 'signs')
    const signs = (): string[] => (existsSync(file) ? readFileSync(file, 'utf8').split(' ').sort() : [])
    node
      .actor(Job, 'a')
      .with({ maxRetries: 0 })
      .run(file, then)
      .catch(() => {})
    await expect.poll(signs, { timeout: 30_000 }).toContain('begun')
    await end(node)
    await expect.poll(signs, { timeout: 30_000 }).toEqual(expected)
  },
  90_000,
)
