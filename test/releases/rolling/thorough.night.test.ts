// The last release and the present code in one mesh of real processes, under load: up, back, up again, and finalized.
// The machine b has two processes, the mesh has an archive, and a page of the last release stays open throughout.

import { readdirSync, readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { cli } from '../../../cli/test-support/run-cli.ts'
import { NEWEST_VERSION, OLDEST_VERSION } from '../../../mesh/versions.ts'
import { ownRelease } from '../../../node/entries.ts'
import type { createClient } from '../../../node/web/client/index.ts'
import { installed, LAST_RELEASE, PRESENT } from '../installed.ts'
import type { gateway } from './app.ts'
import { Mesh, until } from './mesh.ts'

const LAST = await installed(LAST_RELEASE)
const NEWER = /written by a newer release of actor-mesh.*Use that release/s

/** Adds to a list through any gateway, and watches the list's length. */
function openPage(mesh: Mesh) {
  const { createClient: create } = createRequire(import.meta.url)(join(LAST, 'node/web/client/index.ts'))
  const client = (create as typeof createClient)<typeof gateway>({ url: mesh.gateways })
  const list = client.actor('List', 'page')
  const page = { added: 0, shown: 0, isOpen: true, errors: [] as unknown[] }
  list.watch.length().subscribe(({ value = 0 }) => {
    page.shown = value
  })
  const adding = (async () => {
    for (; page.isOpen; await sleep(250))
      await list.add(`${page.added++}`).catch((error) => page.errors.push(error))
  })()
  onTestFinished(() => {
    page.isOpen = false
    client.close()
  })
  return async function close(): Promise<void> {
    page.isOpen = false
    await adding
    expect(page.errors).toEqual([])
    expect(page.added).toBeGreaterThan(20)
    await expect.poll(() => page.shown).toBe(page.added)
  }
}

const contentOf = (folder: string) =>
  readdirSync(folder, { recursive: true, withFileTypes: true }).map((entry) => {
    const path = join(entry.parentPath, entry.name)
    return [path, entry.isFile() && readFileSync(path, 'base64')]
  })

test('all parts of a mesh of the last release go up, back, up, and are finalized, without a failed call', async ({
  annotate,
}) => {
  const mesh = new Mesh(['0'], (directory) => ({ archive: join(directory, 'archive'), control: true }))
  const path = (name: string) => join(mesh.directory, name)
  const at = (name: string) => mesh.peers.get(name)!
  const command = async (...words: string[]) => {
    const { code, out, err } = await cli([...words, '--data-dir', path('a')])
    return { code, text: (out + err).replace(/\s+/g, ' ') }
  }
  const upgrade = async () => (await at('a').ask('see')).status.upgrade
  const exercise = (name: string) =>
    Promise.all([...mesh.peers.values()].map((peer) => peer.ask('exercise', name)))
  const checkUnderLoad = async (name: string) => {
    await mesh.endCalls()
    await mesh.expectEachCallOnce(at(name))
    await mesh.startCalls()
  }

  await mesh.begin(['a', 'b', 'b2', 'c'], LAST)
  await mesh.startCalls()
  const closePage = openPage(mesh)
  expect((await command('status')).code).toBe(0)

  // Up. The new b2 attaches to the old b, and then takes its directory over.
  await mesh.replace('a', 'leaves')
  await mesh.replace('b2', 'leaves')
  await exercise('mixed')
  await expect(at('b2').ask('finalize')).rejects.toThrow('nothing was changed')
  await until(async () =>
    expect((await upgrade())?.text).toMatch(/^(?!.*not confirmed).*on an older release/),
  )
  await mesh.replace('b', 'leaves')
  expect((await command('status')).text).toContain(
    `actor-mesh ${ownRelease()} on a, b; ${LAST_RELEASE}.0 on c`,
  )
  expect(await command('upgrade', 'finalize', '--yes')).toMatchObject({
    code: expect.toSatisfy((code) => code !== 0),
    text: expect.stringMatching(/nothing was changed.* c \(on an older release/),
  })
  await mesh.replace('c', 'is killed')
  await until(async () =>
    expect(await upgrade()).toMatchObject({ meshVersion: OLDEST_VERSION, phase: 'ready' }),
  )
  await exercise('new')
  await at('a').ask('backup', path('before'))

  // Back. The old b attaches to the new b2. The last release then reads all that the present code has written.
  await mesh.replace('b', 'leaves', LAST)
  await expect(at('a').ask('finalize')).rejects.toThrow('nothing was changed')
  await mesh.replace('c', 'leaves', LAST)
  await mesh.replace('a', 'is killed', LAST)
  await mesh.replace('b2', 'leaves', LAST)
  await checkUnderLoad('c')
  const last = mesh.spawn(LAST)
  for (const source of ['before', 'archive'])
    await last.ask('restore', path(source), path(`${source}-by-last`))

  // Up again, and a peer dies while the mesh is finalized.
  for (const name of ['c', 'b', 'b2', 'a']) await mesh.replace(name, 'leaves')
  await until(async () => expect((await command('status')).text).toContain('run "mesh upgrade finalize"'))
  expect((await command('upgrade', 'finalize')).text).toContain('add --yes')
  const next = mesh.spawn(PRESENT)
  await mesh.endCalls([at('c')])
  at('c').freeze()
  const finalizing = at('b2')
    .ask('finalize')
    .catch((error: Error) => error)
  await until(async () => expect((await upgrade())?.phase).not.toBe('ready'))
  await annotate(`when c died: ${(await upgrade())?.text}`)
  await at('c').kill()
  await mesh.return('c', next)
  await finalizing
  expect(await command('upgrade', 'finalize', '--yes')).toMatchObject({ code: 0 })
  expect(await upgrade()).toMatchObject({ meshVersion: NEWEST_VERSION, phase: 'current' })
  await exercise('finalized')

  // The last release is locked out: from its directory, from a running holder, and as a new member.
  await mesh.end('c', 'is killed')
  const before = contentOf(path('c'))
  await expect(last.ask('start', mesh.optionsOf('c'))).rejects.toThrow(NEWER)
  expect(contentOf(path('c'))).toEqual(before)
  await mesh.return('c', mesh.spawn(PRESENT))
  await expect(last.ask('start', mesh.optionsOf('b3'))).rejects.toThrow(NEWER)
  await expect(last.ask('start', mesh.optionsOf('d'))).rejects.toMatchObject({ code: 'INCOMPATIBLE_VERSION' })

  await closePage()
  await mesh.endCalls()
  await mesh.expectEachCallOnce(at('c'))
  await annotate(
    `${mesh.calls.length} calls, the longest ${Math.max(...mesh.calls.map(({ tookMs }) => tookMs))} ms`,
  )

  // The archive has all of it, through both releases. Only the present code reads it now.
  const ended = Date.now()
  await at('a').ask('backup', path('after'))
  await until(async () => expect((await at('a').ask('see')).status.archive?.newest).toBeGreaterThan(ended))
  await expect(last.ask('restore', path('after'), path('refused'))).rejects.toThrow(NEWER)
  await expect(last.ask('restore', path('archive'), path('refused'))).rejects.toThrow(NEWER)
  for (const [source, meshVersion] of [
    ['before', OLDEST_VERSION],
    ['archive', NEWEST_VERSION],
  ] as const) {
    const restored = mesh.spawn(PRESENT)
    await restored.ask('restore', path(source), path(`${source}-restored`))
    await restored.ask('start', { dataDir: path(`${source}-restored`) })
    await until(async () => expect((await restored.ask('see')).status.upgrade).toMatchObject({ meshVersion }))
    if (source === 'archive') await mesh.expectEachCallOnce(restored)
  }
}, 600_000)
