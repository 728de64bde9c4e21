// The membership's time-outs and limits, each with its unit and its reason. None of them can make anything unsafe
// [safe-without-clocks]: they trade detection time against false alarms, traffic and memory.

import type { MembershipSettings } from './types.ts'

/**
 * How long until a peer that fell silent (cable pulled) is dead, or busy (tcp-probes.ts), in everybody's view, with n
 * peers, T = probeIntervalMs, P = probeTimeoutMs:
 *
 *   first probe   everybody probes one member per T in a shuffled round, so a member is probed once per T on average.
 *                 99 % of silences are met by a probe within (n-1)·T·(1 - 0.01^(1/(n-1))): 2.7 T with n = 5, 4.1 T with
 *                 n = 20, never more than 4.6 T however large the mesh.
 *   that probe    P directly + INDIRECT_WAIT·P through others                                        = 2.5 P
 *   suspicion     a suspicion makes about four others probe at once; they confirm it one probe (2.5 P) later, and then
 *                 it lasts suspicionMinMs from its beginning                                          = max(2.5 P, min)
 *
 * With T = 200, P = 280 and min = 1000: 0.55 + 0.7 + 1.0 = 2.3 s (n = 5), 0.82 + 0.7 + 1.0 = 2.5 s (n = 20); 25 ms ticks
 * and gossip add about 0.1 s. The other way round: a peer is declared dead only after 2.5 P + min = 1.7 s in which it
 * sent no pong and no refutation, several times the stalls of several hundred milliseconds that a busy two-core machine
 * shows; and a peer that stalls itself suspects no other (health.ts). No peer can confirm in a mesh of two: max, 2 s,
 * applies.
 *
 * Traffic: 5 pings and 5 pongs a second sent per peer, in any size of mesh.
 */
export const defaultMembershipSettings: MembershipSettings = {
  probeIntervalMs: 200,
  probeTimeoutMs: 280,
  indirectProbes: 3,
  suspicionMinMs: 1000,
  suspicionMaxMs: 2000,
  holdDownMs: 3000,
  // Gossip is at most seconds old, a partition lasts minutes. A peer that was away longer returns through a new connection.
  forgetAfterMs: 600_000,
}

/** An indirect probe travels four hops instead of two, through a peer that waits `probeTimeoutMs` itself. */
export const INDIRECT_WAIT = 1.5

/** Confirmations of a suspicion that bring it to its minimum: two others, with their own paths, failed as well. */
export const CONFIRMATIONS = 2

/** The shortest time between two TCP probes of the port of a silent peer. */
export const TCP_PROBE_EVERY_MS = 250
/** A TCP probe may take this many probe time-outs. It needs one round trip, as a ping does. */
export const TCP_PROBE_WAIT = 2
/** TCP probes of all peers during one silence. A listening socket queues 128 connections on macOS, and 511 on Linux. */
export const MOST_TCP_PROBES = 100

/** For this long after its event loop was blocked or its line was full, a peer says so in its pongs. The pings that waited are read by then. */
export const EXCUSE_MS = 500

/** The link to a peer that has been dead for this long is replaced. If the link worked, the peer would have refuted its death. */
export const DEAD_LINK_MS = 2000

/** After a partition, peers reconnect within this time, one by one, because dialling a silent address is slow. */
export const LOOK_AGAIN_MS = 2000

/** A live peer is reported as unreached this long after its link was lost, when several attempts to reconnect have failed… */
export const UNREACHED_MS = 1000
/** …or after this time if there never was a link, because the first one takes longer on a busy machine. */
export const NEVER_REACHED_MS = 5000

/**
 * The number of unreached peers in every ping, at 60 bytes each. A peer that is left out of one list has its own list,
 * with the other one in it.
 */
export const MAX_UNREACHED = 8
/** The same for relayed links, at 120 bytes each. Either end may name a link, so all are known among 33 peers. */
export const MAX_RELAYED = 16

/** About this many of the peers that hear of a suspicion probe the suspect at once, in any size of mesh. */
export const PROMPT_PROBERS = 4

/**
 * Rumours in one ping or pong, beside the sender's own fact: at about 400 bytes each a message stays within two
 * network packets, and a change still reaches a 100-peer mesh in a few rounds should all gossip be lost.
 */
export const RUMOURS_PER_MESSAGE = 4

/** A rumour is sent this many times log2(mesh size): SWIM's bound for reaching everybody with high probability. */
export const RUMOUR_REPEATS = 3

/** The number of rumours to send. Beyond it the oldest go, and the comparison of whole views spreads them instead. */
export const MAX_RUMOURS = 256

/**
 * Members in one table. Every peer keeps a connection to every other, which ends far below this; at about 1.3 KB a
 * member a flood of invented peers costs 26 MB and then nothing more.
 */
export const MAX_MEMBERS = 20_000

/** Probes on behalf of others at a time. Each takes one probe time-out. More than this is abuse, and gets no answer. */
export const MAX_RELAYS = 1000

/** Facts in one message of a view: about 400 KB, so that a view never delays a ping for long. */
export const FACTS_PER_VIEW = 1000

/**
 * How many long views can be received at a time. Their parts follow each other at once, and few peers compare views at
 * the same moment.
 */
export const MAX_PARTIAL_VIEWS = 8

/** How often a peer compares its whole view with a random peer, which repairs what gossip has lost. */
export const ANTI_ENTROPY_MS = 30_000

/** How often a peer tells one connected member that it considers it dead. Otherwise two halves of a mesh would never meet again. */
export const GREET_MS = 2000

/** If a peer sends messages while it is considered suspect or dead, it is told so, at most this often. */
export const NUDGE_MS = 500

/** Own facts are published at most this often. So two peers that claim the same identity cost 10 messages a second. */
export const SELF_PUBLISH_GAP_MS = 100

/** A peer that was alone publishes itself again after this: gossip needs a moment to form after the first connection. */
export const REPUBLISH_MS = 1500

/** How often departed members are checked, to forget the oldest. */
export const SWEEP_MS = 5000

/**
 * Up to this many peers announce their updates at once. In larger meshes, each waits for a random time of up to
 * ANNOUNCE_SPREAD_MS per peer, and stays silent if another one was first. So only a few publish a death.
 */
export const ANNOUNCE_AT_ONCE = 8
export const ANNOUNCE_SPREAD_MS = 5
export const ANNOUNCE_SPREAD_LIMIT_MS = 500
/**
 * In a small mesh, each peer sees the end of a process by itself, unless it had no link. So this update waits once to
 * twice this long. Signing and checking it would take CPU time from the recovery.
 */
export const ANNOUNCE_END_MS = 200

/** A holder pings each attached process this often. The end of a process needs no ping: its socket closes. */
export const ATTACHED_PING_MS = 500
/** After this silence, an attached process gets no new shards. A machine is found to be busy about as soon. */
export const ATTACHED_BUSY_MS = 1500
/** The time for a process to take a data directory over: it opens the store after a crash, and dials the other machines. */
export const TAKE_OVER_MS = 5000
/** More processes than a machine has cores, with room for a reload and for scripts. */
export const MAX_ATTACHED = 512
