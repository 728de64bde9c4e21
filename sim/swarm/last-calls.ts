// The calls that check a seed after its faults. Two kinds of refusal can be late effects of the faults, and are retried.

import { CodedError } from '../../node/api/errors.ts'
import type { SimMesh, SimPeer } from '../../testnet/in-process/mesh.ts'

/** Repeats a call of that peer after such a refusal. The caller sets the time limit. */
export async function lastCall<Result>(
  { clock }: SimMesh,
  { driver }: SimPeer,
  call: () => Promise<Result>,
): Promise<Result> {
  const pause = (ms: number): Promise<void> => new Promise((resolve) => void clock.set(ms, resolve))
  for (;;) {
    const { boot } = driver
    try {
      return await call()
    } catch (error) {
      const code = error instanceof CodedError ? error.code : undefined
      // If all killed hosts were running this call, it is blamed for their end and quarantined. It works again later.
      if (code === 'QUARANTINED') await pause(1000)
      // A recovery may still end the caller's boot. Then its calls are refused, and it tries again under the next boot.
      else if (code === 'CALL_EXPIRED') while (driver.boot === boot || !driver.admitted) await pause(100)
      else throw error
    }
  }
}
