// Keeps the files that deploy an app in step with the command line. examples/deploy.night.test.ts runs them, but only at night.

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

test.each([
  'docs/operating/deploy/mesh.service',
  'docs/operating/deploy/kubernetes.yaml',
  'starter/compose.three.yaml',
])('%s runs identical peers, with flags that exist', async (file) => {
  const text = read(file).replace(/^ *#.*/gm, '')
  for (const needed of ['--join=', '--expect=3']) expect(text).toContain(needed)
  expect(await unknownFlags('node', text)).toEqual([])
})
