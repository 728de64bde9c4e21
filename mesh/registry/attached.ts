// The processes that make their calls through the holder of their data directory (docs/adr/0078).
//
// A worker calls `add` through the holder, which is killed. The worker repeats the call through the next holder. Under that
// one's boot it would be a new call, and count twice. So the worker is a caller of its own, with an ID like that of a boot.
//
// - [attached-outlives-holder] Such a caller stays live when the boot that has listed it ends. So actors keep its results.
// - [detached-is-final] It is listed once, under a new ID. When it is off the list, actors refuse its calls and forget its
//   results. So dropping one too early can fail its open calls, but never doubles one.

import { type BootId, peerOfBoot } from '../ids.ts'
import type { RegistryTable } from './state.ts'
import type { CommandResult } from './types.ts'

/** For each peer. More than a machine has cores, so only the IDs of killed processes are pushed out. */
export const MOST_ATTACHED = 512

export function attach({ attached, peers }: RegistryTable, caller: BootId): CommandResult {
  attached.add(caller)
  if (attached.size <= MOST_ATTACHED) return { ok: true }
  const ofPeer = [...attached].filter((each) => peerOfBoot(each) === peerOfBoot(caller))
  if (ofPeer.length > MOST_ATTACHED) attached.delete(ofPeer[0]!)
  // A machine that has vanished has no holder to take its processes off the list.
  for (const each of attached) if (!peers.has(peerOfBoot(each))) attached.delete(each)
  return { ok: true }
}

export function detach({ attached }: RegistryTable, caller: BootId): CommandResult {
  attached.delete(caller)
  return { ok: true }
}
