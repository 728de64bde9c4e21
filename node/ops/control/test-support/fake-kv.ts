// A key-value store in memory, with one version for all. It has only what `mesh kv` needs.

import type { KeyValueStore, KvEntry } from '../../../api/kv.ts'

export function fakeKv(): KeyValueStore {
  const entries = new Map<string, KvEntry>()
  let version = 0
  const put = (key: string, value: unknown): number => {
    entries.set(key, { key, value, version: ++version })
    return version
  }
  const kv = {
    get: async (key: string) => entries.get(key),
    put: async (key: string, value: unknown) => put(key, value),
    compareAndSet: async (key: string, expected: number | undefined, value: unknown) => {
      const current = entries.get(key)
      return current?.version === expected ? { ok: true, version: put(key, value) } : { ok: false, current }
    },
    delete: async (key: string, { ifVersion }: { readonly ifVersion?: number } = {}) =>
      (ifVersion === undefined || entries.get(key)?.version === ifVersion) && entries.delete(key),
  }
  return kv as KeyValueStore
}
