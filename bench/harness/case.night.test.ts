import { fork } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { connect } from 'node:net'
import { expect, test } from 'vitest'
import { runCase } from './case.ts'
import { program } from './program.ts'

const options = { rounds: 1, forMs: 1, warmUpMs: 1, say: () => {} }

test.each([true, false])(
  'what a case started is ended, the last first, also when it fails: %s',
  async (fails) => {
    const ended: string[] = []
    let directory = ''
    const running = runCase(
      {
        name: 'a',
        about: '',
        run: async (bench) => {
          directory = bench.directory()
          bench.teardown(() => ended.push('first'))
          bench.teardown(async () => ended.push('second'))
          if (fails) throw new Error('no luck')
          return [{ kind: 'note', text: 'done' }]
        },
      },
      options,
    )
    if (fails) await expect(running).rejects.toThrow('no luck')
    else expect(await running).toEqual([{ kind: 'note', text: 'done' }])
    expect(ended).toEqual(['second', 'first'])
    expect(existsSync(directory)).toBe(false)
  },
)

test.each(['SIGINT', 'SIGTERM', 'SIGHUP'] as const)(
  '%s leaves no server and no directory behind',
  async (signal) => {
    const bench = fork(new URL('./test-support/endless-case.ts', import.meta.url), { execArgv: [] })
    const [{ port, directory }] = await once(bench, 'message')
    const socket = connect(port, '127.0.0.1')
    await once(socket, 'data')
    bench.kill(signal)
    await Promise.all([once(bench, 'exit'), once(socket, 'close')])
    expect(existsSync(directory)).toBe(false)
  },
)

test('a program runs as a case: its output becomes notes, and its failure fails the case', async () => {
  const rows = await runCase(program('p', '', ['-e', 'console.log("one\\n\\ntwo")']), options)
  expect(rows).toEqual([
    { kind: 'note', text: 'one' },
    { kind: 'note', text: 'two' },
  ])
  const failing = program('p', '', ['-e', 'console.error("why"); process.exit(3)'])
  await expect(runCase(failing, options)).rejects.toThrow('why')
})
