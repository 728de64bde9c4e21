// `mesh dev` as a real process.

import { join } from 'node:path'
import { expect, test } from 'vitest'
import { APP, openPage, PATIENT, project } from '../node/server/test-support/project.ts'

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

test('an alias of a bundler is refused with advice', async () => {
  const dev = project({ 'mesh.ts': "import '@/label'" }).run([MESH, 'dev', 'mesh.ts'])
  await dev.prints(/mesh\.ts imports @\/label.*write a relative path/)
  expect(await dev.ended).not.toBe(0)
})
