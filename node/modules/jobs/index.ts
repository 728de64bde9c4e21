// What the simulator, the testnet and the commands may use of this module.

export { checkJobs } from './declared-jobs.ts'
