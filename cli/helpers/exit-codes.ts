// The exit codes of all `mesh` commands. They are part of the interface, so a number never changes its meaning.

export const EXIT = {
  /** Done. */
  ok: 0,
  /** The operation failed: a method threw, a type is unknown, the demo lost something, the output cannot be written, or a node had to stop. */
  failed: 1,
  /** A wrong flag, argument or value. Nothing was done. */
  usage: 2,
  /** No node runs in that data directory, or no testnet in its directory, or it does not answer. */
  notRunning: 3,
  /** The data directory is in use, a copy, unreadable, damaged or of another mesh. */
  dataDirectory: 4,
  /** The mesh refused this peer: wrong secret or key, too low a role, or another version. */
  refused: 5,
  /** The address to listen on is in use. */
  listen: 6,
  /** A first join failed: none of the peers answered within `--join-timeout`. */
  join: 7,
  /** The actors module is missing, fails to load, or exports no actor. */
  actorsModule: 8,
  /** Node.js is too old. */
  nodeTooOld: 9, // bin/mesh.mjs has the number, too.
  /** Not available at present: no majority, no host, or a time-out. A later attempt may work. */
  unavailable: 10,
  /** The peer has stopped, but its hand-over did not finish. Wait for `/readyz` before you stop the next one. */
  notHandedOver: 11,
  /** The actor does not exist, and this command does not create it. */
  notFound: 12,
  /** The cursor has expired. Discard the export, and begin again without `--after`. */
  cursorExpired: 13,
  /** Another actor has that unique value, so the change that needed it was refused. */
  taken: 14,
  /** `mesh check` has found problems. */
  unfit: 15,
  /** Ctrl-C or SIGTERM has ended the command early. Its message says whether the work goes on. */
  interrupted: 130,
  /** The reader of the output has ended before the command, as `head` does. A server goes on instead. */
  outputClosed: 141,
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
    OUTPUT_CLOSED: EXIT.outputClosed,
  }),
)

interface Circumstances {
  /** A method threw the error, so its code has no meaning for the mesh. */
  readonly thrown?: boolean
  /** Something was or may have been done before the error. */
  readonly hasBegun?: boolean
}

export function exitCodeOf(errorCode: string, { thrown, hasBegun }: Circumstances = {}): ExitCode {
  const code = BY_ERROR_CODE.get(errorCode) ?? EXIT.failed
  // The code for a wrong value promises that nothing was done.
  return thrown || (hasBegun && code === EXIT.usage) ? EXIT.failed : code
}
