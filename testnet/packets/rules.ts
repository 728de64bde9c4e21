// The rules by which the kernel drops and delays packets in the router between the peers: nftables and queues of `tc`.
// Nobody learns of a dropped packet, as on a real cable.

import type { Condition } from '../links/condition.ts'

export interface End {
  readonly peer: number
  readonly address: string
}

/** One direction between two peers. */
export interface PacketPath {
  readonly from: End
  readonly to: End
  readonly condition: Condition
}

const TABLE = 'mesh'
const CHAIN = 'links'
const COUNTER = 'lost'
const PARTS = 1000

/** Created once; the counter survives every change of the rules. */
export const FOUNDATION = `table ip ${TABLE} {
  counter ${COUNTER} { }
  chain ${CHAIN} { type filter hook forward priority filter; }
}
`
export const SHOW_COUNTER = ['-j', 'list', 'counter', 'ip', TABLE, COUNTER] as const

/**
 * Makes each peer look like a container with a published port. Others reach this port, and nothing else, at the address
 * of the container's host. Packets from the peer carry the host's address too. Replaces the rules before.
 */
export const publish = (
  peers: readonly { readonly inside: string; readonly host: string }[],
  port: number,
): string => {
  const rulesOf = (rule: (peer: (typeof peers)[number]) => string): string =>
    peers.map((peer) => `    ${rule(peer)}\n`).join('')
  return `add table ip published
delete table ip published
table ip published {
  chain there {
    type nat hook prerouting priority dstnat;
${rulesOf(({ inside, host }) => `ip daddr ${host} tcp dport ${port} dnat to ${inside}`)}  }
  chain back {
    type nat hook postrouting priority srcnat;
${rulesOf(({ inside, host }) => `ip saddr ${inside} snat to ${host}`)}  }
  chain unpublished {
    type filter hook forward priority filter - 1;
    ct state new ct status dnat accept
    ct state new drop
  }
}
`
}

/** Packets are queued by the number of the peer that sent them, from 1: each has its own class. */
const queueOf = (from: number): string => `1:${from + 1}`

/** The rules of all directions, which replace the current ones at one moment. */
export function rules(ways: readonly PacketPath[]): string {
  const lines = ways.flatMap(({ from, to, condition }) => {
    const { cut, loss } = condition
    const packets = `ip saddr ${from.address} ip daddr ${to.address}`
    const share = cut || loss === 1 ? '' : ` numgen random mod ${PARTS} < ${Math.round(loss * PARTS)}`
    return [
      ...(cut || loss > 0 ? [`${packets}${share} counter name ${COUNTER} drop`] : []),
      ...(isSlow(condition) ? [`${packets} meta priority set ${queueOf(from.peer)}`] : []),
    ]
  })
  const added = lines.map((rule) => `add rule ip ${TABLE} ${CHAIN} ${rule}\n`)
  return `flush chain ip ${TABLE} ${CHAIN}\n${added.join('')}`
}

export const isSlow = ({ delayMs, bytesPerSecond }: Condition): boolean =>
  delayMs > 0 || Number.isFinite(bytesPerSecond)

/** Bits per second of a link that is only delayed. */
const FAST = 1e10
/** Share by which each delay varies. */
const JITTER = 0.2

/** The `tc` commands for the slow directions to one peer, whose cable is this device. The device must have no queues yet. */
export function queues(device: string, ways: readonly PacketPath[]): string {
  const classes = ways.flatMap(({ from, condition: { delayMs, bytesPerSecond } }) => {
    const rate = Number.isFinite(bytesPerSecond) ? Math.round(bytesPerSecond * 8) : FAST
    return [
      `class add dev ${device} parent 1: classid ${queueOf(from.peer)} htb rate ${rate}bit`,
      ...(delayMs > 0
        ? [
            `qdisc add dev ${device} parent ${queueOf(from.peer)} netem delay ${delayMs}ms ${Math.round(delayMs * JITTER)}ms`,
          ]
        : []),
    ]
  })
  return [`qdisc add dev ${device} root handle 1: htb`, ...classes, ''].join('\n')
}
