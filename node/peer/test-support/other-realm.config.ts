import { defineConfig } from 'vitest/config'

export default defineConfig({
  test: { include: ['node/peer/test-support/in-other-realm.ts'], pool: 'vmThreads', testTimeout: 100_000 },
})
