// A server has to answer the requests that it has accepted before its peer leaves, whoever has asked for the leave: a signal, the
// app, `mesh leave` or `mesh members remove`.

/** The key of {@link Drainable}'s method. */
export const BEFORE_LEAVE = Symbol.for('actor-mesh.beforeLeave')

/** `process`: only this process ends. `member`: all processes of the data directory do. */
export type LeaveScope = 'process' | 'member'

export interface Drainable {
  /** `drain` runs once, while the node still serves calls. The leave waits up to `settings.leaveTimeoutMs` for it. */
  [BEFORE_LEAVE](drain: (scope: LeaveScope) => Promise<unknown>): void
}
