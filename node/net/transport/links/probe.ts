// The fast path of failure detection: a TCP probe of the port on which a peer listened. If the machine is up and
// nobody listens there, it refuses at once, which proves that the process is gone. Silence proves nothing.
// If the port accepts, the process is there, even if it is too busy to answer.

import net from 'node:net'
import type { ProbeResult } from '../../../../mesh/input.ts'
import type { AddressFilter } from '../address-lists.ts'
import type { TcpTarget } from '../addresses.ts'
import { PROBE_TIMEOUT_MS } from '../limits.ts'

const probeOne = (target: TcpTarget, timeoutMs: number, filter: AddressFilter): Promise<ProbeResult> =>
  new Promise((resolve) => {
    if (!filter.allows(target.host)) return resolve('unknown')
    const socket = net.connect({ ...target, lookup: filter.lookUp }).unref()
    const finish = (result: ProbeResult): void => {
      clearTimeout(timer)
      socket.destroy()
      resolve(result)
    }
    // An answer that arrived while this process was blocked is read first.
    const timer = setTimeout(() => setImmediate(finish, 'unknown'), timeoutMs).unref()
    socket.once('connect', () => finish('accepted'))
    socket.on('error', (error: NodeJS.ErrnoException) =>
      finish(error.code === 'ECONNREFUSED' ? 'refused' : 'unknown'),
    )
  })

export const probe = async (
  targets: readonly TcpTarget[],
  filter: AddressFilter,
  timeoutMs: number = PROBE_TIMEOUT_MS,
): Promise<ProbeResult> => {
  if (targets.length === 0) return 'unknown'
  const probes = targets.map((target) => probeOne(target, timeoutMs, filter))
  const all = Promise.all(probes).then((results): ProbeResult => {
    if (results.includes('accepted')) return 'accepted'
    return results.every((result) => result === 'refused') ? 'refused' : 'unknown'
  })
  // An address that accepts does not wait for silent ones.
  return await Promise.race(
    probes.map(async (each) => ((await each) === 'accepted' ? 'accepted' : await all)),
  )
}
