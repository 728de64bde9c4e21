// How long callers may wait while the network is broken in part [available-with-a-majority]: in the simulator, and in real
// processes on a machine that has time for them. Milliseconds.

/** How long the effects of an earlier fault last: a suspicion for at most 2 s, and messages on slow links for longer. */
export const SETTLED_MS = 5000

/** For actors that a fault does not touch. Far longer than a call takes, far shorter than replacing a dead host takes. */
export const UNTOUCHED_MS = 2000

/**
 * For actors of a lost host, while some live peer reaches a majority of the actor's replicas and of the registry's. A
 * silent peer is declared dead after 3 s, a new head takes over one second later, and the actors are back after another
 * one. This has no margin, so one run in a hundred may exceed it.
 */
export const ANSWERED_MS = 5000

/** The same wait in the worst case, in which an election or a recovery needs several attempts. No run may exceed it. */
export const ALWAYS_ANSWERED_MS = 15_000

/** How many of so many seeds or faults may exceed {@link ANSWERED_MS}. Rounded up, because a short run can meet the rare one. */
export const allowedSlow = (count: number): number => Math.ceil(count / 100)

/** For a peer that was cut off, from the moment when its network is repaired. */
export const SERVED_AGAIN_MS = 3000
