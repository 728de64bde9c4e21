// The public types of a test mesh.

/// <reference lib="esnext.disposable" preserve="true" />

import type { ActorClasses } from '../../node/api/actor.ts'
import type { Duration, Time } from '../../node/api/durations.ts'
import type { MeshNode, NodeEvents, NodeOptions } from '../../node/api/node.ts'
import type { Services, ServicesOption } from '../../node/api/services.ts'

/** Options of one peer of a test mesh, as in `createNode`. */
export interface TestMeshPeerOptions
  extends Pick<NodeOptions, 'actors' | 'gateway' | 'jobs' | 'labels' | 'resources' | 'host' | 'keep'> {
  /** Fakes, of which a test gives only those that it needs. A function is called once, and not for each peer. */
  readonly services?: ServicesOption<Partial<Services>>
  /** The memory of the real peer, from which the bound of a state follows (STATE_FULL). Default: 512 MiB. */
  readonly memoryBytes?: number
}

/** Options of `createTestMesh`. */
export interface TestMeshOptions
  extends Pick<TestMeshPeerOptions, 'gateway' | 'jobs' | 'services' | 'memoryBytes'> {
  /** The actor classes of all peers that have none of their own, by the names of their types: `{ Counter, Cart }`. */
  readonly actors?: ActorClasses
  /** The number of peers from 1 to 20, or the options of each. Default 3. */
  readonly peers?: number | readonly TestMeshPeerOptions[]
  /** The time at which the mesh's clock starts, as a Date or in milliseconds since 1970. Default: `Date.now()`. */
  readonly now?: Time
  /**
   * Real milliseconds for which `advance` waits for a method that awaits something outside the mesh, such as a file or a
   * timer. After that, time passes without the method, and the log says so. A rerun that waits for a slow branch gets as
   * much real time, whatever the test waits for. Default 2000.
   */
  readonly patienceMs?: Duration
  /** Meshes with the same seed make the same IDs, such as `context.callId`. Default 1. */
  readonly seed?: number
  /** Gets the warnings of the peers, such as that an alarm failed. Default: `console.error`. */
  readonly log?: (line: string) => void
}

/**
 * A mesh in this process, with disks and a network in memory. Its peers are numbers from 0. Methods throw or reject with
 * BAD_INPUT for a peer that does not exist, and with MESH_UNAVAILABLE after `close`.
 *
 * `crash`, `restart`, `deploy`, `partition` and `heal` resolve when the mesh has recovered. If it cannot, as without a majority,
 * they resolve after ten seconds of its clock.
 */
export interface TestMesh extends AsyncDisposable {
  /**
   * The test's own node, for code that takes a `MeshNode`. It runs no actors and keeps no replicas, so no fault ends it or
   * its references. Its methods for invites, secrets, backups, metrics and accepted losses reject with BAD_INPUT.
   */
  readonly node: MeshNode
  /** The same as `node.actor`. */
  readonly actor: MeshNode['actor']
  /** The same as `node.kv`. */
  readonly kv: MeshNode['kv']
  /** All peers, including those that do not run: `[0, 1, 2]`. */
  readonly peers: readonly number[]
  /** The mesh's time in milliseconds since 1970. Actors get it from `Date.now()`, `new Date()` and `Temporal.Now`. */
  readonly now: number

  /** The node of a running peer, with the limits of `node`. It ends with the peer; a restart makes another one. */
  peer(peer: number): MeshNode
  /** The peer on which an actor lives, as far as the node of the reference knows. Throws BAD_INPUT if it has none, with the reason. */
  hostOf(actor: { readonly with: unknown }): number
  /** Subscribes to an event of all peers, also of those that restart later. Returns the function that ends that. */
  on<E extends keyof NodeEvents>(
    event: E,
    listener: (detail: NodeEvents[E], peer: number) => void,
  ): () => void

  /**
   * Lets time pass: milliseconds, or a string such as `'90s'`, `'2 hours'` or `'30 days'`, up to 100 years. Alarms run in
   * order, each at its time. Resolves when they have ended, with all calls and sends that they made. These get a second
   * of the mesh's own time, and ten seconds with the real waits of methods, or `patienceMs` if that is longer. If actors
   * still run then, the log says so.
   */
  advance(duration: Duration | string): Promise<void>
  /** Waits for the work that is under way, such as sends, and until watches and feeds have all changes. The same as `advance(0)`. */
  settle(): Promise<void>

  /** Ends running peers at once, like `kill -9`. Their disks stay. */
  crash(...peers: number[]): Promise<void>
  /**
   * Starts a peer again with its disk. A running peer first hands its actors over, as in an upgrade. `options` replace
   * those that it had, for example `{ actors: { Cart: NewCart } }`. If the mesh refuses them, it rejects, and the peer stays down.
   */
  restart(peer: number, options?: TestMeshPeerOptions): Promise<void>
  /**
   * A rolling deployment: {@link restart} with these options for one peer after the other, crashed ones first. From the call on,
   * only restarted peers begin steps of workflows. Resolves when the states are migrated, and the indexes verified.
   */
  deploy(options?: TestMeshPeerOptions): Promise<void>
  /** Cuts these peers off from all others, and from `node`. They still reach each other. */
  partition(...peers: number[]): Promise<void>
  /** Ends all partitions. */
  heal(): Promise<void>
  /** Closes all peers gracefully, so `onDeactivate` runs. Open calls reject. Can be called again without effect. */
  close(): Promise<void>
}
