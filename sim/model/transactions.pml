/*
 * The commit of a transaction (node/kernel/transaction/coordinator.ts), for the model checker Spin. A method at the primary
 * calls two participants. It writes the first, and writes or only reads the second. It has two attempts.
 *
 * A message is a bit that stays set once it is sent. So it can arrive at any later time, and any number of times. Nobody has
 * to wait for it, which stands for its loss. In a failover, an actor loses what it has only in memory. Its deposed owner
 * still sends and answers, but can make no record durable, and gets no confirmation.
 *
 * `spin -DFAULT=<name>` takes one rule out. transactions.night.test.ts says which assertion each of them breaks.
 */

#define NONE 0
#define PREPARED_EXPIRES 1
#define DEPOSED_ANSWERS 2
#define COMMITS_BEFORE_DURABLE 3
#define IGNORES_UNANSWERED 4
#define KEEPS_NAME 5
#define FORGETS_EARLY 6
#define IGNORES_TOKEN 7
#define NEVER_ASKS 8
#ifndef FAULT
#define FAULT NONE
#endif

#define ATTEMPTS 2
/* Of the primary. Participants may fail over any number of times. */
#define FAILOVERS 2

/* Attempts have the names 1 and 2 [attempt-has-new-name]. Sets of names are bits. */
#define only(name) (1 << (name))
#define has(set, name) (((set) & only(name)) != 0)

typedef Participant {
  byte called;   /* the attempts whose calls may still arrive */
  byte locked;   /* the attempt that has its turn */
  bool asked;    /* a request to prepare has the token of this lock */
  bool prepared; /* durable, and with it `locked` */
  byte applied;  /* durable: the number of changes */
  /* What the primary has heard in its present attempt. `known`: the answer has the token of this lock. */
  bool answered, known, voted
}
Participant at[2];
bool readsSecond;

mtype = { IDLE, CALLING, PREPARING, VALIDATING, WRITING };
mtype phase = IDLE;
byte attempts, name, failovers;
byte committed;    /* durable: the attempt whose record has the primary's change, and the result for a repeat */
byte decision;     /* durable: the same, until the participants have applied it */
byte deposedKnows; /* the attempts that the last deposed owner has decided, or has still open */

/* Messages to the participants, by attempt. The answer to a question for the outcome is such a message, too. */
byte commits, aborts;

#define isWriter(p) (p == 0 || !readsSecond)
#define isOpen(n) (n == name && phase != IDLE)
/* The primary knows only of participants that have answered. */
#define hasVoted(p) (!at[p].answered || at[p].voted)
#define hasApplied(p) (!at[p].prepared || at[p].locked != decision)

inline askToPrepare(p) {
  at[p].asked = at[p].asked || isWriter(p) && at[p].known
}

inline forget(p) {
  at[p].answered = false; at[p].known = false; at[p].voted = false
}

inline endAttempt() {
  forget(0); forget(1); phase = IDLE
}

proctype primary() {
  do
  :: d_step {
      phase == IDLE && !committed && attempts < ATTEMPTS ->
      attempts++;
      name = (FAULT == KEEPS_NAME -> 1 : attempts);
      at[0].called = at[0].called | only(name); at[1].called = at[1].called | only(name);
      phase = CALLING
    }
  :: d_step {
      phase == CALLING && at[0].answered && (at[1].answered || FAULT == IGNORES_UNANSWERED) -> /* [no-half-call-commits] */
      askToPrepare(0); askToPrepare(1); phase = PREPARING
    }
  :: d_step { phase == PREPARING && hasVoted(0) && (readsSecond || hasVoted(1)) -> phase = VALIDATING }
  :: d_step {
      phase == VALIDATING && hasVoted(1) ->
      phase = WRITING;
      commits = commits | (FAULT == COMMITS_BEFORE_DURABLE -> only(name) : 0)
    }
  /* The record is durable [decision-is-one-record], [commit-after-decision]. */
  :: d_step { phase == WRITING -> committed = name; decision = name; commits = commits | only(name); endAttempt() }
  /* [decision-stays-until-applied] */
  :: d_step { decision && (hasApplied(0) && hasApplied(1) || FAULT == FORGETS_EARLY) -> decision = 0 }
  /* A vote against, a time-out or a wound. */
  :: d_step { phase != IDLE && phase != WRITING -> aborts = aborts | only(name); endAttempt() }
  /* A failover loses a record that is not durable yet. The deposed owner may go on, as far as asking for votes. */
  :: d_step {
      failovers < FAILOVERS ->
      failovers++;
      deposedKnows = (FAULT == DEPOSED_ANSWERS -> only(decision) | (phase != IDLE -> only(name) : 0) : 0);
      askToPrepare(0); askToPrepare(1);
      endAttempt()
    }
  od
}

#define me at[p]
/* Only the present owner answers, and only if it will not commit [abort-is-presumed]. */
#define isPresumedAborted(n) (!isOpen(n) && decision != n || deposedKnows && !has(deposedKnows, n))

inline unlock() {
  me.locked = 0; me.asked = false; me.prepared = false; me.known = false
}

proctype participant(byte p) {
  do
  /* A call, or a late copy of it, takes the lock. In the end, no more copies come. */
  :: d_step { !me.locked && has(me.called, 1) -> me.locked = 1 }
  :: d_step { !me.locked && has(me.called, 2) -> me.locked = 2 }
  :: d_step { me.called -> me.called = 0 }
  /* The answer is from the lock that it has now, or else from a lost one, as at a deposed owner. */
  :: d_step { phase == CALLING && !me.answered -> me.answered = true; me.known = me.locked == name && !me.prepared }
  /* A failover, a hand-over or a time-out [open-branch-may-end], [prepared-never-expires]. */
  :: d_step { me.locked && (!me.prepared || FAULT == PREPARED_EXPIRES) -> unlock() }
  /* [vote-proves-lock] */
  :: d_step { me.locked && !me.prepared && (me.asked || FAULT == IGNORES_TOKEN && isWriter(p)) -> me.prepared = true }
  :: d_step { phase == PREPARING && me.prepared && me.known && !me.voted -> me.voted = true }
  :: d_step { phase == VALIDATING && !isWriter(p) && me.known -> me.voted = true; unlock() }
  :: d_step {
      me.prepared && !has(aborts, me.locked) && isPresumedAborted(me.locked) && FAULT != NEVER_ASKS ->
      aborts = aborts | only(me.locked)
    }
  :: d_step { me.prepared && has(commits, me.locked) -> me.applied++; unlock() }
  :: d_step { me.prepared && has(aborts, me.locked) -> unlock() }
  od
}

/* After the decision, a writer has its change once, or has it prepared. Without one, and none under way, it has none. */
#define hasPart(p) (at[p].applied + (at[p].prepared && at[p].locked == committed) == isWriter(p))
#define isAtomic(p) (committed -> hasPart(p) : phase == WRITING || at[p].applied == 0)

/* Spin prints the expression of an assertion that fails, so each rule has a variable with its name. */
hidden byte atomicity, locksEnd;
#define check(rule, condition) rule = (condition); assert(rule)

init {
  atomic {
    if :: readsSecond = true :: readsSecond = false fi;
    run primary(); run participant(0); run participant(1)
  }
  if
  :: d_step { !isAtomic(0) || !isAtomic(1) -> check(atomicity, false) }
  /* Nobody can take another step. */
  :: timeout -> check(locksEnd, !at[0].locked && !at[1].locked && !decision)
  fi
}
