// Every time-out and limit of the protocol, with its unit and its reason. None of them can make anything unsafe
// [safe-without-clocks]; they trade detection time against false alarms and memory.

import { defaultMembershipSettings } from './membership/settings.ts'
import type { MembershipSettings } from './membership/types.ts'

export interface MeshSettings {
  /**
   * How silent peers are detected. The defaults assume round trips below 280 ms. On a slower network, give every peer a
   * `probeTimeoutMs` above the longest round trip, and raise the other timeouts with it. For round trips of 1.4 s, the
   * simulator has tried 2,000, with five times the default of `suspicionMinMs`, `suspicionMaxMs`, `headTimeoutMs`,
   * `candidateStaggerMs`, `stickinessMs` and `stepTimeoutMs`.
   */
  readonly membership: MembershipSettings
  /**
   * A silent peer keeps its shards for this long if its port is open: it computes, collects garbage, or is frozen. Well
   * below the default timeout of calls, so that they outlast a process that never wakes. 0: no extra time.
   * The head's value decides, so give all peers the same.
   */
  readonly busyTimeoutMs: number
  /** The tick of a peer at work (ticks.ts). A tenth of the shortest time-out, so that a time-out is late by 10 % at most. */
  readonly tickMs: number
  /** The head's heartbeat and confirmation round. */
  readonly heartbeatMs: number
  /**
   * If the head makes no progress for this long, others try to take over. Six heartbeats, so that one lost packet does
   * not matter.
   */
  readonly headTimeoutMs: number
  /** Extra wait per rank in ID order, longer than a take-over takes, so that candidates do not get in each other's way. */
  readonly candidateStaggerMs: number
  /** A replica refuses a seal without proof if it has heard the writer within this time. Below headTimeoutMs. */
  readonly stickinessMs: number
  /** How often unanswered messages are repeated. */
  readonly resendMs: number
  /** After this time without a link, messages to a peer are relayed. Long enough for several attempts to reconnect. */
  readonly relayAfterMs: number
  /**
   * A replica that is away for this long is replaced: longer than a quick restart takes, shorter than the likely time to
   * a second failure.
   */
  readonly replicaLostAfterMs: number
  /**
   * After a planned stop, a peer is expected back for this long, and after its return the next stop is. Meanwhile its
   * cold segments are not copied, and load is not rebalanced. Longer than a container takes to restart. 0: no wait.
   * Set it above one step of your rollouts. The head's value decides.
   */
  readonly restartGraceMs: number
  /**
   * The replication factor grows to this as peers join, 3 or 5, or to what a class asks for. Only an operator lowers it,
   * so it should not exceed the smallest size of an autoscaling group. With the option `expect`, that is the default.
   */
  readonly maxCopies: number
  /** After a take-over, peers in the registry that the head has not heard of have this long to appear. */
  readonly absentPeerGraceMs: number
  /** If a step of a take-over or repair has no answer after this time, it is tried in another way. */
  readonly stepTimeoutMs: number
  /** The registry log is compacted by a new term beyond this many blocks, or bytes, because every peer has it in memory… */
  readonly registryMaxBlocks: number
  readonly registryMaxBytes: number
  /** …and a journal continues in a new one beyond this many blocks or bytes, which grow with the data (journal-size.ts)… */
  readonly journalMaxBlocks: number
  readonly journalMaxBytes: number
  /** …and beyond this many times its live size. At 2, half of it is history, and a compaction costs as much as was written. */
  readonly journalGrowth: number
  /**
   * An erasure begins this long after the first deletion since the last one. Laws commonly allow a month. The head's
   * value decides.
   */
  readonly eraseEveryMs: number
  /**
   * The shards of each type, and so the most hosts that share its actors; 32 times as many with `isolation`. Fixed when
   * the cluster is formed.
   */
  readonly shards: number
  /** A store forgets the names of retired logs once it has this many. That takes one sync; until then each costs some 200 bytes. */
  readonly retiredNames: number
  /** Commands in one registry block. */
  readonly commandsPerBlock: number
  /** Bytes of blocks in one message to a follower that is behind. */
  readonly catchUpBytes: number
  /** How many shards the head moves to better owners at the same time; 0: only those that must follow the head. */
  readonly rebalanceMoves: number
  /** The shortest time between two rounds of moves. Callers of a moving shard wait briefly, so few should move at once. */
  readonly rebalanceEveryMs: number
  /**
   * The longest time that a peer takes to leave. Running methods and steps get 80% of it, also when their actor has to move. The
   * default leaves an interrupted call some of its 30 seconds for the next host.
   */
  readonly leaveTimeoutMs: number
  /**
   * If one sync takes this long, the disk counts as failed, and its peer stops. Far more than a slow disk needs, and
   * short enough that calls with the default timeout survive it.
   */
  readonly diskTimeoutMs: number
}

/** The longest wait for slow disks in one step of a take-over, as a multiple of `stepTimeoutMs`. */
export const SLOWEST_STEP = 16

export const defaultMeshSettings: MeshSettings = {
  membership: defaultMembershipSettings,
  busyTimeoutMs: 10_000,
  tickMs: 25,
  heartbeatMs: 250,
  headTimeoutMs: 1500,
  candidateStaggerMs: 300,
  stickinessMs: 1000,
  resendMs: 250,
  relayAfterMs: 1000,
  replicaLostAfterMs: 2500,
  restartGraceMs: 30_000,
  maxCopies: 5,
  absentPeerGraceMs: 4000,
  stepTimeoutMs: 2000,
  registryMaxBlocks: 4096,
  registryMaxBytes: 16 * 1024 * 1024,
  journalMaxBlocks: 65_536,
  journalMaxBytes: 16 * 1024 * 1024,
  journalGrowth: 2,
  eraseEveryMs: 7 * 24 * 3600_000,
  shards: 128,
  retiredNames: 16,
  commandsPerBlock: 256,
  catchUpBytes: 1024 * 1024,
  rebalanceMoves: 4,
  rebalanceEveryMs: 1000,
  leaveTimeoutMs: 30_000,
  diskTimeoutMs: 15_000,
}
