// What `node.admin.actors` says about an actor, for tests that have only a reference, and perhaps no node.

import type { ActorHistory, HistoryOptions } from '../../api/history.ts'
import type { ActorStatus } from '../../api/status.ts'
import { invokeOf } from '../call/ref.ts'

export const statusOfRef = (ref: object): ActorStatus | undefined => invokeOf(ref).status!()

export const historyOfRef = (ref: object, options: HistoryOptions = {}): Promise<ActorHistory> =>
  invokeOf(ref).history!(options)
