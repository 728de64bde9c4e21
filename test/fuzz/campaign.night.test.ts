// The fuzzer finds planted faults of every kind, and its command reports what it did.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { Campaign, type CampaignOptions } from './campaign.ts'

const planted = (options: Partial<CampaignOptions>): Promise<Campaign> =>
  new Campaign({
    module: new URL('test-support/planted.ts', import.meta.url).href,
    seed: 1,
    ...options,
  }).run()
const kinds = ({ findings }: Campaign): readonly string[] =>
  findings.map(({ target, kind }) => `${target}: ${kind}`).sort()

test('coverage leads to an error behind four exact bytes, and the same seed takes the same way', async () => {
  const [one, other] = await Promise.all([1, 2].map(() => planted({ only: ['error'], rounds: 60 })))
  expect(kinds(one!)).toEqual(['error: error'])
  expect(atob(one!.findings[0]!.input)).toMatch(/^FUZZ/)
  expect(other!.findings).toEqual(one!.findings)
})

test('wrong results, pollution, memory and processor time are findings, and waiting is none', async () => {
  const campaign = await planted({ only: ['wrong', 'pollution', 'memory', 'time', 'waiting'], rounds: 100 })
  expect(kinds(campaign)).toEqual(['memory: memory', 'pollution: pollution', 'time: time', 'wrong: wrong'])
})

test.each(['crash', 'hang'])('the input of a %s is a finding, and the other targets go on', async (kind) => {
  const campaign = await planted({ only: [kind, 'waiting'], rounds: 100, hangSeconds: 3 })
  expect(kinds(campaign)).toEqual([`${kind}: ${kind}`])
  expect(atob(campaign.findings[0]!.input)).toContain('constructor')
  expect(campaign.targets.get('waiting')!.executions).toBeGreaterThan(0)
})

test('a target that does not exist is refused, with those that do', async () => {
  await expect(planted({ only: ['nothing'] })).rejects.toThrow(
    'no target "nothing". Choose from: error, wrong',
  )
})

test('the command prints its totals after SIGTERM', async () => {
  const main = spawn(process.execPath, [fileURLToPath(new URL('main.ts', import.meta.url)), '--for', '1h'])
  let output = ''
  main.stdout.on('data', (text) => {
    output += text
  })
  main.stdout.once('data', () => main.kill('SIGTERM'))
  expect(await once(main, 'close')).toEqual([0, null])
  expect(output).toMatch(/executions, \d+ s of processor time, 0 findings\n$/)
})
