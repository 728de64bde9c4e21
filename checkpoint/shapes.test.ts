import { expect, test } from 'vitest'
import {
  bytes,
  count,
  flag,
  list,
  nullable,
  object,
  oneOf,
  optional,
  record,
  type ShapeReader,
  text,
  tryRead,
  variants,
} from './shapes.ts'

interface Cat {
  readonly kind: 'cat'
  readonly lives: number
  readonly name?: string
}
interface Dog {
  readonly kind: 'dog'
  readonly tricks: readonly { readonly name: string; readonly steps: number }[]
  readonly ages: Readonly<Record<string, number>>
  readonly owner: string | null
}
const name = text(5, 1)
const pet = variants<Cat | Dog, 'kind'>('kind', {
  cat: { lives: count, name: optional(name) },
  dog: {
    tricks: list(object<Dog['tricks'][number]>({ name, steps: count }), 2),
    ages: record(name, count),
    owner: nullable(name),
  },
})
const cat = { kind: 'cat', lives: 9 }
const trick = { name: 'sit', steps: 1 }
const dog = { kind: 'dog', tricks: [trick], ages: { rex: 3 }, owner: null }

test('a value is read with the fields of its type and no others', () => {
  expect(pet(dog)).toStrictEqual(dog)
  expect(pet({ ...cat, name: undefined, wings: 2 })).toStrictEqual(cat)
  expect(pet({ ...dog, tricks: [{ ...trick, secret: 'x' }] })).toStrictEqual(dog)
})

/** What it says when it is read. */
const wrong = (value: unknown): string | undefined => {
  let said: string | undefined
  expect(tryRead(pet, value, (why) => (said = why))).toBeUndefined()
  return said
}

test.each([
  ['a number as a text', { ...cat, lives: '9' }, '"lives" has to be a whole number from 0'],
  ['a fraction', { ...cat, lives: 0.5 }, '"lives"'],
  ['a number that loses digits', { ...cat, lives: 2 ** 60 }, '"lives"'],
  ['null for a missing field', { ...cat, name: null }, '"name"'],
  ['a missing field', { kind: 'cat' }, '"lives"'],
  [
    'a text that is too long',
    { ...cat, name: 'Methusalem' },
    '"name" has to be a non-empty string, 5 long at most',
  ],
  ['a text that is empty', { ...cat, name: '' }, '"name"'],
  ['a mistake deep inside', { ...dog, tricks: [trick, { ...trick, steps: -1 }] }, '"tricks.1.steps"'],
  [
    'a list that is too long',
    { ...dog, tricks: [trick, trick, trick] },
    '"tricks" has to be a list, 2 long at most',
  ],
  ['an object like a list', { ...dog, tricks: { length: 0 } }, '"tricks"'],
  ['a list with a hole', { ...dog, tricks: new Array(1) }, '"tricks.0"'],
  ['a list for an object', { ...dog, ages: [] }, '"ages"'],
  ['a Map for an object', { ...dog, ages: new Map() }, '"ages"'],
  ['bytes for an object', { ...dog, ages: new Uint8Array(1) }, '"ages"'],
  ['a name that is too long', { ...dog, ages: { [`${'x'.repeat(100)}`]: 1 } }, `"ages.${'x'.repeat(64)}"`],
  ['a prototype', { ...dog, ages: JSON.parse('{"__proto__":1}') }, '"ages"'],
  ['no kind', {}, '"kind"'],
  ['a list', [cat], '"kind"'],
  ['nothing', undefined, '"kind"'],
  ['null', null, '"kind"'],
])('%s is refused, and the field is named', (_what, value, why) => {
  expect(wrong(value)).toContain(why)
})

test('no kind is known that every object inherits', () => {
  for (const kind of Object.getOwnPropertyNames(Object.prototype)) expect(wrong({ kind })).toContain('"kind"')
  expect(wrong({ kind: ['cat'], lives: 9 })).toContain('"kind"')
})

test('an object that throws when it is read is refused like others', () => {
  const trap = {
    kind: 'cat',
    get lives() {
      throw new Error('no')
    },
  }
  expect(wrong(trap)).toBe('it cannot be read')
})

test('a long list is given up at its first mistake', () => {
  let read = 0
  const items = list((value) => {
    read++
    return count(value)
  })
  expect(tryRead(items, new Array(1_000_000).fill(-1))).toBeUndefined()
  expect(read).toBe(1)
})

test('the compiler refuses readers that do not fit their type', () => {
  const readers: ShapeReader<never>[] = []
  const add = <Value>(_: ShapeReader<Value>): void => void readers.push(() => undefined as never)
  // @ts-expect-error: `lives` is missing
  add(object<Cat>({ kind: oneOf('cat'), name: optional(name) }))
  // @ts-expect-error: `name` may be missing
  add(object<Cat>({ kind: oneOf('cat'), lives: count, name }))
  // @ts-expect-error: `wings` is no field
  add(object<Cat>({ kind: oneOf('cat'), lives: count, name: optional(name), wings: count }))
  // @ts-expect-error: 'off' is missing
  add(object<{ readonly light: 'on' | 'off' }>({ light: oneOf('on') }))
  // @ts-expect-error: bytes are no flag
  add(object<{ readonly data: boolean }>({ data: bytes }))
  add(object<{ readonly data: boolean }>({ data: flag }))
  expect(readers).toHaveLength(6)
})
