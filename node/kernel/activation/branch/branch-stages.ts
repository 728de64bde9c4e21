// How far a branch (branch.ts) has come, and what it allows there.
//
//     open ─▶ voting ─▶ prepared ─▶ ended          a participant that writes
//               └─────▶ decided  ─▶ ended          all writers share one block (local-commit.ts)
//
// Every stage may lead to `ended`. A participant that has only read ends from `open`, and a primary usually from `voting`.

export type BranchStage =
  /** The calls of the attempt run. */
  | 'open'
  /** The change is complete, and only in memory. */
  | 'voting'
  /** The change is in the log, and waits for the primary's decision. */
  | 'prepared'
  /** The change is recorded without a prepare, and its block is not committed yet. */
  | 'decided'
  /** The actor's turn is free again. */
  | 'ended'

interface StageRules {
  readonly next: readonly BranchStage[]
  /** Plain reads wait [reads-wait-for-outcome]. */
  readonly holdsReads: boolean
  /** `anyone`: the branch has promised nothing yet [open-branch-may-end]. `primary`: see [prepared-never-expires]. */
  readonly abortedBy: 'anyone' | 'primary' | 'nobody'
}

export const BRANCH_STAGES: Readonly<Record<BranchStage, StageRules>> = {
  open: { holdsReads: false, abortedBy: 'anyone', next: ['voting', 'ended'] },
  voting: { holdsReads: true, abortedBy: 'anyone', next: ['prepared', 'decided', 'ended'] },
  prepared: { holdsReads: true, abortedBy: 'primary', next: ['ended'] },
  decided: { holdsReads: true, abortedBy: 'nobody', next: ['ended'] },
  ended: { holdsReads: false, abortedBy: 'nobody', next: [] },
}
