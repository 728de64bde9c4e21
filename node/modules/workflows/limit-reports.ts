// What a host and the limiter of a step limit tell each other (ADR 0041).

import { flag, text } from '../../../checkpoint/shapes.ts'
import type { BootId } from '../../../mesh/ids.ts'
import type { StepLimit } from '../../api/workflow-types.ts'
import { requestType } from '../../driver/mesh-handle.ts'

/** The steps of one host under one limit. */
export interface LimitUse {
  /** Counted only as far as one grant could serve them, plus one. */
  readonly waiting: number
  /** Those that have a place… */
  readonly holding: number
  /** …and those of them whose functions have not begun. */
  readonly starting: number
}

export interface LimitGrant {
  /** How many of the waiting steps get a place. */
  readonly places: number
  /** There are no further places for at least this long. */
  readonly fullForMs: number
}

export type ReportUse = (limit: StepLimit, host: BootId, use: LimitUse) => Promise<LimitGrant>

/** The limiter's hint to a host that it should report again. It names the limit by its digest. */
export const SLOT = requestType('slot', text(64), flag)
/** Nothing depends on its answer. */
export const HINT_MS = 1000
