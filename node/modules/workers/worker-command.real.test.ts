import { execFileSync } from 'node:child_process'
import { expect, test } from 'vitest'
import { workerCommand } from './worker-command.ts'

/** The limit of the heap in MB, in a Node.js that is started like the worker of a peer with these flags. */
function heapMb(memoryMb: number | undefined, execArgv: string[], NODE_OPTIONS: string): number {
  const { file, flags, env } = workerCommand(memoryMb, { execArgv, env: { NODE_OPTIONS } })
  const program = 'String(v8.getHeapStatistics().heap_size_limit / 2 ** 20)'
  return Number(execFileSync(file, [...flags, '-p', program], { env, encoding: 'utf8', timeout: 30_000 }))
}

/** Three semi-spaces. */
const YOUNG_MB = 12

test.each([
  [['--max-old-space-size=320', '--max-semi-space-size=64'], ''],
  [[], '--max_old_space_size=320 --max-semi-space-size=64'],
  [['--max-old-space-size-percentage', '50', '--max-heap-size=900'], ''],
  [[], '--no-warnings --max-old-space-size-percentage=50 --inspect-brk=127.0.0.1:0'],
])('[memory-limit-holds] beside the flags %j and NODE_OPTIONS=%j', (execArgv, options) => {
  expect(heapMb(64, execArgv, options)).toBe(64 + YOUNG_MB)
})

test("without memoryMb, a worker has its peer's limit", () => {
  expect(heapMb(undefined, [], '--max-old-space-size=320')).toBe(320 + YOUNG_MB)
})

test("a worker gets its peer's loaders and conditions, but not its program", () => {
  const execArgv = ['--import', 'tsx', '-e', 'start()', '--test', '--env-file', '.env', '-C', 'dev']
  const { flags } = workerCommand(undefined, { execArgv, env: {} })
  expect(flags.filter((flag) => !/^--(no-inspect|max)/.test(flag))).toEqual(['--import', 'tsx', '-C', 'dev'])
})
