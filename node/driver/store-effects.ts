// Carries out the core's effects on the store. Each result is an input for the core.

import { DamagedCopyError, InvalidProofError, NotHeldError } from '../../checkpoint/store/errors.ts'
import type { LogStore } from '../../checkpoint/store/port.ts'
import type { StoreEffect, StoreResults } from '../../mesh/effect.ts'
import type { MeshInput } from '../../mesh/input.ts'
import { coldLength } from '../../mesh/registry/cold-segments.ts'
import type { RegistryState } from '../../mesh/registry/types.ts'
import { wereStored } from './proof-buffers.ts'

/** `failed`: the store cannot be relied on any more. */
export function runInStore(
  store: LogStore,
  effect: StoreEffect,
  registry: RegistryState | undefined,
  done: (input: MeshInput) => void,
  failed: (error: unknown) => void,
): void {
  run(store, effect, registry).then(
    (result) => done({ type: 'stored', op: effect.op, result }),
    (error: unknown) => {
      const { type, op } = effect
      if (error instanceof InvalidProofError && (type === 'ingest' || type === 'verify'))
        return done({ type: 'stored', op, result: null })
      if (error instanceof DamagedCopyError && (type === 'prove' || type === 'read'))
        return done({ type: 'stored', op, result: [] })
      // The log was retired or found damaged while the operation waited for its turn. The core retries if it needs to.
      const mayMeetDamage = type === 'hash' || (type === 'ingest' && effect.overwrites)
      if (error instanceof NotHeldError || (error instanceof DamagedCopyError && mayMeetDamage))
        return done({ type: 'storeVoid', op })
      return failed(error)
    },
  )
}

/** Ends before a damaged block, because those before it may be just what another damaged copy lacks [repair-in-place]. */
function proveSound(
  store: LogStore,
  effect: StoreEffect & { type: 'prove' },
): Promise<readonly Uint8Array[]> {
  const { log, from, to, maxBytes } = effect
  return store.prove(log, from, to, maxBytes).catch((error: unknown) => {
    if (!(error instanceof DamagedCopyError) || error.blockNumber <= from || error.blockNumber >= to)
      throw error
    return proveSound(store, { ...effect, to: error.blockNumber })
  })
}

async function run(
  store: LogStore,
  effect: StoreEffect,
  registry: RegistryState | undefined,
): Promise<StoreResults[keyof StoreResults]> {
  switch (effect.type) {
    case 'createLog':
      return store.createLog()
    case 'append':
      return store.append(effect.log, effect.block)
    case 'ingest': {
      const { log, proofs, overwrites } = effect
      const end = coldLength(registry, log)
      const length = await (overwrites ? store.repair(log, proofs, end) : store.ingest(log, proofs, end))
      wereStored(proofs) // The core needs only their number.
      return length
    }
    case 'prove':
      return proveSound(store, effect)
    case 'read':
      return store.read(effect.log, effect.from, effect.to)
    case 'verify':
      return store.verify(effect.log, effect.proofs)
    case 'hash':
      return store.hash(effect.log, effect.length)
    case 'sync':
      await store.sync()
      return undefined
    case 'persist':
      await store.persist(effect.patch)
      return undefined
    case 'drop':
      await store.drop(effect.log)
      return undefined
  }
}
