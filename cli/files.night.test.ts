// The files and the output of commands, with real processes. /proc/self/cwd is another folder for each process, as /tmp is for a
// service with PrivateTmp.

import { spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { expect, onTestFinished, test, vi } from 'vitest'
import { CLOSE } from '../node/api/close.ts'
import { Actor, createNode, index, verifyArchive } from '../node/index.ts'
import { ControlClient } from '../node/ops/control/client.ts'
import { serveNode } from '../node/ops/control/serve.ts'
import { HolderLock } from '../node/peer/directory/holder-lock.ts'
import { startCli, tempDir } from './test-support/run-cli.ts'

const BIN = join(import.meta.dirname, '../bin/mesh.mjs')
const INDEX = JSON.stringify(new URL('../node/index.ts', import.meta.url).href)
const OWN = '/proc/self/cwd'

class Note extends Actor {
  static indexes = { size: index((state: { text: string }) => ({ key: state.text.length })) }
  override state = { text: '' }
  set(text: string): void {
    this.state.text = text
  }
  get(): string {
    return this.state.text
  }
}

/** Runs a line of bash, in which `mesh` is the command. A pipeline fails if any part of it does. */
async function shell(line: string, cwd: string, dataDir = join(cwd, 'data')) {
  const script = `set -o pipefail; mesh() { "$NODE" "$BIN" "$@"; }; ${line}`
  const env = { ...process.env, NODE: process.execPath, BIN, MESH_DATA_DIR: dataDir, TMPDIR: OWN }
  const child = spawn('bash', ['-c', script], { cwd, env, stdio: ['ignore', 'pipe', 'pipe'] })
  const [out, err, [code]] = await Promise.all([text(child.stdout), text(child.stderr), once(child, 'exit')])
  return { code, out, err }
}

/** A node in this process, with a state of several pieces. */
async function stage() {
  const cwd = tempDir()
  const dataDir = tempDir()
  const node = await createNode({ dataDir, actors: { Note }, control: true })
  onTestFinished(() => node[CLOSE]())
  const note = node.actor(Note, 'a')
  const first = randomBytes(1_500_000).toString('hex')
  await note.set(first)
  const isRestored = async (): Promise<boolean> => (await note.get()) === first
  return { cwd, dataDir, node, note, isRestored, sh: (line: string) => shell(line, cwd, dataDir) }
}

test('a backup is written where the command is, and restores actors from there', async () => {
  const { cwd, dataDir, note, isRestored, sh } = await stage()
  const name = 'shop-2030-01-08T14:14:40+00:00.mesh'
  expect(await sh(`mesh backup ${OWN}/${name} && mesh archive verify ${name}`)).toMatchObject({ code: 0 })
  expect(readdirSync(cwd)).toEqual([name])
  await note.set('later')
  expect(await sh(`mesh actors restore Note --source ${OWN}/${name} --yes`)).toMatchObject({ code: 0 })
  expect(await isRestored()).toBe(true)
  await vi.waitUntil(() => readdirSync(join(dataDir, 'incoming')).length === 0)

  mkdirSync(join(cwd, 'archive'))
  expect(await sh(`mesh actors restore Note --source ${OWN}/archive --yes`)).toMatchObject({
    code: 2,
    err: expect.stringContaining('the node cannot read'),
  })
})

test('- is a pipe, and leaves no file', async () => {
  const { cwd, note, isRestored, sh } = await stage()
  const piped = await sh('mesh backup - | tee copy | mesh restore - --data-dir new')
  expect(piped).toMatchObject({ code: 0, out: expect.stringContaining('new mesh with 1 actor') })
  await note.set('later')
  expect(await sh('mesh actors restore Note --source - --yes < copy')).toMatchObject({ code: 0 })
  expect(await isRestored()).toBe(true)
  expect(await sh('mesh archive verify <(head -c 1000 copy)')).toMatchObject({
    code: 2,
    err: expect.stringMatching(/^mesh: \/dev\/fd\/\d+ can't be verified: .*its end is missing/),
  })
  expect(readdirSync(cwd).sort()).toEqual(['copy', 'new'])
})

test('a check needs no folder in common with the node', async () => {
  const { cwd, sh } = await stage()
  writeFileSync(
    join(cwd, 'next.mjs'),
    `import { Actor, index } from ${INDEX}
    export class Note extends Actor { static indexes = { size: index((state) => ({ key: state.text.length })) }; state = { text: '' } }`,
  )
  expect(await sh('mesh check next.mjs')).toMatchObject({ code: 0, err: '' })
})

test('an attached process writes and reads its own files', async () => {
  const { cwd, dataDir, isRestored, sh } = await stage()
  writeFileSync(
    join(cwd, 'script.mjs'),
    `import { createNode } from ${INDEX}
    const node = await createNode({ dataDir: ${JSON.stringify(dataDir)} })
    await node.admin.backup('${OWN}/backup')
    await node.actor('Note', 'a').set('later')
    await node.admin.actors.restore('Note', { source: '${OWN}/backup' })
    await node.leave()`,
  )
  expect(await sh('"$NODE" script.mjs')).toMatchObject({ code: 0, err: '' })
  expect(await verifyArchive(join(cwd, 'backup'))).toMatchObject({ problems: [] })
  expect(await isRestored()).toBe(true)
})

test('the node waits for a slow reader, and a reader that fails ends the backup', async () => {
  const { dataDir } = await stage()
  const control = new ControlClient(dataDir)
  const pieces: Uint8Array[] = []
  let writing = 0
  const { bytes } = await control.backup({}, async (piece) => {
    expect(++writing).toBe(1)
    await control.send('GET /v1/members')
    pieces.push(piece)
    writing--
  })
  expect(Buffer.concat(pieces)).toHaveLength(bytes)
  await expect(control.backup({}, () => Promise.reject(new Error('no room')))).rejects.toThrow('no room')
})

test.each([
  ['Ctrl-C', 130],
  ['the end of the node', 3],
])('%s during a backup leaves the earlier file as it was', async (how, code) => {
  const cwd = tempDir()
  const dataDir = tempDir()
  writeFileSync(join(cwd, 'backup'), 'earlier')
  const server = await serveNode(dataDir, {
    'POST /v1/backup/bytes': async (_, response) => {
      response.write(`${JSON.stringify({ change: { base64: 'AAAA' } })}\n`)
      if (how === 'Ctrl-C') command.signal()
      else response.end()
    },
  })
  onTestFinished(() => server.close())
  const command = startCli(['backup', 'backup', '--yes', '--data-dir', dataDir], { cwd })
  expect(await command.exit).toBe(code)
  expect(readdirSync(cwd)).toEqual(['backup'])
  expect(readFileSync(join(cwd, 'backup'), 'utf8')).toBe('earlier')
})

test('a node that has its directory but no socket yet is not called absent', async () => {
  const cwd = tempDir()
  const lock = new HolderLock(join(cwd, 'data'))
  await lock.take()
  onTestFinished(() => lock.unlock())
  expect(await shell('mesh status', cwd)).toMatchObject({
    code: 3,
    err: expect.stringContaining('it is starting'),
  })
})

test.each([
  ['mesh export Note | head -c 1 > /dev/null', 141, /^$/],
  ['mesh backup - | head -c 1 > /dev/null', 141, /^$/],
  ['mesh status > /dev/full', 1, /^mesh: the output is incomplete.*ENOSPC.*\n$/],
  ['mesh export Note --follow 1< /dev/null', 1, /^mesh: the output is incomplete.*EBADF.*\n$/],
  // The file takes only a part of the last write.
  ["trap '' XFSZ; ulimit -f 1; mesh help node > out", 1, /^mesh: the output is incomplete.*EFBIG.*\n$/],
  ['mesh status --data-dir nowhere 2> /dev/full', 3, /^$/],
])('%s exits with %i', async (line, code, said) => {
  const { sh } = await stage()
  expect(await sh(line)).toMatchObject({ code, err: expect.stringMatching(said) })
})

test('a server whose output fails goes on, and ends well', async () => {
  const line = 'mesh node > /dev/full 2>&1 & mesh wait --for head && mesh leave && wait $!'
  expect(await shell(line, tempDir())).toMatchObject({ code: 0 })
})

test('an app outlasts the lines of the default log that it cannot write', async () => {
  const cwd = tempDir()
  writeFileSync(
    join(cwd, 'app.mjs'),
    `import { defaultLog } from '${new URL('../node/peer/default-log.ts', import.meta.url)}'
    for (let n = 0; n < 30; n++) {
      defaultLog.warn('lost')
      if (n % 3 === 0) await new Promise((resolve) => setTimeout(resolve, 1))
    }
    process.on('exit', () => console.log(process.stderr.listenerCount('error')))`,
  )
  for (const redirect of ['2> /dev/full', '2> >(true)'])
    expect(await shell(`"$NODE" app.mjs ${redirect}`, cwd)).toMatchObject({ code: 0, out: '0\n' })
})
