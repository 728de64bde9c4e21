import { chownSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { checkNode } from './doctor.ts'
import { cli, fakeNode, tempDir } from './test-support/run-cli.ts'

test('it names damaged files: a warning if the next start repairs them, else a problem', async () => {
  const dir = tempDir()
  const doctor = () => cli(['doctor', '--data-dir', dir])
  writeFileSync(join(dir, 'listen.info'), '{"127.0')
  expect(await doctor()).toMatchObject({
    code: 0,
    out: expect.stringMatching(/warning +files: .+listen.info is damaged/),
  })
  writeFileSync(join(dir, 'identity.key'), 'garbage')
  expect(await doctor()).toMatchObject({
    code: 1,
    out: expect.stringMatching(/PROBLEM +files: .+identity.key is damaged/),
  })
})

test('on this machine, every check runs and prints its result', async () => {
  const dir = tempDir()
  const { code, out } = await cli(['doctor', '--json', '--data-dir', join(dir, 'not', 'there', 'yet')])
  const { ok, checks } = JSON.parse(out) as { ok: boolean; checks: { name: string; state: string }[] }
  expect(checks.map((check) => check.name)).toEqual([
    'node',
    'system',
    'storage',
    'data directory',
    'disk',
    'links',
  ])
  expect({ code, ok }).toEqual({ code: 0, ok: true })
  expect(readdirSync(dir)).toEqual([]) // it leaves nothing behind
})

test('for a running peer, it says which peers do not reach each other, why, and what to do', async () => {
  const node = await fakeNode()
  expect((await cli(['doctor'], { node })).out).toContain('ok        links: all 2 peers reach each other\n')
  node.currentStatus = { ...node.currentStatus, members: 1 }
  expect((await cli(['doctor'], { node })).out).toContain('ok        links: shop-1 is alone in its mesh\n')
  const from = { peerId: node.currentStatus.peerId, name: 'shop-1' }
  const missingLinks = Array.from({ length: 12 }, (_, i) => ({
    from,
    to: { peerId: `${i}`, name: `box-${i}` },
    lost: i === 0,
    cause: 'connection refused',
    help: `Open port ${i}.`,
  }))
  node.currentStatus = { ...node.currentStatus, members: 13, missingLinks }
  const { code, out } = await cli(['doctor'], { node })
  expect(code).toBe(0)
  expect(out).toContain(
    'warning   links: shop-1 has no working link to box-1 (connection refused). Open port 1.\n',
  )
  expect(out).toMatch(/links: and 2 more: "mesh status --json" has them\n$/)
  expect((await cli(['status'], { node })).out).toContain(
    'links      11 missing: "mesh doctor" says which, and why\n',
  )
})

test.each([
  ['file', 'file is a file. Choose a folder'],
  ['link', 'link is a link to unmounted, which cannot be reached. Mount or create that'],
])('a data directory behind a %s is a problem and exit 1', async (name, advice) => {
  const dir = tempDir()
  writeFileSync(join(dir, 'file'), '')
  symlinkSync('unmounted', join(dir, 'link'))
  const { code, out } = await cli(['doctor', '--data-dir', join(dir, name, 'data')])
  expect(code).toBe(1)
  expect(out).toContain(`PROBLEM   data directory: ${join(dir, advice)}`)
})

test.each([
  ['20.20.2', 'problem'],
  ['24.21.0', 'problem'],
  ['26.0.0', 'ok'],
  ['100.0.0', 'ok'],
])('node %s: %s', (version, state) => expect(checkNode(version).state).toBe(state))

test.runIf(process.geteuid?.() === 0)(
  'root is not told to take the directory of a service over',
  async () => {
    const dir = tempDir()
    chownSync(dir, 65_534, 65_534)
    const { code, out } = await cli(['doctor', '--data-dir', dir])
    expect({ code, out }).toEqual({ code: 0, out: expect.stringContaining("sudo -u '#65534'") })
    expect(out).not.toContain('chown')
  },
)
