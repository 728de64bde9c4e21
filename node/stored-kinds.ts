// All that a mesh stores beside the states of its actors (kernel/type/stored-kind.ts).

import { KERNEL_KINDS } from './kernel/admin/kernel-kinds.ts'
import type { BOOKKEEPING, Place, StoredKind } from './kernel/type/stored-kind.ts'
import { CONNECTIONS } from './modules/connections/stored-kind.ts'
import { DECLARED_JOBS } from './modules/jobs/stored-kind.ts'
import { KV_ENTRIES } from './modules/kv/stored-kind.ts'
import { POOL_JOBS } from './modules/pools/stored-kind.ts'
import { WORKFLOWS } from './modules/workflows/stored-kind.ts'

const KINDS = [...KERNEL_KINDS, WORKFLOWS, CONNECTIONS, POOL_JOBS, DECLARED_JOBS, KV_ENTRIES] as const

export type KindName = (typeof KINDS)[number]['name']

type PlaceWithoutKind = Exclude<
  Extract<Place, string>,
  (typeof KINDS)[number]['places'][number] | (typeof BOOKKEEPING)[number]
>

/** While no kind names some place, this does not compile, and the error names the place [nothing-outside-the-table]. */
export const STORED_KINDS: [PlaceWithoutKind] extends [never]
  ? readonly (StoredKind & { readonly name: KindName })[]
  : PlaceWithoutKind = KINDS
