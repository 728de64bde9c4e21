// Real processes on one machine with faults: for the tests of this project and of apps that use it.

/** @internal Left out of the declarations. */
import '#node-version'

export type { DeployStep } from './deploy.ts'
export { canFillDisk } from './disk/full.ts'
export type { Front, FrontOptions } from './front.ts'
export type { PeerEvent, PeerSnapshot } from './ipc.ts'
export type { Condition } from './links/condition.ts'
export type { LinkChange, PacketCounts, TestnetLinks } from './links/links.ts'
export { canLosePackets } from './packets/available.ts'
export {
  createTestnet,
  type Testnet,
  type TestnetOptions,
  type TestnetRef,
  type TestPeerOptions,
} from './testnet.ts'
export { isWhole, type PeerView } from './view.ts'
