import { expect, test } from 'vitest'
import { cli, fakeNode } from './test-support/run-cli.ts'

test('dead-letters: lists them with their causes, and retries or drops those that are named', async () => {
  const node = await fakeNode()
  const run = (...words: string[]) => cli(['dead-letters', ...words], { node })
  expect((await run()).out).toBe('there are no dead letters\n')
  const letter = {
    kind: 'send',
    type: 'Mailer',
    name: 'main',
    method: 'mail',
    from: undefined,
    code: undefined,
    attempts: 5,
    runs: 1,
    at: 0,
  } as const
  node.currentLetters = [
    { ...letter, id: 3, args: ['ada', 1], cause: 'Error: 503' },
    { ...letter, id: 4, args: ['x'.repeat(1000)], cause: 'Error: \u001b[2J' },
  ]
  const { out } = await run('--all')
  expect(out).toContain(
    '3: Mailer/main.mail("ada",1)\n  send from the app, 5 attempts, 1970-01-01T00:00:00.000Z\n  Error: 503\n',
  )
  expect(out).not.toContain('\u001b')
  expect(out.length).toBeLessThan(600)
  expect((await run('retry', '3')).out).toBe('retried 1 dead letter\n')
  expect((await run('drop', '--all', '--yes')).out).toBe('dropped 2 dead letters\n')
  for (const wrong of [['drop'], ['drop', '3', '--all'], ['retry', 'x'], ['burn', '3']])
    expect((await run(...wrong)).code).toBe(2)
  node.currentLetters = [
    ...node.currentLetters,
    { ...letter, id: 5, args: [], cause: 'Error: 504', at: 1000 },
  ]
  expect((await run()).out).toContain(
    '2 × Mailer.mail: Error: …\n  1970-01-01T00:00:00.000Z to 1970-01-01T00:00:01.000Z\n  3: Mailer/main.mail("ada",1)\n',
  )
  expect((await run('retry', '--like', '5')).out).toBe('retried 2 dead letters\n')
  expect((await run('retry', '--like', '9')).code).toBe(2)
  expect(node.asked).toEqual(['retry 3', 'drop 3,4', 'retry 3,5'])

  node.currentLetters = [
    { ...letter, id: 6, args: [], cause: 'Error: 503', repeats: ['Account/ada.debit'] },
    { ...letter, id: 7, args: [], cause: 'Error: 503' },
  ]
  expect(await run('retry', '6', '7')).toMatchObject({
    code: 1,
    out: 'retried 1 dead letter\nleft 6: its retry would repeat Account/ada.debit\n',
  })
  expect(await run('retry', '6', '--force')).toMatchObject({ code: 0, out: 'retried 1 dead letter\n' })
})
