// Runs index functions on drafts, so that they can change neither the state nor what the next function sees. A change that
// has no record yet goes into a draft, too. So nothing here takes longer for a larger state.

import { encode } from '../../../checkpoint/records/codec.ts'
import { type Patch, patched } from '../../../checkpoint/records/patches.ts'
import { StateCopies } from '../../../checkpoint/records/state-copies.ts'
import type { Attribution } from '../../api/running-call.ts'
import { runAppCode } from '../../kernel/call/app-code.ts'
import { Draft } from '../../kernel/draft/draft.ts'
import type { Footprint } from '../../kernel/draft/footprint.ts'
import { type Entries, entriesOf, type IndexInfo } from './indexes.ts'

const viewOf = (state: object, reads?: Footprint): object =>
  new Draft(new StateCopies(state).newest, reads).state as object

/** A view of the state after the patch. It is valid until the state changes. */
export const stateAfter = (state: object, patch: Patch | undefined): object =>
  patch === undefined ? state : (patched(viewOf(state), patch) as object)

/** Entries that share nothing with the state, or the BadInputError that says why there are none. `reads` gets what the function has read. */
export function entriesIn(
  index: IndexInfo,
  state: object,
  name: string,
  by: Attribution,
  reads?: Footprint,
): Entries | Error {
  try {
    return runAppCode(by, () => entriesOf(index, viewOf(state, reads), name))
  } catch (error) {
    return error as Error
  }
}

/** A list of keys with their values. */
export const encodeEntries = (entries: Entries): Uint8Array => encode([...entries.values()])
