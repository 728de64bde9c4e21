import { expect, test } from 'vitest'
import type { Selection } from '../query-requests.ts'
import { BEYOND, sortable } from './index-keys.ts'
import { placeIn } from './selection.ts'

test('placing the rows of a page goes through its prefixes once, and not once for each row', () => {
  const authors = Array.from({ length: 1000 }, (_, n) => `${2 * n}`)
  let reads = 0
  const prefixes = new Proxy(
    authors.map((author) => sortable([author], 'a prefix')),
    {
      get(all, at) {
        if (at !== 'length') reads++
        return Reflect.get(all, at)
      },
    },
  )
  const selection: Selection = { kind: 'page', prefixes, from: '', to: BEYOND, reverse: false, limit: 1000 }
  const all = Array.from({ length: 2000 }, (_, n) => `${n}`)
  expect(all.filter((author) => placeIn(selection, { key: [author, 1], name: 'a' }))).toEqual(authors)
  expect(reads).toBeLessThan(2 * authors.length)
})
