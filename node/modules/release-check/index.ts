// What the simulator, the testnet and the commands may use of this module.

export {
  type CheckReport,
  type Finding,
  Findings,
  type IndexForecast,
  type Problem,
  type Trial,
} from './findings.ts'
export { Release } from './release.ts'
export type { Outline } from './rows.ts'
