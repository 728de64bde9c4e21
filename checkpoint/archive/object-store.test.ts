import { describe } from 'vitest'
import { MemoryObjects } from './object-store.ts'
import { conformsToObjectStore } from './test-support/conformance.ts'

describe('objects in memory', () => {
  conformsToObjectStore(async () => {
    const store = new MemoryObjects()
    return () => store
  })
})
