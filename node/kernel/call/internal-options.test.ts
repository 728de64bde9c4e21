import { expect, test } from 'vitest'
import { kernelMesh } from '../../../testnet/in-process/test-support/kernel-mesh.ts'
import type { CallOptions } from '../../api/call-options.ts'
import { Counter } from '../test-support/types.ts'

test.each(['session', 'onCost'])('an app has no option %s', async (name) => {
  const { runtime } = await kernelMesh().add('a', [Counter])
  const options = { [name]: () => {} } as CallOptions
  expect(() => runtime.ref(Counter, 'a').with(options)).toThrow(`options.${name} does not exist`)
})
