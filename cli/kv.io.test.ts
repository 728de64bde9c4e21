// `mesh kv` against a fake store over a real control socket: output, exit codes and errors.

import { expect, test } from 'vitest'
import { cli, fakeNode } from './test-support/run-cli.ts'

const kv = async (argv: readonly string[], node = fakeNode()) => cli(['kv', ...argv], { node: await node })

test('put, get and delete, for people and for programs', async () => {
  const node = await fakeNode()
  const run = (...argv: string[]) => cli(['kv', ...argv], { node })
  expect(await run('put', 'a/1', '{"n": [1]}')).toEqual({ code: 0, out: 'version 1\n', err: '' })
  expect(await run('put', 'a/2', 'word', '--json')).toMatchObject({ code: 0 })
  expect((await run('get', 'a/2')).out).toBe('"word"\n')
  expect(JSON.parse((await run('get', 'a/1', '--json')).out)).toEqual({
    key: 'a/1',
    value: { n: [1] },
    version: 1,
  })
  expect(await run('delete', '--yes', 'a/1')).toMatchObject({ code: 0, out: 'deleted\n' })
  expect(await run('delete', '--yes', 'a/1')).toMatchObject({ code: 1, out: 'no such key\n' })
  expect(await run('get', 'a/1')).toMatchObject({ code: 1, out: 'no such key\n' })
  expect(await run('get', 'a/1', '--json')).toMatchObject({ code: 1, out: 'null\n' })
})

test('a swap that does not fit changes nothing and exits 1', async () => {
  const node = await fakeNode()
  const run = (...argv: string[]) => cli(['kv', ...argv], { node })
  expect(await run('put', 'k', '1', '--if-version', '7')).toMatchObject({
    code: 1,
    out: 'not put: there is no such key\n',
  })
  expect(await run('put', 'k', '1', '--if-absent')).toMatchObject({ code: 0, out: 'version 1\n' })
  expect(await run('put', 'k', '2', '--if-absent')).toMatchObject({
    code: 1,
    out: 'not put: it has version 1\n',
  })
  expect(await run('put', 'k', '2', '--if-version', '1')).toMatchObject({ code: 0 })
  expect(await run('delete', '--yes', 'k', '--if-version', '1')).toMatchObject({ code: 1 })
  expect(await run('delete', '--yes', 'k', '--if-version', '2')).toMatchObject({ code: 0 })
})

test.each([
  [['grow', 'x'], '"mesh kv grow" is not a command'],
  [['toString'], 'is not a command'],
  [['put', 'k'], "missing required argument 'value'"],
  [['get'], "missing required argument 'key'"],
  [['get', 'a', 'b'], 'too many arguments'],
  [['put', 'k', '{'], 'not valid JSON'],
  [['put', 'k', '1', '--if-absent', '--if-version', '1'], 'exclude each other'],
])('%j is refused', async (argv, message) => {
  const { code, err } = await kv(argv)
  expect(code).toBe(2)
  expect(err).toContain(message)
})
