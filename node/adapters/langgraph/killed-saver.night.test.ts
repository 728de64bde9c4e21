// The checkpointer on real peers, with sockets, disks and kill -9.

import { fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { CLOSE } from '../../api/close.ts'
import { createNode } from '../../index.ts'
import { langGraphActors, MeshSaver } from './index.ts'
import { all, counting, entry, on, putText } from './test-support/graphs.ts'

test('a graph whose peer is killed during a put goes on at another one', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'langgraph-'))
  onTestFinished(() => rmSync(dir, { recursive: true, force: true }))
  const first = await createNode({ dataDir: join(dir, 'first'), actors: langGraphActors })
  onTestFinished(() => first[CLOSE]())
  const program = new URL('./test-support/doomed-peer.ts', import.meta.url)
  const doomed = fork(program, [join(dir, 'doomed'), await first.admin.members.invite()], { execArgv: [] })
  onTestFinished(() => void doomed.kill('SIGKILL'))
  const ended = once(doomed, 'exit')
  const invite = await first.admin.members.invite()
  const second = await createNode({
    dataDir: join(dir, 'second'),
    actors: langGraphActors,
    invite,
    keep: true,
  })
  onTestFinished(() => second[CLOSE]())

  const saver = new MeshSaver(second)
  const patient = { timeout: 90_000 }
  await expect.poll(() => second.admin.status(), patient).toMatchObject({ members: 3, registrySafe: true })
  await putText(saver, 'other', 'text')
  const hasCopies = () =>
    second.admin.actors.groups().every(({ count, replicas }) => count === 0 || replicas.length === 3)
  await expect.poll(hasCopies, patient).toBe(true)
  doomed.send('begin')
  expect(await ended).toEqual([null, 'SIGKILL'])

  const steps: number[] = []
  const graph = counting(6, (step) => steps.push(step)).compile({ checkpointer: saver })
  const { log } = await graph.invoke(null, on('job'))
  expect(log).toEqual([0, 1, 2, 3, 4, 5].map(entry))
  // The step whose result was being written may run again.
  expect(steps.filter((step) => step !== 2)).toEqual([3, 4, 5])
  for (const { values } of await all(graph.getStateHistory(on('job'))))
    expect(values.log).toEqual(log.slice(0, values.log.length))

  for (const thread of ['job', 'other']) await saver.deleteThread(thread)
  for (const type of Object.keys(langGraphActors))
    await expect.poll(async () => (await first.admin.actors.list({ type })).actors, patient).toEqual([])
}, 360_000)
