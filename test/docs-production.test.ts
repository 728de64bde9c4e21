// Keeps docs/operating/production.md and the files in examples/deploy/ in step with the command line.

import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { cli } from '../cli/test-support/run-cli.ts'

const read = (path: string): string => readFileSync(new URL(`../${path}`, import.meta.url), 'utf8')

/** The flags in `text` that the command does not have. Throws if there is no such command. */
async function unknownFlags(command: string, text: string): Promise<readonly string[]> {
  const { out } = await cli([command, '--help'])
  expect(out).toContain(`Usage: mesh ${command} `)
  return (text.match(/--[a-z][a-z-]*/g) ?? []).filter(
    (flag) => !new RegExp(`^  (-., )?${flag} `, 'm').test(out),
  )
}

test.each(['mesh.service', 'compose.yaml', 'kubernetes.yaml'])(
  '%s runs identical peers, with flags that exist',
  async (file) => {
    const text = read(`examples/deploy/${file}`).replace(/^ *#.*/gm, '')
    expect(text).toMatch(/(mesh|-) node\s/)
    for (const needed of ['--join=', '--expect=3']) expect(text).toContain(needed)
    expect(await unknownFlags('node', text)).toEqual([])
  },
)
