// The public types of `node.transaction`.

import type { CallOptions } from './call-options.ts'

/**
 * The code of a transaction. It runs again after a conflict, so it should do nothing but call actors, send to them and
 * read indexes. `signal` is aborted when this run can no longer commit.
 */
export type TransactionWork<Result> = (transaction: {
  readonly signal: AbortSignal
}) => Result | Promise<Result>

/**
 * Options of `node.transaction`. `timeoutMs` is for all its runs together. With an `idempotencyKey`, a repeat within 24 hours
 * gets the first result, which has to be plain data, and its function does not run.
 */
export type TransactionOptions = Pick<CallOptions, 'timeoutMs' | 'signal' | 'idempotencyKey' | 'keyOwner'>
