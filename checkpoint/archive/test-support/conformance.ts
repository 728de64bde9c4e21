// What each ObjectStore must do.

import { randomBytes } from 'node:crypto'
import { expect, onTestFinished, test } from 'vitest'
import type { ByteRange, ObjectStore } from '../object-store.ts'

export const textOf = (bytes: Uint8Array | undefined) => bytes && Buffer.from(bytes).toString()
export const namesIn = async (store: ObjectStore, prefix = '') =>
  (await store.list(prefix)).map(({ name }) => name)

/** `newPlace` makes an empty place, and returns a function that opens one more client of it. */
export function conformsToObjectStore(
  newPlace: () => Promise<() => Promise<ObjectStore> | ObjectStore>,
  { hasConditions = true } = {},
): void {
  async function clients(count: number): Promise<ObjectStore[]> {
    const open = await newPlace()
    const stores = await Promise.all(Array.from({ length: count }, open))
    onTestFinished(async () => void (await Promise.all(stores.map((store) => store.close()))))
    return stores
  }
  async function storeWith(...names: string[]): Promise<ObjectStore> {
    const [store] = await clients(1)
    for (const name of names) expect(await store!.put(name, Buffer.from(name))).toBe(true)
    return store!
  }

  test('an object is created once, and its name is free again after its removal', async () => {
    const store = await storeWith('a/b')
    expect(await store.put('a/b', Buffer.from('other'))).toBe(false)
    expect(await store.put('a/b', Buffer.from('a/b'))).toBe(false)
    expect(textOf(await store.get('a/b'))).toBe('a/b')
    await store.remove(['a/b', 'a/c', 'never/there'])
    await store.remove([])
    expect(await store.list('')).toEqual([])
    expect(await store.put('a/b', Buffer.from('other'))).toBe(true)
  })

  test('what is not there is undefined', async () => {
    const store = await storeWith()
    expect(await store.get('a/b')).toBeUndefined()
    expect(await store.list('')).toEqual([])
    await store.put('a/b', Buffer.from('x'))
    expect(await store.get('a/c', [0, 0])).toBeUndefined()
    expect(await store.get('a/c', [5, 5])).toBeUndefined()
  })

  test('a range ends with the object', async () => {
    const store = await storeWith('0123456789')
    const read = async (...range: ByteRange) => textOf(await store.get('0123456789', range))
    expect([await read(0, 1), await read(3, 4), await read(8, 5)]).toEqual(['0', '3456', '89'])
    expect([await read(3, 0), await read(10, 1), await read(99, 5)]).toEqual(['', '', ''])
  })

  test('objects may be empty, large, or views', async () => {
    const store = await storeWith()
    const large = randomBytes(9_000_000)
    await store.put('empty', new Uint8Array())
    await store.put('large', new Uint8Array(large.buffer, 7, 8_999_000))
    expect([textOf(await store.get('empty')), textOf(await store.get('empty', [0, 4]))]).toEqual(['', ''])
    expect(large.subarray(7, 8_999_007).equals((await store.get('large'))!)).toBe(true)
    expect(large.subarray(4_000_007, 5_000_007).equals((await store.get('large', [4e6, 1e6]))!)).toBe(true)
  })

  test('a list has all depths below its path, in the order of names', async () => {
    const store = await storeWith('b', 'a0', 'a/z', 'a/b/c', 'a-b/c', 'a/b-c')
    expect(await namesIn(store)).toEqual(['a-b/c', 'a/b-c', 'a/b/c', 'a/z', 'a0', 'b'])
    expect(await namesIn(store, 'a/')).toEqual(['a/b-c', 'a/b/c', 'a/z'])
    expect(await store.list('a/b/')).toEqual([{ name: 'a/b/c', bytes: 5 }])
    expect(await store.list('c/')).toEqual([])
  })

  if (hasConditions)
    test('of concurrent writers exactly one wins, and its bytes stay', async () => {
      const stores = await clients(4)
      for (let round = 0; round < 10; round++) {
        const won = await Promise.all(stores.map((store, n) => store.put(`r/${round}`, Buffer.from(`${n}`))))
        expect(won.filter(Boolean)).toHaveLength(1)
        expect(textOf(await stores[0]!.get(`r/${round}`))).toBe(`${won.indexOf(true)}`)
      }
    })

  test('the removal of its last neighbour does not disturb a put', async () => {
    const [one, other] = await clients(2)
    for (let n = 1; n <= 20; n++)
      await Promise.all([one!.put(`a/b/${n}`, Buffer.of(n)), other!.remove([`a/b/${n - 1}`])])
    expect(await namesIn(one!)).toEqual(['a/b/20'])
  })

  test.each(['../a', '/a', 'a//b', 'A', ''])('%j is no name', async (name) => {
    const store = await storeWith()
    await expect(store.put(name, Buffer.of(1))).rejects.toThrow(RangeError)
    await expect(store.get(name)).rejects.toThrow(RangeError)
    await expect(store.remove([name])).rejects.toThrow(RangeError)
  })
}
