// The exit codes of all `mesh` commands. They are part of the interface, so a number never changes its meaning.

export const EXIT = {
  ok: 0,
  /** The operation was carried out and failed: a method threw, an unknown actor type, a demo that lost something. */
  failed: 1,
  /** A wrong flag, argument or value. Nothing was done. */
  usage: 2,
  /** No node runs in that data directory, or no testnet in its directory, or it does not answer. */
  notRunning: 3,
  /** The data directory is in use, unreadable, damaged or of another mesh. */
  dataDirectory: 4,
  /** The mesh refused this peer: wrong secret or key, or another version. */
  refused: 5,
  /** The address to listen on is in use. */
  listen: 6,
  /** None of the peers to join answered. */
  join: 7,
  /** The actors module is missing, fails to load, or exports no actor. */
  actorsModule: 8,
  /** Node is too old (bin/mesh.mjs). */
  nodeTooOld: 9,
  /** Not available at present: no majority, no host, or a time-out. A later attempt may work. */
  unavailable: 10,
  /** The peer has stopped, but its hand-over did not finish. */
  notHandedOver: 11,
  /** The actor does not exist, and this command does not create it. */
  notFound: 12,
  /** The export has to begin anew. */
  cursorExpired: 13,
  /** Another actor has that unique value. Nothing was changed. */
  taken: 14,
  /** `mesh check` has found problems. */
  unfit: 15,
  /** A second Ctrl-C, or the first one before an export is whole. */
  interrupted: 130,
} as const

export type ExitCode = (typeof EXIT)[keyof typeof EXIT]

const BY_ERROR_CODE: ReadonlyMap<string, ExitCode> = new Map(
  Object.entries({
    USAGE: EXIT.usage,
    BAD_INPUT: EXIT.usage,
    BAD_ADDRESS: EXIT.usage,
    BAD_INVITE: EXIT.usage,
    BAD_SECRET: EXIT.usage,
    NOT_RUNNING: EXIT.notRunning,
    NO_ANSWER: EXIT.notRunning,
    NOT_ALLOWED: EXIT.notRunning,
    DATA_DIR_IN_USE: EXIT.dataDirectory,
    DATA_DIR_COPIED: EXIT.dataDirectory,
    DATA_DIR_UNREADABLE: EXIT.dataDirectory,
    DATA_DIR_OTHER_MESH: EXIT.dataDirectory,
    DATA_DIR_OTHER_FORMAT: EXIT.dataDirectory,
    DATA_DIR_EMPTY: EXIT.dataDirectory,
    IDENTITY_UNREADABLE: EXIT.dataDirectory,
    SECRET_UNREADABLE: EXIT.dataDirectory,
    WRONG_SECRET: EXIT.refused,
    ROLE_TOO_LOW: EXIT.refused,
    OTHER_MESH: EXIT.refused,
    INCOMPATIBLE_VERSION: EXIT.refused,
    PORT_IN_USE: EXIT.listen,
    JOIN_FAILED: EXIT.join,
    UNREACHABLE: EXIT.join,
    NOT_A_MESH_PEER: EXIT.join,
    NOT_FOUND: EXIT.notFound,
    ACTORS_MODULE: EXIT.actorsModule,
    ACTOR_UNAVAILABLE: EXIT.unavailable,
    MESH_UNAVAILABLE: EXIT.unavailable,
    CALL_TIMEOUT: EXIT.unavailable,
    MAILBOX_FULL: EXIT.unavailable,
    TOO_MANY_KEYS: EXIT.unavailable,
    OVERLOADED: EXIT.unavailable,
    ARCHIVE_TAKEN_OVER: EXIT.unavailable,
    DISK_FULL: EXIT.unavailable,
    QUARANTINED: EXIT.unavailable,
    INDEX_NOT_READY: EXIT.unavailable,
    CURSOR_EXPIRED: EXIT.cursorExpired,
    TAKEN: EXIT.taken,
  }),
)

/** Finds the code for an error. `thrown`: a method threw it, and its code has no meaning for the mesh. */
export const exitCodeOf = (errorCode: string, thrown = false): ExitCode =>
  thrown ? EXIT.failed : (BY_ERROR_CODE.get(errorCode) ?? EXIT.failed)
