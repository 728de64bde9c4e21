// Carries out the core's effects on the store. Each result is an input for the core.

import { DamagedCopyError, InvalidProofError, NotHeldError } from '../../checkpoint/store/errors.ts'
import type { LogStore } from '../../checkpoint/store/port.ts'
import type { StoreEffect, StoreResults } from '../../mesh/effect.ts'
import type { Input } from '../../mesh/input.ts'
import { coldLength } from '../../mesh/registry/cold-segments.ts'
import type { RegistryState } from '../../mesh/registry/types.ts'

/** `failed`: the store cannot be relied on any more. */
export function runInStore(
  store: LogStore,
  effect: StoreEffect,
  registry: RegistryState | undefined,
  done: (input: Input) => void,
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
      if (error instanceof NotHeldError || (error instanceof DamagedCopyError && type === 'hash'))
        return done({ type: 'storeVoid', op })
      return failed(error)
    },
  )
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
    case 'ingest':
      return store.ingest(effect.log, effect.proofs, coldLength(registry, effect.log))
    case 'prove':
      return store.prove(effect.log, effect.from, effect.to, effect.maxBytes)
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
