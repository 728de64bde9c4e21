// createNode resolves before a restarted peer has its registry, so each operation has to wait for it.

import { expect, onTestFinished, test } from 'vitest'
import { temporaryDirectory } from '../../checkpoint/store/test-support/temporary-directory.ts'
import { Actor } from '../api/actor.ts'
import { CLOSE } from '../api/close.ts'
import type { MeshNode } from '../api/node.ts'
import { createNode } from '../on-demand.ts'

class Note extends Actor {
  override state = { text: '' }
  write(text: string): void {
    this.state.text = text
  }
}

const quiet = { debug() {}, info() {}, warn() {}, error() {}, fatal() {} }

async function start(dataDir: string): Promise<MeshNode> {
  const node = await createNode({ dataDir, actors: { Note }, logger: quiet })
  onTestFinished(() => node[CLOSE]())
  return node
}

test('the operations of an operator work as the first thing after a restart', async () => {
  const dataDir = await temporaryDirectory()
  const first = await start(dataDir)
  for (const name of ['restored', 'restarted'])
    for (const text of ['early', 'late']) await first.actor(Note, name).write(text)
  await first[CLOSE]()

  const node = await start(dataDir)
  const { actors, deadLetters, jobs, workflows } = node.admin
  const large = 'x'.repeat(65 * 2 ** 20) // Too large for one call.
  await Promise.all([
    actors.restore(Note, { name: 'restored', record: 2 }),
    actors.import(Note, { name: 'large', state: { text: large }, version: 0 }, { replace: true }),
    actors.restart(Note, 'restarted'),
    actors.history(Note, 'restarted'),
    actors.explain(Note, 'restarted'),
    actors.migrate(Note),
    deadLetters.list(),
    jobs.list(),
    workflows.list(),
  ])
  const [restored, imported] = await node.states(Note, ['restored', 'large'])
  expect([restored?.text, imported?.text.length]).toEqual(['early', large.length])
})
