// What the holder of a data directory and its attached processes ask each other, beside the packets of the mesh (ADR 0078).

import { VersionedProtocol, type VersionOffer } from '../../mesh/versions.ts'
import type { NodeStatus } from '../api/admin.ts'
import type { OperationName } from '../ops/operations.ts'
import type { MachineIdentity } from '../peer/attached-node.ts'
import type { SuccessionCandidate } from './succession.ts'

/** A change here that an earlier release would misread needs a mesh version (ADR 0026). */
export const ATTACH_PROTOCOL = new VersionedProtocol(6)

export interface Hello extends VersionOffer {
  /** The end of the process's peer ID. */
  readonly nonce: string
  readonly candidate: SuccessionCandidate
  readonly hasArchiveKey: boolean
  /** That of its invite. */
  readonly meshId: string | undefined
}

/** The answer to `hello`. */
export interface HolderWelcome {
  readonly machine: MachineIdentity
  /** The machine is a visitor, so its processes run no actors unless their options say so [replicas-are-declared]. */
  readonly isVisitor: boolean
  readonly view: HolderView
}

/** Why a process may not attach. It makes the error itself. */
export type Refusal = 'version' | 'key' | 'mesh'

/** What only the holder knows. An attached process needs it for methods that answer at once. */
export interface HolderView {
  readonly status: NodeStatus
  readonly dashboard: string | undefined
}

/** What a process tells each holder after the welcome, when it begins to end, and when its attached peer has ended. */
export interface ProcessState {
  /** Its attached peer runs actors. That of a server does not if the machine is a visitor, or the directory another user's. */
  readonly hosts: boolean
  readonly isEnding: boolean
  readonly hasHandedOver: boolean
}

export interface Standing {
  /** How many processes come before this one in the succession. Infinity if it must not take over. */
  readonly place: number
  /** The processes of the machine that run actors, with the holder. They share its memory. */
  readonly hosts: number
  /** Whether a further attached process runs actors, and stays. */
  readonly hasOtherServers: boolean
}

/** What a holder tells an attached process. */
export interface Notices {
  readonly view: HolderView
  readonly standing: Standing
  /**
   * `process`: the holder ends on purpose. `member`: an operator ends the peer, so all its processes go. The answer to that comes
   * when the process has handed over.
   */
  readonly ending: 'process' | 'member'
  /** The data directory is gone, so no process may take it over. The text says what has happened. */
  readonly gone: string
}

/** An operation that needs the data directory. `options` is its last argument, if that had a signal or an `onProgress`, which the channel carries. */
export interface HolderOperation {
  readonly name: OperationName
  readonly args: readonly unknown[]
  readonly options: object | undefined
  readonly hasProgress: boolean
}

/** The code with which a holder that is ending refuses an operation that it has not begun. */
export const ASK_NEXT_HOLDER = 'ASK_NEXT_HOLDER'
