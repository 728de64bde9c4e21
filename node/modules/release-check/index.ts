// What the simulator, the testnet and the commands may use of this module.

export {
  type CheckReport,
  Findings,
  type IndexForecast,
  type ReleaseFinding,
  type ReleaseProblem,
  type ReleaseTrial,
} from './findings.ts'
export type { Release } from './release.ts'
export type { Outline } from './rows.ts'
