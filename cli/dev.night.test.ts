// `mesh dev` as a real process.

import { join } from 'node:path'
import { expect, test } from 'vitest'
import { APP, openPage, PATIENT, project } from '../node/adapters/test-support/project.ts'
import { statusesAt } from '../node/test-support/statuses.ts'

const MESH = join(import.meta.dirname, '../bin/mesh.mjs')

test('each save runs with the old state under an open page, and a bad one changes nothing', async () => {
  const { run, save } = project(APP)
  const dev = run([MESH, 'dev', 'mesh.ts', '--http', '0'])
  const origin = await dev.origin()
  const page = openPage(origin)
  expect(await page.add()).toBe(1)

  save('label.ts', "export const label = 'second'")
  await expect.poll(page.shown, PATIENT).toBe('second 1')

  save('label.ts', '\nexport const label = = 1')
  await dev.prints(/last good code serves on: SyntaxError.*label\.ts:2/)
  expect(await page.add()).toBe(2)

  save('label.ts', "export { label } from './later'")
  await dev.prints(/Cannot find module/)
  save('later.ts', "export const label = 'third'")
  await expect.poll(page.shown, PATIENT).toBe('third 2')

  const withMembers = (text: string) => APP['mesh.ts'].replace('actors: { Counter },', text)
  save('mesh.ts', withMembers("actors: { Counter }, services() { throw new Error('no mail') },"))
  await dev.prints(/last good code serves on: .*no mail/)
  expect(await page.add()).toBe(3)

  save(
    'mesh.ts',
    withMembers('actors: { Counter, Door },')
      .replace('export const app', "class Door extends Actor { open() { return 'open' } }\n$&")
      .replace('Counter: expose', 'Door: expose(Door, { allow: () => true, methods: { open: [] } }), $&'),
  )
  await dev.prints(/loaded mesh\.ts/)
  expect(await (await fetch(`${origin}/mesh/Door/a/open`, { method: 'POST' })).json()).toBe('open')
  await expect.poll(page.shown, PATIENT).toBe('third 3')

  dev.child.kill('SIGINT')
  expect(await dev.ended).toBe(0)
})

test('its one peer is no risk to note, and a save is no lost peer', async () => {
  const { run, save } = project(APP)
  const dev = run([MESH, 'dev', 'mesh.ts', '--http', '0'])
  const page = openPage(await dev.origin())
  expect(await page.add()).toBe(1)
  save('label.ts', "export const label = 'second'")
  await expect.poll(page.shown, PATIENT).toBe('second 1')
  const output = async (...args: string[]) => {
    const command = run([MESH, ...args])
    await command.ended
    return command.prints(/.+/s)
  }
  expect(JSON.parse(await output('reports', '--json'))).toEqual([])
  expect(await output('status')).not.toMatch(/note:|warning/)
  expect(await output('explain', 'Counter/a')).not.toMatch(/has (complete )?replicas|What to do/)
}, 120_000)

test('an edit that hangs blocks neither the next save nor Ctrl-C', async () => {
  const { run, save } = project(APP)
  const dev = run([MESH, 'dev', 'mesh.ts', '--http', '0'])
  const page = openPage(await dev.origin())
  expect(await page.add()).toBe(1)
  const hang = "await new Promise(() => console.log('hangs'))"
  const inServices = APP['mesh.ts'].replace('actors: { Counter },', `$& async services() { ${hang} },`)
  for (const text of [`${APP['mesh.ts']}\n${hang}`, inServices]) {
    save('mesh.ts', text)
    await dev.prints(/hangs/)
    save('mesh.ts', APP['mesh.ts'])
    await dev.prints(/loaded mesh\.ts/)
  }
  expect(await page.add()).toBe(2)
  save('mesh.ts', inServices)
  await dev.prints(/hangs/)
  dev.child.kill('SIGINT')
  expect(await dev.ended).toBe(0)
})

test('edits of indexes, options, jobs and the name of a class lose no state', async () => {
  const { run, save } = project(APP)
  const dev = run([MESH, 'dev', 'mesh.ts', '--http', '0'])
  const page = openPage(await dev.origin())
  const edit = async (from: string, to: string, outcome = /loaded mesh\.ts/) => {
    save('mesh.ts', APP['mesh.ts'].replace('Actor,', 'Actor, unique,').replaceAll(from, to))
    await dev.prints(outcome)
  }
  expect(await page.add()).toBe(1)
  await edit('static options', 'static indexes = { n: unique((s) => s.count) }\n$&')
  expect(await page.add()).toBe(2)
  await edit('methods:', 'resources: { gpu: 1 }, $&', /last good code serves on: .*needs another actorName/)
  expect(await page.add()).toBe(3)
  await edit('actors: { Counter }', 'actors: { Tally: Counter }', /no peer has the class .* Counter \(1\)/)
  expect(await page.add()).toBe(1)
  const job = "{ cron: '* * * * * *', timeZone: 'UTC', actor: 'Counter', name: 'a', method: 'add' }"
  await edit('actors: { Counter },', `$& jobs: { tick: ${job} },`)
  await expect.poll(() => Number(page.shown()?.split(' ')[1]), PATIENT).toBeGreaterThan(3)
})

test('it has the settings of the .env files, and answers only its own host names', async () => {
  const { run } = project({
    ...APP,
    '.env': 'A=general\nB=general\nC=general\nMESH_ALLOWED_HOSTS=tunnel.example',
    '.env.development': 'B=$A-dev',
    '.env.production': 'A=production',
    'label.ts': "const { A, B, C } = process.env; export const label = [A, B, C].join(' ')",
  })
  const origin = await run([MESH, 'dev', 'mesh.ts', '--http', '0'], { C: 'given', NODE_ENV: '' }).origin()
  await expect.poll(openPage(origin).shown, PATIENT).toBe('general general-dev given 0')
  expect(await statusesAt(origin, 'evil.example')).toEqual([403, 403])
  expect(await statusesAt(origin, 'tunnel.example')).toEqual([200, 101])
})
