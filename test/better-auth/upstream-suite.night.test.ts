// All suites that Better Auth publishes for adapters, on three peers. No test is left out.

import {
  authFlowTestSuite,
  caseInsensitiveTestSuite,
  joinsTestSuite,
  normalTestSuite,
  numberIdTestSuite,
  testAdapter,
  transactionsTestSuite,
  uuidTestSuite,
} from '@better-auth/test-utils/adapter'
import { authActors, meshAdapter } from '../../node/adapters/better-auth/index.ts'
import { createTestMesh } from '../../testnet/in-process/index.ts'

const mesh = await createTestMesh({ peers: 3, actors: authActors })

const { execute } = await testAdapter({
  adapter: () => meshAdapter(mesh.node),
  runMigrations: () => {},
  tests: [
    normalTestSuite(),
    transactionsTestSuite(),
    authFlowTestSuite(),
    caseInsensitiveTestSuite(),
    joinsTestSuite(),
    numberIdTestSuite(),
    uuidTestSuite(),
  ],
  onFinish: () => mesh.close(),
})
execute()
