// What the simulator, the testnet and the commands may use of this module.

export { storeHead, storeSteps, WORKFLOW_SECTION } from './workflow-table.ts'
