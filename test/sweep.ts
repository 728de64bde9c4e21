// A table of tests that show one thing for many seeds, sizes or variants. Each change runs its first cases, and the night the others.

import { test } from 'vitest'

type Table<Values extends readonly unknown[]> = (
  title: string,
  body: (...values: Values) => void | Promise<void>,
  timeout?: number,
) => void

/** Like `test.each`, with the tag `night` (vitest.config.ts) on all cases but the first `forEachChange`. */
export function sweep<Row extends readonly unknown[] | [unknown]>(
  rows: readonly Row[],
  forEachChange?: number,
): Table<Row>
export function sweep<Value>(values: readonly Value[], forEachChange?: number): Table<[Value]>
export function sweep(cases: readonly unknown[], forEachChange = 1): Table<unknown[]> {
  return (title, body, timeout) => {
    const options = timeout === undefined ? {} : { timeout }
    test.each(cases.slice(0, forEachChange))(title, options, body)
    test.each(cases.slice(forEachChange))(title, { ...options, tags: 'night' }, body)
  }
}
