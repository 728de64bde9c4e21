// The parts of a release, with small commands in a small repository.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import config from '../../vitest.config.ts'
import { git } from './notes.ts'
import { PARTS } from './parts.ts'
import { canIsolate } from './run.ts'

const RELEASE = `import { firstToFail } from '${new URL('./run.ts', import.meta.url)}'
const [repository, commit, ...parts] = process.argv.slice(1)
process.exit(firstToFail({ repository, commit }, parts) === undefined ? 0 : 1)`

/** `parts`: commands by their names. `$OUTSIDE` is a folder that outlasts the clones. */
function project(parts: Readonly<Record<string, string>>) {
  const outside = mkdtempSync(join(tmpdir(), 'parts-'))
  onTestFinished(() => rmSync(outside, { recursive: true }))
  const repository = join(outside, 'repository')
  const temporary = join(outside, 'tmp')
  const log = join(outside, 'begun')
  mkdirSync(temporary)
  git(outside, 'init', '--quiet', repository)

  function commit(files: Readonly<Record<string, string>>): void {
    for (const [path, text] of Object.entries(files)) {
      mkdirSync(dirname(join(repository, path)), { recursive: true })
      writeFileSync(join(repository, path), text)
    }
    git(repository, 'add', '.')
    const settings = ['user.name=test', 'user.email=test@example.com', 'commit.gpgsign=false']
    git(repository, ...settings.flatMap((each) => ['-c', each]), 'commit', '--quiet', '--allow-empty', '-m.')
  }

  const begun = (): string[] => readFileSync(log, 'utf8').match(/.+/g) ?? []

  function start() {
    writeFileSync(log, '')
    const commands = Object.entries(parts).map(([name, command]) => `echo ${name} >> ${log}; ${command}`)
    const args = ['-e', RELEASE, repository, git(repository, 'rev-parse', 'HEAD'), ...commands]
    const child = spawn(process.execPath, args, {
      env: { ...process.env, TMPDIR: temporary, OUTSIDE: outside },
      stdio: ['ignore', 'pipe', 'inherit'],
      detached: true,
    })
    onTestFinished(() => void child.kill('SIGKILL'))
    child.stdout.resume()
    // 'close' also waits for each process that a part has started, because they all share this output.
    return { child, ended: once(child, 'close').then(([code]) => ({ code, begun: begun() })) }
  }

  commit({ 'code.js': '1', 'README.md': '1', 'docs/guide.md': '1', 'docs/picture.svg': '1' })
  return {
    commit,
    start,
    begun,
    release: () => start().ended,
    put: (name: string): void => writeFileSync(join(outside, name), ''),
    temporaryFiles: (): string[] => readdirSync(temporary, { recursive: true, encoding: 'utf8' }),
  }
}

describe.runIf(canIsolate())('a release', () => {
  test('[release-leaves-nothing] that is killed in its second part goes on there', async () => {
    const { start, begun, release, put, temporaryFiles } = project({
      first: 'true',
      second: 'test -e $OUTSIDE/go || setsid --wait sh -c "echo daemon >> $OUTSIDE/begun; sleep 600"',
      third: 'true',
    })
    const { child, ended } = start()
    await expect.poll(begun).toEqual(['first', 'second', 'daemon'])
    child.kill('SIGKILL')
    await ended
    expect(temporaryFiles(), 'only the empty mount point').toEqual([expect.stringMatching(/^mesh-release-/)])
    put('go')
    expect(await release()).toEqual({ code: 0, begun: ['second', 'third'] })
  })

  test('lets its part clean up after Ctrl-C, and begins no other', async () => {
    const { start, begun, temporaryFiles } = project({
      first: `trap 'sleep 0.2; rm $file; exit 130' INT; file=$(mktemp); echo ready >> $OUTSIDE/begun; while :; do sleep 0.1; done`,
      second: 'true',
    })
    const { child, ended } = start()
    await expect.poll(begun).toContain('ready')
    process.kill(-child.pid!, 'SIGINT')
    expect(await ended).toEqual({ code: 1, begun: ['first', 'ready'] })
    expect(temporaryFiles()).toEqual([])
  })

  test('stops at a part that fails, and begins again when the code changes', async () => {
    const { commit, release, temporaryFiles } = project({
      first: 'touch stray',
      second: 'test ! -e stray && grep -q 2 code.js',
      third: 'true',
    })
    expect(await release()).toEqual({ code: 1, begun: ['first', 'second'] })
    commit({})
    expect(await release()).toEqual({ code: 1, begun: ['second'] })
    commit({ 'code.js': '2' })
    expect(await release()).toEqual({ code: 0, begun: ['first', 'second', 'third'] })
    expect(temporaryFiles()).toEqual([])
  })

  test('[reads-are-seen] repeats only the parts that have read a changed document', async () => {
    const { commit, release } = project({
      code: 'cat code.js',
      copies: 'cp -r docs $TMPDIR',
      rewrites: 'sed -i s/1/0/ README.md',
    })
    await release()
    commit({ 'docs/picture.svg': '2' })
    expect(await release()).toEqual({ code: 0, begun: ['copies'] })
    commit({ 'README.md': '2' })
    expect(await release()).toEqual({ code: 0, begun: ['rewrites'] })
    commit({ 'docs/new.md': '1' })
    expect(await release()).toEqual({ code: 0, begun: ['code', 'copies', 'rewrites'] })
  })
})

test('a release runs each project of tests', () => {
  const projects = (config.test!.projects as { test: { name: string } }[]).map(({ test }) => test.name)
  const run = PARTS.flatMap((part) => /--project=(\S+)/.exec(part)?.[1] ?? [])
  expect(new Set(run)).toEqual(new Set(projects))
})
