// What a host and the limiter of a step limit tell each other (ADR 0041).

import type { BootId } from '../../../mesh/ids.ts'
import type { StepLimit } from '../../api/workflow-types.ts'

/** The steps of one host under one limit. */
export interface LimitUse {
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
