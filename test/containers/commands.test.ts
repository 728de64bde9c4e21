import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { COMPOSE, KUBECTL } from './commands.ts'

test('the commands that run in containers are those of production.md', () => {
  const page = readFileSync(new URL('../../docs/operating/production.md', import.meta.url), 'utf8')
  const commands = [...Object.values(COMPOSE), ...Object.values(KUBECTL)]
  expect(commands.filter((command) => !page.includes(command))).toEqual([])
})
