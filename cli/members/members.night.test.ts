// `mesh members invite`, `set-role`, `rotate-secret`, `remove` and `expel`, against real nodes.

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pino } from 'pino'
import { expect, onTestFinished, test } from 'vitest'
import { CLOSE } from '../../node/api/close.ts'
import { createNode, type MeshNode } from '../../node/index.ts'
import { Counter, isWhole, start } from '../../node/net/trust/test-support/nodes.ts'
import { cli } from '../test-support/run-cli.ts'

test('a peer is invited, the secret is changed, and a peer is expelled', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'membership-'))
  const nodes: MeshNode[] = []
  onTestFinished(async () => {
    await Promise.all(nodes.map((node) => node[CLOSE]()))
    rmSync(dir, { recursive: true })
  })
  const start = async (name: string, invite?: string): Promise<void> => {
    const options = { dataDir: join(dir, name), name, control: true, logger: pino({ level: 'silent' }) }
    nodes.push(await createNode({ keep: true, ...options, ...(invite && { invite }) }))
  }
  const mesh = (on: string, ...argv: string[]) => cli(['members', ...argv, '--data-dir', join(dir, on)])
  const invite = async (on: string, ...argv: string[]): Promise<string> =>
    JSON.parse((await mesh(on, 'invite', '--json', ...argv)).out).invite
  await start('a')
  await start('b', await invite('a', '--role', 'admin'))
  const ofB = await invite('b', '--uses', '3', '--expires', '2h')
  await start('c', ofB)
  await start('d', ofB)
  const id = ofB.slice(6, 14)
  expect((await mesh('d', 'invites')).out).toMatch(
    new RegExp(`\n${id} +open +host +2 of 3 +1 h 59 min +b +c, d\n$`),
  )
  expect(JSON.parse((await mesh('d', 'invites', '--all', '--json')).out)).toHaveLength(2)
  expect(await mesh('a', 'withdraw', id)).toMatchObject({ code: 0 })
  expect((await mesh('a', 'invites')).out).toContain('no open invite')
  expect(await cli(['members', '--data-dir', join(dir, 'a'), 'invites'])).toMatchObject({ code: 0 })
  for (const argv of [
    ['withdraw', id],
    ['invite', '--expires', '30'],
    ['invite', '--role', 'king'],
    ['set-role', 'a', 'host'],
    ['expel', '--yes', 'a'],
    ['expel', '--yes', 'x'],
  ])
    expect(await mesh('a', ...argv), argv.join(' ')).toMatchObject({ code: 2, out: '' })

  expect(await mesh('c', 'invite')).toMatchObject({ code: 5, err: expect.stringContaining('"admin"') })
  await nodes[3]!.leave()
  expect((await mesh('a', 'set-role', 'd', 'call')).out).toBe('d has the role call.\n')
  expect((await mesh('a')).out).toMatch(/\nd .* left .* call /)
  expect((await mesh('a', 'rotate-secret')).out).toMatch(/has a new secret.*The admins are a, b\./s)
  const said = (await mesh('a', 'expel', '--yes', 'b')).out.replaceAll(/\s+/g, ' ')
  for (const words of [
    'b is expelled',
    'results of all actors',
    'still trust it: d.',
    'which stay members: c, d.',
  ])
    expect(said).toContain(words)
  await nodes[1]!.closed
})

test('a dead peer is removed by an admin, a running one by itself, and the last one serves', async () => {
  const a = await start({ name: 'a', control: true })
  const b = await start({ name: 'b', control: true, invite: await a.admin.members.invite() })
  const c = await start({ name: 'c', invite: await a.admin.members.invite() })
  await isWhole([a, b, c])
  await a.actor(Counter, 'n').increment()
  const remove = ({ dataDir }: typeof a, ...peer: string[]) =>
    cli(['members', 'remove', '--yes', '--data-dir', dataDir, ...peer])
  await c[CLOSE]()
  expect(await remove(b, 'c')).toMatchObject({ code: 5 })
  expect(await remove(a, 'c')).toMatchObject({ code: 0, out: expect.stringContaining('Fewer than three') })
  expect(await remove(b)).toMatchObject({ code: 0, out: expect.stringContaining('b is removed') })
  await b.closed
  expect(await a.actor(Counter, 'n').increment()).toBe(2)
  expect((await remove(a)).err).toContain('no running peer')
})
