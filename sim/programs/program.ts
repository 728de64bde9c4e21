// A program is a tree of the things that users write in their methods, and a list of faults. It is plain JSON, so a failure can be
// printed, shrunk and run again.
//
//     call1 Plain/0a                the app calls an actor, whose method
//       read2 Plain/1a              reads a second one,
//       call3 Plain/1a  catches     calls it, and catches the error of
//         throw4
//       send5 Plain/1b              and sends to a third
//     crash at call3, after 12 events
//
// grammar.ts draws programs, link.ts gives their operations actors, script.ts carries those out, and oracle.ts judges the result.

export type OpKind =
  // Requests to other actors
  | 'call'
  | 'send'
  | 'read'
  | 'kv'
  // A read that only every other run makes, and a write with another argument in each run. Both have `replay: false`.
  | 'cache'
  | 'tally'
  // `node.createActor`
  | 'create'
  // What an actor does to itself
  | 'alarm'
  | 'flow'
  | 'step'
  | 'cancel'
  | 'big'
  | 'checkpoint'
  | 'delete'
  // JavaScript
  | 'all'
  | 'race'
  // Two workers take the operations of its script from one list.
  | 'pool'
  | 'seq'
  | 'helper'
  // Only every other run carries out its script.
  | 'maybe'
  | 'nap'
  | 'throw'
  // A request to a service outside the mesh
  | 'pay'
  // What only the app does
  | 'transaction'
  | 'message'
  | 'job'
  // A job of a `PoolWorker`, whose only input is the script.
  | 'work'

/** One operation. A missing field means the plainest form, so shrinking only has to delete fields. */
export interface Op {
  readonly kind: OpKind
  /** Unique in the program. */
  readonly id: string
  /**
   * The script of a method, a step or a helper; the steps of a flow; the branches of `all` and `race`; for a read, what follows if
   * the actor has no notes yet.
   */
  readonly ops?: readonly Op[] | undefined

  /** Actors stand in rows of three, and this is the column of the target. */
  readonly to?: number | undefined
  /** The target is in the first row, and not in the next one. Only such a request can close a cycle. */
  readonly back?: true | undefined
  /** Set by link.ts: the target of a request, and otherwise the running actor. */
  readonly actor?: string | undefined

  /** A `derived` key follows from `context.idempotencyKey`. */
  readonly key?: 'fixed' | 'derived' | undefined
  /**
   * The caller repeats a keyed call: if it got no answer, or after any error, like a client that has missed the error.
   * `later`: the app misses even a result, and asks again after some minutes.
   */
  readonly again?: 'unanswered' | 'failed' | 'later' | undefined
  readonly transaction?: true | undefined
  readonly timeoutMs?: number | undefined
  readonly attempts?: number | undefined
  readonly catches?: true | undefined
  /** If the call throws, its caller refunds what its earlier calls have paid, and throws too. */
  readonly refunds?: true | undefined
  /** The call or the send makes a new actor, and passes its input to the constructor. */
  readonly creates?: true | undefined
  /** The method goes on without waiting for the call. */
  readonly unawaited?: true | undefined
  /** A payment is made in `context.once`, and the next call passes on its receipt, which differs at each request. */
  readonly once?: true | undefined
  /** A checkpoint names the method that goes on. */
  readonly named?: true | undefined
  /** The method leaves no note, so it does not change its own state. */
  readonly quiet?: true | undefined
  /** The method uses the node in place of `this.context`. In a transaction, the mesh has to refuse such a write. */
  readonly throughNode?: true | undefined
  /** How a read asks. A `price` is another one at each request, and `admin` stands for an operator's change.
   * `ready` is false at the first request, and the script then throws. Default: by a method that counts the actor's notes. */
  readonly by?:
    | 'price'
    | 'ready'
    | 'states'
    | 'index'
    | 'changes'
    | 'watch'
    | 'hasActor'
    | 'admin'
    | undefined
  /** The argument of a call does not depend on earlier answers. */
  readonly ignoresInput?: true | undefined
  /** The mesh has to refuse this checkpoint: a second method returns it, or its method does not. */
  readonly misused?: 'inner' | 'goes on' | undefined
  /** The argument of a call, or the length of a helper or a nap, differs in each run. */
  readonly varies?: true | undefined
  /** A throw happens only the first time. A payment is booked, but its first answer is lost. */
  readonly failsOnce?: true | undefined
  /** The delay of an alarm, a nap or an operation of the app. */
  readonly ms?: number | undefined
  /** How many microtasks a helper awaits before its script, or the first worker of a pool after each operation. */
  readonly hops?: number | undefined
  /** The size of a large change, or of a call's argument and result. */
  readonly kb?: number | undefined
  /** The peer whose app makes the request, and dies with that peer. Default: a peer without actors, which no fault strikes. */
  readonly via?: number | undefined
}

export const FAULTS = [
  'crash',
  'crash with caller',
  'crash of caller',
  'crash of all',
  'crash of all, caller last',
  'crash of target',
  'crash of others',
  'partition',
  'partition of caller',
  'leave',
  'deployment',
  'release',
  'rollback',
  'lost thread',
  'restart of actor',
  'deletion of actor',
  'restore',
  'finalization',
] as const

/** A fault strikes the actor that begins the operation `at`, or its host. */
export interface Fault {
  readonly kind: (typeof FAULTS)[number]
  readonly at: string
  /** How many beginnings it lets pass, so that it can hit a rerun. */
  readonly skips?: number | undefined
  /** At how many beginnings in a row it strikes. Default 1. */
  readonly times?: number | undefined
  /** How many events of the simulator it waits. A nested write takes about thirty. */
  readonly events?: number | undefined
  /** How long a peer stays away after the others have recovered. Without it, a crashed peer starts again at once. */
  readonly downMs?: number | undefined
  /** For the restart or the deletion of an actor. In a release or a rollback, the peers crash instead of leaving. */
  readonly force?: true | undefined
  /** A crash loses the writes that are not synced. */
  readonly losesPower?: true | undefined
}

export const TYPES = ['Plain', 'Relaxed', 'Sleepy', 'Indexed', 'Own', 'Isolated'] as const
export type TypeName = (typeof TYPES)[number]

export interface Program {
  /** The name of the style in which it was drawn. */
  readonly style?: string | undefined
  /** For the IDs and the delays of the mesh. */
  readonly seed: number
  readonly peers: number
  /** The types of the actors, row by row, and repeated as needed. Default: all are `Plain`. */
  readonly types?: readonly TypeName[] | undefined
  /** They run beside each other. */
  readonly app: readonly Op[]
  /** If a rollback is listed before any release, the mesh begins with the app's next release. */
  readonly faults: readonly Fault[]
  /** Each message and each write takes a random time, and not the average. */
  readonly jitters?: true | undefined
  /** When all is quiet, an operator retries each dead letter, without `force`. */
  readonly retriesLetters?: true | undefined
  /** The operator retries with `force`. Only for programs whose writes may be repeated. */
  readonly forcesRetries?: true | undefined
  /** The program keeps every rule of the guides, and throws nothing. So its fault must not even cause an error. */
  readonly isTame?: true | undefined
  /** The mesh begins with the last release of actor-mesh. Each peer that starts again gets the present code. */
  readonly upgrades?: true | undefined
}

export const everyOp = (ops: readonly Op[] = []): Op[] => ops.flatMap((op) => [op, ...everyOp(op.ops)])

export const typeOf = (actor: string | undefined): string | undefined => actor?.split('/')[0]
