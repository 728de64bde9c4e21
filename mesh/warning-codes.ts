// The one list of the codes in a node's `warning` event and in `admin.status().warnings`. Whatever raises a warning takes a
// `WarningCode`, so a new code does not compile until it is explained here.

/** For docs/reference/options-and-errors.md, in Markdown. Links are relative to docs/reference/. */
export const WARNINGS = {
  ACTORS_WAIT:
    'actors cannot answer: they wait for the named peers, or for an older release after `mesh actors migrate --to`',
  ARCHIVE_BEGINS: 'the first upload to the archive has taken more than 30 s, so nothing can be restored yet',
  ARCHIVE_BEHIND:
    'the [archive](../operating/backup.md) cannot be written, or its newest restore point is more than 30 s old',
  ARCHIVE_DIFFERS: 'for two minutes, some hosts have lacked the option `archive`, or named another address',
  ARCHIVE_GAP: 'the archive has a new gap without restore points. The warning stays for an hour',
  ARCHIVE_LACKS: 'the newest restore point, or the one that was just restored, lacks changes of some types',
  ARCHIVE_NOT_CLEANED: 'expired objects cannot be deleted from the archive. The upload goes on',
  ARCHIVE_TAKEN_OVER: 'another mesh owns the archive now, or may own it, so this one takes no writes',
  AT_RISK: 'the loss of one more peer, or of a zone or machine, would stop actors or lose data',
  BACKLOG: "compaction or the inventory of journals is so far behind that it takes half of this peer's time",
  BAD_MESSAGE: 'a peer sent a message that makes no sense, and it was dropped',
  BAD_PROOF: 'a peer sent blocks of a log that do not verify',
  BLOCKED:
    "this peer's event loop was blocked for over a second. The warning names the method or the mesh's own work, or says that it was other code",
  BUCKET_LACKS:
    "the archive's bucket has failed this peer's test of writing, conditional writes, listing, reading or deleting",
  COPIED:
    'the data directory was copied from a running or crashed peer, so the last changes may be missing in it',
  COPY_DAMAGED: "this peer's disk has damaged a replica, which is fetched again from another peer",
  DATA_DIR_GONE:
    'the data directory was removed, renamed, unmounted or replaced. `STOPPED` follows. A restart would find no data there, or other data',
  DEAD_LETTERS:
    'background work has failed for good, and waits to be retried or dropped: see `mesh dead-letters`',
  DENIED: 'a connection was closed because of `allow` or `deny`',
  DISK_FILLS: 'a disk has less than 2.5 times its reserve left, or will be full within 12 hours',
  DISK_FULL: 'a disk has only its reserve left, so new data is refused',
  EXPELLED: 'a peer was refused because it has been expelled',
  FORKED: 'a peer was refused because it follows another history of this mesh',
  GARBAGE: 'a peer sent bytes that cannot be decoded, and its stream was closed',
  HEAD_CHANGES: 'the head was lost three times within two minutes. The hand-overs of a rollout do not count',
  INCOMPATIBLE_VERSION:
    'a peer was refused because the two releases of actor-mesh have no common mesh version',
  HOT_KEY:
    "one [placement key](../guide/placement.md#placement-keys) has most of this peer's calls, and at least 500 a second",
  INVITE_EXPIRED: 'a peer was refused because its invite has expired',
  INVITE_USED: 'a peer was refused because its invite is used up',
  INVITE_WITHDRAWN: 'a peer was refused because its invite was withdrawn',
  KEY_PENDING: 'a class has a new placement key, which is not in force yet. Its actors work as before',
  LONG_CALL:
    'a method has run for over 5 s and three times as long as usual, or a transaction has held an actor for over 5 s. Methods that compute in a worker, make checkpoints or wait for such a method do not count',
  LONG_MAILBOX: 'at least ten calls wait for one actor, the first of them for over 2 s',
  NO_LINK: 'this peer has no link to another running peer: see `mesh doctor`',
  NO_MAJORITY: 'the registry has no quorum until the named peers return',
  NOT_HANDED_OVER:
    'this peer leaves without a hand-over, so the others recover its actors from their replicas',
  NOT_READY: 'calls have waited for over 5 s because their actor cannot be loaded',
  NOT_SAVED: "calls have waited for over 5 s for their actor's replicas",
  OLDER_DISK:
    "this peer's data directory is older than the one that the mesh knows, as after restoring a copy or a volume snapshot",
  ONE_RELAY: 'peers [behind routers](../operating/networks.md) depend on a single relay',
  OTHER_MESH: 'a peer was refused because it belongs to another mesh',
  PAUSED:
    'the mesh was restored, and its sends, alarms, jobs, workflows and half-done calls wait for `mesh resume`',
  PEER_BUSY:
    'another peer, or the holder of this data directory, does not answer, although its process exists',
  REFUSED: 'a peer is still being refused, after `FORKED` or `OTHER_MESH`',
  RELAY_LOST: 'peers [behind routers](../operating/networks.md) have lost their relay',
  RELEASE_FAILS:
    'a class, its migration or an index fails for more than a tenth of the stored states: stop the rollout',
  REMOVED_FEATURE:
    'the mesh has data of a feature that 0.4 or 0.5 had: consumers, or encrypted records. The warning says what to do',
  RESCUE: 'the registry was [rescued](../operating/rescue.md)',
  RETENTION_FAILED:
    'this peer cannot use `retained/` in its data directory, so [histories](../guide/history.md) may end early. Nothing else is affected',
  STALLED: 'the stream to a peer made no progress, and was closed',
  STATE_FILLS: 'an actor has more than half of [the memory that one may take](../guide/state.md#limits)',
  STOPPED:
    'the node closes: its disk has failed, hangs, is gone or is a copy, it was expelled, or it has found a bug in itself. A hung disk also blocks `process.exit`, so end the process with `SIGKILL` after `closed`',
  STRANGERS: 'a connection was closed because too many others have not proven the secret yet',
  THREAD_POOL_FULL:
    "this peer's reads and writes wait behind other jobs in the thread pool of Node.js. Run fewer at once, or raise `UV_THREADPOOL_SIZE`",
  TOO_MANY_OPEN_FILES: 'this peer waits for a file descriptor',
  TYPE_WITHOUT_CLASS: 'actors, or the shards of deleted ones, wait for a class that no peer has',
  UNFIT_STATES:
    'a few states of a type cannot be migrated, or an index cannot make their rows. All other actors work',
  VISITOR:
    'a peer has joined without saying whether it [keeps replicas](../operating/servers.md). Its own log says so at once, the others after a minute',
  WRONG_CLOCK: "a peer's clock is ten seconds or more from the mesh's time",
  WRONG_SECRET: 'a peer was refused because it has another secret',
}

export type WarningCode = keyof typeof WARNINGS
