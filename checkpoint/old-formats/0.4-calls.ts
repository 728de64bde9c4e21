// The IDs and seeds that 0.4 gave to nested calls (old-work.ts). A path has six fields or more:
//
//     route.position.parent.args.times.shape.values…
//
// `route` and `position` count the calls of one method of one actor. `parent`, `args` and `times` say which of them it is. With the
// rest, 0.4 has guessed that a call with other arguments was a repeat. Such a call is refused now, but the fields are a part of the ID.

import { types } from 'node:util'
import { hash53 } from '../../mesh/placement/hash.ts'
import { type OldNaming, type OldRun, partOf } from './0.5-calls.ts'

const MOST_VALUES = 24
const MOST_BYTES = 1024 * 1024

export const NAMING_OF_0_4: OldNaming = {
  name(run, { actor, method, args, key }) {
    const to = JSON.stringify([actor, method, key])
    const before = run.count(to)
    const ofArgs = partOf(args)
    const [route, position, ...content] = run.path.split('.')
    const isBelowRoot = position === undefined
    const fields = [
      partOf(`${route} ${to}`),
      isBelowRoot ? before : `${position}-${before}`,
      isBelowRoot ? '' : partOf(content.slice(0, 3).join(' ')),
      ofArgs,
      run.count(ofArgs + to),
      ...(key === undefined ? outlineOf(run, args) : ['', 'key']),
    ]
    return { path: fields.join('.'), seedText: `${run.seedId} ${run.throws} ${before} ${to}` }
  },
  identityOf(path) {
    const [route, , parent, args, times] = path.split('.')
    return `${route} ${parent} ${args} ${times}`
  },
  placesOf: (path) => [path.split('.', 2).join('.')],
}

const shortHash = (text: string): string =>
  (hash53(text.length > 100 ? partOf(text) : text) % 36 ** 5).toString(36)

const isPlain = (value: object): boolean => {
  const prototype: unknown = Object.getPrototypeOf(value)
  return prototype === null || Object.getPrototypeOf(prototype) === null
}

/** The fields `shape` and `values`: the sizes of the lists and objects in the arguments, and their first values, level by level. */
function outlineOf({ decodeArguments, encode }: OldRun, args: Uint8Array): readonly string[] {
  const sizes: number[] = []
  const values: string[] = []
  const open = args.length > MOST_BYTES ? [] : [decodeArguments(args)]
  for (const value of open) {
    if (typeof value !== 'object' || value === null) values.push(shortHash(String(value)))
    else if (types.isDate(value)) values.push('date')
    else if (Array.isArray(value) || isPlain(value)) {
      const members: readonly unknown[] = Array.isArray(value) ? value : Object.values(value)
      sizes.push(members.length)
      open.push(...members.slice(0, MOST_VALUES - open.length))
    } else values.push(shortHash(partOf(encode(value))))
  }
  return [shortHash(sizes.join()), ...values]
}
