/*
 * How the registry changes its term and its replicas (mesh/head/candidate.ts, mesh/logs/promises.ts), for the model
 * checker Spin. Four stores, three replicas for each log, two changes of term, and three candidates.
 *
 * A step is one request at one replica, with its answer. Anybody may pause for ever between two steps. That stands for
 * late and lost messages, for crashes, and for a lost disk, whose successor is another store. Replicas sync before they
 * answer, so a restart changes nothing.
 *
 * `spin -DFAULT=<name>` takes one rule out. terms.night.test.ts says which assertion each of them breaks.
 */

#define NONE 0
#define IGNORES_ACCEPTED 1
#define BREAKS_PROMISE 2
#define VOTES_ON_FORGOTTEN 3
#define FORGETS_NEWEST 4
#define SNAPSHOT_ON_ONE 5
#define APPENDS_AFTER_SEAL 6
#define REPLACED_REPLICA_VOTES 7
#define REFUSES_UNSEEN 8
#ifndef FAULT
#define FAULT NONE
#endif

#define STORES 4
#define TERMS 2
#define CANDIDATES 3

/* Sets of stores are bits. Two of three replicas are a majority. */
#define only(s) (1 << (s))
#define has(set, s) (((set) & only(s)) != 0)
#define isMajority(set) (((set) & ((set) - 1)) != 0)

/* The lengths of a copy: a log begins with a snapshot, and its head appends one command. */
#define SNAPSHOT 1
#define COMMAND 2

/* A proposed log: who wrote it, and how much of the log before it is in its snapshot. */
#define proposal(writer, length) ((writer) * 4 + (length))
#define continues(log) ((log) % 4)

/* All zero: the store has never seen the log, or has forgotten it. A promise also seals the copy. */
typedef Copy { byte length; byte promised; byte acceptedBallot; byte accepted }
Copy copies[TERMS * STORES];
#define copy(t, s) copies[(t) * STORES + (s)]
byte pointer[STORES];

byte newest;              /* the newest chosen term */
byte first;               /* so many candidates compete for the first term, the others for the second */
byte replicas[TERMS];
byte successor[TERMS];
byte acknowledged[TERMS]; /* the replicas from which the head has heard that they have its command */

#define isUnseen(t, s) (copy(t, s).length == 0 && copy(t, s).promised == 0)
#define isAsked(t, s) (has(replicas[t], s) || FAULT == REPLACED_REPLICA_VOTES && has(replicas[0], s))
/* A replica votes with an empty copy on the log of its pointer. Older ones it may have forgotten [no-vote-on-forgotten-log]. */
#define votes(t, s) (!isUnseen(t, s) || FAULT == VOTES_ON_FORGOTTEN || t == pointer[s] && FAULT != REFUSES_UNSEEN)

/* Spin prints the expression of an assertion that fails, so each rule has a variable with its name. */
hidden byte oneSuccessor, snapshotIsFound, commitsSurvive, everyReplicaVotes, i;
#define check(rule, condition) rule = (condition); assert(rule)

inline checkCommits(t) {
  check(commitsSurvive, !successor[t] || !isMajority(acknowledged[t]) || continues(successor[t]) == COMMAND)
}

inline anyStore(s) {
  if :: s = 0 :: s = 1 :: s = 2 :: s = 3 fi
}

/*
 * The second log gets its replicas, of which a majority has the snapshot [snapshot-before-proposal]. Nobody else uses a log before it
 * is chosen, so the model leaves this choice until then. `s` lacks the snapshot. The first replicas are alike, so there
 * are three cases: all stay, or one is replaced and `s` is an old replica, or the new one.
 */
inline beginSecondLog(s) {
  if
  :: replicas[1] = replicas[0]; s = 0
  :: replicas[1] = only(1) | only(2) | only(3); if :: s = 1 :: s = 3 fi
  fi;
  d_step {
    for (i : 0 .. STORES - 1) {
      copy(1, i).length = (has(replicas[1], i) && (FAULT == SNAPSHOT_ON_ONE -> i == s : i != s) -> SNAPSHOT : 0)
    }
    skip
  }
}

/* Takes over term `t`, and does not notice if others have done so long ago. */
proctype candidate(byte t; byte ballot) {
  byte s, answers, longest, highest, log;

sealing:
  atomic {
    t <= newest;
    anyStore(s);
    check(everyReplicaVotes, t != pointer[s] || !has(replicas[t], s) || votes(t, s));
    if
    :: isAsked(t, s) && !has(answers, s) && votes(t, s) && ballot >= copy(t, s).promised ->
      copy(t, s).promised = ballot;
      answers = answers | only(s);
      longest = (copy(t, s).length > longest -> copy(t, s).length : longest);
      if
      :: copy(t, s).acceptedBallot > highest && FAULT != IGNORES_ACCEPTED -> /* [adopt-highest-accepted] */
        highest = copy(t, s).acceptedBallot;
        log = copy(t, s).accepted
      :: else
      fi
    :: else
    fi;
    s = 0; /* Values that are no longer needed would multiply the states. */
    if :: !isMajority(answers) -> goto sealing :: else fi;
    log = (log -> log : proposal(ballot, longest));
    check(snapshotIsFound, continues(log) >= SNAPSHOT);
    answers = 0; longest = 0; highest = 0
  }

accepting:
  atomic {
    anyStore(s);
    if
    :: isAsked(t, s) && !has(answers, s) && votes(t, s) && (ballot >= copy(t, s).promised || FAULT == BREAKS_PROMISE) ->
      copy(t, s).promised = ballot;
      copy(t, s).acceptedBallot = ballot;
      copy(t, s).accepted = log;
      answers = answers | only(s)
    :: else
    fi;
    s = 0;
    if :: !isMajority(answers) -> goto accepting :: else fi;
    check(oneSuccessor, !successor[t] || successor[t] == log);
    successor[t] = log;
    checkCommits(t);
    if :: newest == 0 && first < CANDIDATES -> beginSecondLog(s) :: else fi;
    newest = (t == newest -> t + 1 : newest);
    s = 0; answers = 0; log = 0
  }
}

/* The head of that term, which may have been replaced, sends a replica its next block. So absent replicas catch up. */
#define mayAppend(t, s) (has(replicas[t], s) && t >= pointer[s] && copy(t, s).length < COMMAND && \
  (!copy(t, s).promised || FAULT == APPENDS_AFTER_SEAL))
inline append(t, s) {
  copy(t, s).length++;
  acknowledged[t] = acknowledged[t] | (copy(t, s).length == COMMAND -> only(s) : 0);
  checkCommits(t)
}

/* The store learns of the next term, and forgets the older log as early as it may [forget-only-below-mark]. */
inline learn(s) {
  pointer[s]++;
  for (i : 0 .. TERMS - 1) {
    if
    :: i < pointer[s] || FAULT == FORGETS_NEWEST ->
      copy(i, s).length = 0; copy(i, s).promised = 0; copy(i, s).acceptedBallot = 0; copy(i, s).accepted = 0
    :: else
    fi
  }
  skip
}

proctype store(byte s) {
  do
  :: d_step { mayAppend(1, s) -> append(1, s) } /* The first log would add no other case. */
  :: d_step { pointer[s] < newest -> learn(s) }
  od
}

init {
  byte n;
  atomic {
    replicas[0] = only(0) | only(1) | only(2);
    for (n : 0 .. 2) { copy(0, n).length = SNAPSHOT }
    for (n : 0 .. STORES - 1) { run store(n) }
    select (first : 1 .. CANDIDATES);
    for (n : 1 .. CANDIDATES) { run candidate((n <= first -> 0 : 1), n) }
  }
}
