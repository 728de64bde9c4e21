// What the simulator, the testnet and the commands may use of this module.

export { MAX_NAME_LENGTH } from './flow.ts'
export {
  MAX_NAMES,
  MAX_RESULT_BYTES,
  MAX_WORKFLOWS,
  storeHead,
  storeSteps,
  WORKFLOW_SECTION,
} from './workflow-table.ts'
