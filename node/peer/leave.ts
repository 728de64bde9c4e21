// A planned stop, up to the moment when the node closes. The work that is under way comes first, while this peer is
// still a full member: its calls need its boot, and its actors may have nowhere to go. Then the protocol hands the
// actors over (mesh/leaving.ts). All of it together takes at most `leaveTimeoutMs`.
//
// - [slow-work-holds-only-its-shard] If that first work is slow, the other actors move meanwhile. One long step would otherwise use
//   up the time, while new methods keep beginning here, and the deadline would interrupt all of those.
// - [stop-defers-nothing] When a leave or a close begins, the changes that relaxed durability have deferred are written, and no
//   later change is deferred. The end of the stop would be too late: a slow call or `onDeactivate` can last until the others
//   have sealed this peer's journals, or have stopped themselves.

import type { MeshDriver } from '../driver/driver.ts'
import { WORK_SHARE } from '../kernel/activation/shared/drain.ts'
import type { Runtime } from '../runtime.ts'

export async function leave(driver: MeshDriver, runtime: Runtime): Promise<void> {
  const { leaveTimeoutMs } = driver.settings
  const began = driver.now
  void driver.announceStop() // at once, because a process manager may not wait for the end
  await runtime.finishCalls(leaveTimeoutMs * WORK_SHARE)
  await driver.leave(driver.now - began)
  await runtime.finishMethods(began + leaveTimeoutMs - driver.now)
}
