import { expect, test } from 'vitest'
import { actorKey } from '../../../mesh/ids.ts'
import { groupLetters } from './letter-groups.ts'

const grouped = (causes: readonly string[]) =>
  groupLetters(
    causes.map((cause, id) => ({
      id,
      at: id,
      cause,
      code: undefined,
      method: 'mail',
      target: actorKey('Mailer', 'main'),
    })),
  ).map(({ ids, cause }) => `${ids.length} ${cause}`)

test('messages that differ only in IDs or numbers are one cause, and keep what they share', () => {
  const many = Array.from({ length: 9998 }, (_, n) => `Error: 503 for u${n}@example.com in order ${n}.`)
  expect(grouped(['TypeError: no ink', ...many, 'TypeError: no paper'])).toEqual([
    '9998 Error: 503 for … in order ….',
    '1 TypeError: no ink',
    '1 TypeError: no paper',
  ])
})

test('one fault in several workers is one cause', () => {
  const causes = ['ada', 'bob'].map((name) => `Error: no ink (thrown in Printer/${name})`)
  expect(grouped(causes)).toEqual(['2 Error: no ink (thrown in Printer/…)'])
})

test('names that look like words do not make a cause each', () => {
  const names = ['ada', 'bob', 'cy', 'di', 'eve', 'flo'].map((name) => `Error: no mailbox for ${name}`)
  expect(grouped([...names, 'Error: full', 'Error: full'])).toEqual([
    '6 Error: no mailbox for …',
    '2 Error: full',
  ])
})
