// What each fault does to a testnet, and how it ends.
//
// - [every-fault-ends] Every fault that began also ends, even if the run is cut short: `healAll` leaves nothing frozen,
//   cut or stopped.
// - [only-minority-away] At most a minority of the peers is away at a time, except for `kill-all` and partitions. With
//   more of them away, no actor could answer, and a run would show nothing else.
// - [harm-only-replicated-disks] A disk is harmed or lost only while every actor has all its copies, because promises
//   hold only while majorities keep their disks.
// - [one-damage-at-a-time] Damage may lie unnoticed. Until its peer has had the time to find it, no other disk is
//   harmed or lost.

import { appendFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { MAX_TIMEOUT_MS } from '../../node/ports/timing.ts'
import { DAMAGES, damageStore } from '../disk/damage.ts'
import { canFillDisk } from '../disk/full.ts'
import type { LinkChange } from '../links/links.ts'
import { canFreeze } from '../peer.ts'
import type { Testnet } from '../testnet.ts'
import { answering, headIn, isWhole, isWholeNow } from '../view.ts'
import { LINK_FAULTS } from './link-faults.ts'
import { LOAD_FAULTS } from './load-faults.ts'
import type { FaultKind } from './plan.ts'
import { PROCESS_FAULTS } from './process-faults.ts'
import { type Attack, at, type Choose, hostsOf, one, others, running, spare } from './target.ts'

/** A fault that happened, or why it did not. */
export interface FaultRecord {
  readonly kind: FaultKind
  /** On the machine's clock. */
  readonly began: number
  ended?: number
  /** When its links were repaired; peers may still have been starting. */
  mended?: number
  /** How long the action during the fault took. */
  tookMs?: number
  /** Peers that were away or cut off because of it. */
  readonly peers: readonly number[]
  /** Actors on these peers when the fault began, as `<type>/<name>`. */
  readonly actors: readonly string[]
  /** The links that it changed, by direction. */
  readonly links: readonly LinkChange[]
  readonly skipped?: string
}

const killed = (peers: readonly number[]): Attack => ({
  peers,
  begin: async (net) => void (await Promise.all(peers.map((peer) => net.kill(peer)))),
  end: (net) => startAll(net, peers),
})

async function startAll(net: Testnet, peers: readonly number[]): Promise<void> {
  await Promise.all(
    peers.filter((peer) => net.peer(peer).state.kind === 'stopped').map((peer) => net.start(peer)),
  )
}

/** A peer has read all its copies of a small store after running this long [one-damage-at-a-time]. */
const SCRUBBED_MS = 45_000

/** Chooses the peer whose disk may be harmed or lost [harm-only-replicated-disks], [one-damage-at-a-time]. */
const oneDisk =
  (attack: (peer: number, draws: readonly number[]) => Omit<Attack, 'peers'>): Choose =>
  (target, draws) => {
    const { net, views, away, harmed } = target
    if (away.size > 0) return 'another fault is under way'
    const seen = answering(views)
    const isMending = seen.some((view) => view.seen.status.warnings.some((text) => text.includes('damaged')))
    if (seen.length < net.peers.length || isMending || !isWholeNow(views))
      return 'replicas are being restored'
    const suspect = seen.find((view) => view.number === harmed && view.seen.status.uptimeMs < SCRUBBED_MS)
    const peer = suspect?.number ?? at(seen, draws[0]!)!.number
    return { ...attack(peer, draws), peers: [peer] }
  }

/** A peer goes for good, and a new one takes its place. */
const replaced = (remove: (net: Testnet, peer: number) => Promise<void>): Choose =>
  oneDisk((peer) => ({
    disk: 'new',
    isReplacing: true,
    begin: (net) => remove(net, peer),
    end: async (net) => void (await net.restart(peer, { wipe: true })),
  }))

/** `before` ends the peer, or lets it run. */
const damaged = (before: (net: Testnet, peer: number) => Promise<void> | void): Choose =>
  oneDisk((peer, draws) => ({
    disk: 'harmed',
    begin: async (net) => {
      await before(net, peer)
      const { dir, logFile } = net.peer(peer)
      const what = damageStore(dir, at(DAMAGES, draws[1]!)!, draws[2]!, draws[3]!)
      appendFileSync(logFile, `${JSON.stringify({ time: Date.now(), msg: `chaos: ${what}` })}\n`)
    },
    end: async (net) => void (await net.restart(peer)),
  }))

/** Asks one peer after the other, because later faults may hit each of them. */
async function expelled(net: Testnet, peer: number): Promise<void> {
  let failure: unknown
  for (const by of others(net, [peer])) {
    try {
      await net.expel(by, peer)
      return
    } catch (error) {
      failure = error
      // An earlier attempt has taken effect, but its peer may have ended with the new secret.
      if ((error as { code?: string }).code === 'NOT_NEEDED') return await net.rotateSecret(by)
    }
  }
  throw failure
}

const CHOOSE: Readonly<Record<FaultKind, Choose>> = {
  ...LINK_FAULTS,
  ...PROCESS_FAULTS,
  ...LOAD_FAULTS,
  kill: one((peer) => killed([peer])),
  'kill-head': (target) => {
    const head = headIn(target.views)
    if (head === undefined || !running(target).includes(head)) return 'the head is unknown'
    return spare(target) < 1 ? 'no more peers can be spared' : killed([head])
  },
  'kill-host-and-head': (target, draws) => {
    const head = headIn(target.views)
    const host = at(
      hostsOf(target).filter((peer) => peer !== head && running(target).includes(peer)),
      draws[0]!,
    )
    if (head === undefined || host === undefined || !running(target).includes(head))
      return 'no head or no host'
    if (spare(target) < 2) return 'no more peers can be spared'
    const whole = answering(target.views).every(({ seen }) => isWhole(seen))
    return whole ? killed([head, host]) : 'replicas are being restored'
  },
  'kill-all': ({ net, away }) =>
    away.size > 0 ? 'another fault is under way' : killed(net.peers.map(({ number }) => number)),
  freeze: (target, draws) => {
    if (!canFreeze()) return 'this system has no SIGSTOP, with which it is done'
    const chosen = one((peer) => ({
      begin: (net) => net.freeze(peer),
      end: async (net) => {
        if (net.peer(peer).state.kind === 'frozen') net.thaw(peer)
      },
    }))
    return chosen(target, draws)
  },
  stop: one((peer) => ({
    begin: async (net) => void (await net.peer(peer).stop('close')),
    end: (net) => startAll(net, [peer]),
  })),
  leave: one((peer) => ({
    begin: (net) => net.leave(peer),
    end: (net) => startAll(net, [peer]),
  })),
  deploy: ({ net, away }) => {
    if (away.size > 0) return 'another fault is under way'
    // It claims all peers, so that no other fault takes a second one away [only-minority-away].
    const peers = net.peers.map(({ number }) => number)
    return {
      peers,
      during: (_net, started) => net.deploy(({ peer }) => started(peer)).finally(() => startAll(net, peers)),
    }
  },
  wipe: replaced((net, peer) => net.kill(peer)),
  expel: replaced(expelled),
  rotate: (target, draws) => {
    if (target.isReplacing) return 'a new peer is about to join with the secret'
    // Other faults may leave the mesh without a head, and then it keeps its secret.
    return one((peer) => ({ during: (net) => net.rotateSecret(peer).catch(() => {}) }))(target, draws)
  },
  'disk-full': (target, draws) => {
    if (!canFillDisk()) return 'this system has no prlimit, with which it is done'
    const chosen = one((peer) => ({
      begin: (net) => net.fillDisk(peer, Math.floor(draws[1]! * MOST_SPARE_BYTES)),
      end: async (net) => void (await net.restart(peer)),
    }))
    return chosen(target, draws)
  },
  'slow-disk': one((peer, draws) => ({
    begin: (net) => net.slowDisk(peer, Math.round(20 * 75 ** draws[1]!)), // 20 to 1500 ms
    end: async (net) => {
      if (net.peer(peer).state.kind === 'running') await net.slowDisk(peer, 0)
    },
  })),
  'hung-disk': one((peer) => ({
    begin: (net) => net.slowDisk(peer, MAX_TIMEOUT_MS),
    end: async (net) => void (await net.restart(peer)),
  })),
  damage: damaged((net, peer) => net.kill(peer)),
  rot: damaged(() => {}),
  'lose-store': oneDisk((peer) => ({
    disk: 'new',
    begin: async (net) => {
      await net.kill(peer)
      rmSync(join(net.peer(peer).dir, 'store'), { recursive: true })
    },
    end: (net) => startAll(net, [peer]),
  })),
}

/** Room for a few records and a part of the next one. */
const MOST_SPARE_BYTES = 16 * 1024

export const choose = (kind: FaultKind): Choose => CHOOSE[kind]
