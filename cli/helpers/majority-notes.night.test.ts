// Commands that follow a mesh while it loses its majority, and gets it back.

import { expect, onTestFinished, test, vi } from 'vitest'
import { CLOSE } from '../../node/api/close.ts'
import { Counter, isWhole, start } from '../../node/net/trust/test-support/nodes.ts'
import { serveNode } from '../../node/ops/control/serve.ts'
import { startCli, tempDir } from '../test-support/run-cli.ts'

const SOON = { timeout: 30_000 }
const LOST = 'mesh: the mesh has lost its majority'
const BACK = 'mesh: the mesh has its majority again'
const notesIn = (err: string): readonly string[] => err.match(/^mesh: [^,]*/gm) ?? []

test('--follow and --watch say once that the majority is lost, and once that it is back', async () => {
  const a = await start({ name: 'a', control: true })
  const b = await start({ name: 'b', invite: await a.admin.members.invite() })
  const c = await start({ name: 'c', invite: await a.admin.members.invite() })
  await isWhole([a, b, c])
  await a.actor(Counter, 'n').increment()
  const follow = (line: string) => {
    const run = startCli([...line.split(' '), '--data-dir', a.dataDir])
    onTestFinished(() => void run.signal())
    return run
  }
  const feed = follow('export Counter --follow')
  const watch = follow('call --watch Counter/n get')
  const jsonFeed = follow('export Counter --follow --json')
  const jsonWatch = follow('call --watch Counter/n get --json')
  const all = [feed, watch, jsonFeed, jsonWatch]
  for (const { out } of all) await expect.poll(out, SOON).not.toBe('')
  expect(all.map(({ err }) => err())).toEqual(['', '', '', ''])

  await Promise.all([b[CLOSE](), c[CLOSE]()])
  for (const { err } of [feed, watch]) await expect.poll(() => notesIn(err()), SOON).toEqual([LOST])
  const late = follow('call --watch Counter/n get')
  await expect.poll(() => notesIn(late.err()), SOON).toEqual([LOST])

  await Promise.all([start({ name: 'b', dataDir: b.dataDir }), start({ name: 'c', dataDir: c.dataDir })])
  for (const { err } of [feed, watch, late])
    await expect.poll(() => notesIn(err()), SOON).toEqual([LOST, BACK])
  await a.actor(Counter, 'n').increment()
  await expect.poll(watch.out, SOON).toBe('1\n2\n')
  await expect.poll(jsonWatch.out, SOON).toBe('{"result":1}\n{"result":2}\n')
  for (const { out } of [feed, jsonFeed])
    await expect.poll(out, SOON).toMatch(/^(\{"name":"n",.*\n)+\{"name":"n",.*"count":2.*\n$/)
  expect([jsonFeed.err(), jsonWatch.err()]).toEqual(['', ''])
  for (const { signal, exit } of [...all, late]) expect([signal(), await exit]).toEqual([true, 0])
}, 120_000)

test('a status that fails neither ends a watch, nor counts as the return of the majority', async () => {
  const dataDir = tempDir()
  const status = vi
    .fn((): unknown => ({ warningDetails: [{ code: 'NO_MAJORITY' }] }))
    .mockReturnValueOnce({ warningDetails: [{ code: 'NO_MAJORITY' }] })
    .mockRejectedValueOnce(new Error('no status'))
  const watched = Promise.withResolvers<never>()
  const server = await serveNode(dataDir, {
    'GET /v1/status': status,
    'POST /v1/call/watch': () => watched.promise,
  })
  onTestFinished(() => server.close().then(() => watched.reject(new Error('the test is over'))))
  const watch = startCli(['call', '--watch', 'A/a', 'm', '--data-dir', dataDir])
  await expect.poll(() => status.mock.calls.length, SOON).toBeGreaterThan(3)
  watch.signal()
  expect([await watch.exit, notesIn(watch.err())]).toEqual([0, [LOST]])
})
