// Faults that hit one process of a peer that has several. They claim the whole peer, so that no other fault ends it meanwhile.

import type { PeerChild } from '../child.ts'
import { canFreeze } from '../peer.ts'
import type { Testnet } from '../testnet.ts'
import type { PROCESS_FAULT_KINDS } from './plan.ts'
import { type Attack, at, type Choose, one } from './target.ts'

/** `processes` has the holder first. */
const withProcesses =
  (attack: (peer: number, processes: readonly PeerChild[], draw: number) => Omit<Attack, 'peers'>): Choose =>
  (target, draws) => {
    const chosen = one((peer, _, net) => attack(peer, net.peer(peer).processes, draws[1]!))(target, draws)
    const isAlone = typeof chosen !== 'string' && target.net.peer(chosen.peers[0]!).processes.length < 2
    return isAlone ? 'the peer has only one process' : chosen
  }

const killed = (peer: number, child: PeerChild): Omit<Attack, 'peers'> => ({
  begin: () => child.kill(),
  end: (net) => net.addProcess(peer),
})

/** As pm2 does it: each process ends once its replacement serves. Its clients finish first [deploy-drains-first]. */
async function reload(
  net: Testnet,
  peer: number,
  old: readonly PeerChild[],
  started: (peer: number) => void,
) {
  for (const child of old) {
    await net.addProcess(peer)
    started(peer)
    await child.request('rest', undefined)
    await child.stop('leave')
  }
}

export const PROCESS_FAULTS: Readonly<Record<(typeof PROCESS_FAULT_KINDS)[number], Choose>> = {
  'kill-holder': withProcesses((peer, [holder]) => killed(peer, holder!)),
  'kill-process': withProcesses((peer, [, ...others], draw) => killed(peer, at(others, draw)!)),
  'freeze-process': (target, draws) => {
    if (!canFreeze()) return 'this system has no SIGSTOP, with which it is done'
    return withProcesses((_, processes, draw) => ({
      begin: () => at(processes, draw)!.setFrozen(true),
      end: async () => at(processes, draw)!.setFrozen(false),
    }))(target, draws)
  },
  reload: withProcesses((peer, processes, draw) => ({
    // The holder may be the first to go, or the last.
    during: (net, started) => reload(net, peer, draw < 0.5 ? processes : processes.toReversed(), started),
  })),
}
