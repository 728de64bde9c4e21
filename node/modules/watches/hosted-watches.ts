// The watches of all actors of one host: which stream a frame belongs to, who may begin one, and when it is forgotten.
// watched-actor.ts has the rules for what is sent.

import type { ActorKey, BootId } from '../../../mesh/ids.ts'
import type { BootEntry } from '../../../mesh/registry/types.ts'
import { MeshError } from '../../api/errors.ts'
import type { Host } from '../../kernel/host/host.ts'
import type { HostModule } from '../../kernel/host/host-module.ts'
import type { HostParts } from '../../kernel/host/residents.ts'
import { toFrame } from '../../kernel/messages/remote-error.ts'
import type { ActorEntry } from '../../kernel/type/actor-entry.ts'
import { Debounce } from '../../ports/timing.ts'
import { cutsOf } from './cuts.ts'
import type { LiveQueryParts } from './live-query.ts'
import { SharedStopwatch } from './reading.ts'
import { RecentCommits } from './recent-commits.ts'
import { Refresher, type SetRefreshTimer } from './refresher.ts'
import type { GotFrame, ToHost, ToWatcher, WatchFrame } from './watch-frames.ts'
import { WatchMemory } from './watch-memory.ts'
import { admit, Watchable, type WatchableParts } from './watchable.ts'
import { type OutgoingWatchStream, WatchedActor } from './watched-actor.ts'

/** The heartbeat interval. All watches share one quorum confirmation. A watcher stays `live` if it misses one beat. */
const BEAT_MS = 2000
/** A stream ends after so many unanswered beats. Beats are counted, not seconds, so a pause of this process ends none. */
const SILENT_BEATS = 8
/** A larger update is not resent while the watcher's link has a queue, because the first copy may still be waiting there. */
const LARGE_BYTES = 64 * 1024

/** The way back to a watching peer. */
export interface WatcherRoute {
  readonly watcher: BootId
  readonly send: (frame: ToWatcher) => void
  /** The bytes that wait to be sent to that peer. */
  readonly queued: () => number
}

export class HostedWatches implements HostModule {
  readonly commits: RecentCommits
  readonly #parts: WatchableParts
  readonly #queryParts: LiveQueryParts
  readonly #actors = new Map<ActorKey, WatchedActor>()
  readonly #streams = new Map<string, OutgoingWatchStream>()
  /** Streams whose watcher has been in the registry. If the registry lacks such a boot later, it is dead, and not just new. */
  readonly #registered = new WeakSet<OutgoingWatchStream>()
  /** By token: the newest `watch` frame of each stream for which `admit` is still running. */
  readonly #waiting = new Map<string, WatchFrame>()
  readonly #beats: Debounce
  readonly #memory: WatchMemory
  readonly #refresher: Refresher
  #numbers = 0

  constructor(
    parts: HostParts,
    host: Host,
    ofPeer: Pick<LiveQueryParts, 'inputs' | 'queryOf'>,
    setRefreshTimer: SetRefreshTimer | undefined,
  ) {
    const { mesh, clock, limits, residents, turns, observers, makeRef } = parts
    const commits = new RecentCommits({
      clock,
      stamps: mesh.stamps,
      mostBytes: limits.watchBytes / 2,
      arrivedAt: (actor) => residents.arrivedAt(actor),
    })
    observers.ofCommits.push(commits)
    this.commits = commits
    this.#parts = { ...parts, host, commits }
    this.#queryParts = {
      ...ofPeer,
      makeRef,
      commits,
      takeCut: cutsOf(mesh, clock),
      stopwatch: new SharedStopwatch(clock),
      turn: async () => turns.take(async () => {}),
    }
    this.#memory = new WatchMemory(limits.watchBytes)
    this.#refresher = new Refresher(clock, setRefreshTimer)
    this.#beats = new Debounce(clock, BEAT_MS, () => this.#beat())
  }

  /** The number of streams. */
  get size(): number {
    return this.#streams.size
  }

  streamsOf(key: ActorKey): readonly OutgoingWatchStream[] {
    return this.#actors.get(key)?.streams ?? []
  }

  /** See {@link LiveQuery.isBehind}. */
  get isBehind(): boolean {
    return this.#actors.values().some(({ isBehind }) => isBehind)
  }

  receive(frame: ToHost, back: WatcherRoute): void {
    const stream = this.#streams.get(frame.token)
    this.#waiting.delete(frame.token)
    if (frame.kind === 'unwatch') return stream?.actor.remove(stream)
    if (stream !== undefined) return this.#acknowledged(stream, frame, back)
    if (frame.kind === 'watch') return void this.#begin(frame, back)
    back.send({ kind: 'over', token: frame.token, why: 'its host has forgotten this watch' })
  }

  /** Ends the streams of actors that are not served here any more, and those of lost peers. */
  shardsChanged(): void {
    for (const stream of [...this.#streams.values()]) {
      const status = this.#statusOf(stream.watcher)
      if (status === 'live') this.#registered.add(stream)
      else if (status !== undefined || this.#registered.has(stream)) stream.actor.remove(stream)
    }
    for (const actor of [...this.#actors.values()]) actor.check()
  }

  /** Ends no streams: each `WatchedActor` does that when the kernel tells it that the boot is over. */
  stop(): void {
    this.commits.stop()
  }

  /** Undefined if the registry here does not have the boot yet, or not any more. */
  #statusOf(watcher: BootId): BootEntry['status'] | undefined {
    return this.#parts.mesh.registry?.boots.get(watcher)?.status
  }

  async #begin(frame: WatchFrame, back: WatcherRoute): Promise<void> {
    const { send, watcher } = back
    const { token } = frame
    this.#waiting.set(token, frame)
    try {
      const entry = await admit(this.#parts, frame)
      if (this.#waiting.get(token) !== frame) return
      this.#waiting.delete(token)
      if (typeof entry === 'string') return send({ kind: 'over', token, why: entry })
      const actor = this.#watched(entry)
      const { watchLimit } = this.#parts.limits
      if (actor.size >= watchLimit && !actor.has(frame)) throw tooMany(entry.key, actor.size)
      const stream = actor.add(frame, { send, watcher })
      this.#actors.set(entry.key, actor)
      this.#parts.observers.add(entry.key, actor)
      this.#streams.set(token, stream)
      if (this.#statusOf(watcher) !== undefined) this.#registered.add(stream)
      this.#beats.ask()
      actor.ask(stream, frame)
    } catch (error) {
      this.#waiting.delete(token)
      // Send `committed` even with an error: a transaction may have stopped the actor, and a live query has to know.
      const { committed } = this.commits.asOf(frame.actor, undefined)
      send({ kind: 'over', token, why: '', error: toFrame(error), ...(frame.depth && { committed }) })
    }
  }

  #watched(entry: ActorEntry): WatchedActor {
    const known = this.#actors.get(entry.key)
    if (known?.check() === true) return known
    return new WatchedActor({
      ...this.#queryParts,
      clock: this.#parts.clock,
      maxBytes: this.#parts.limits.maxBytes,
      hasHeapFor: this.#parts.limits.hasHeapFor,
      entry,
      actor: new Watchable(this.#parts, entry),
      memory: this.#memory,
      refresher: this.#refresher,
      nextNumber: () => ++this.#numbers,
      ended: (stream) => this.#ended(stream),
    })
  }

  #acknowledged(
    stream: OutgoingWatchStream,
    frame: WatchFrame | GotFrame,
    { send, queued }: WatcherRoute,
  ): void {
    const got = frame.kind === 'got' ? frame.n : 0
    const { actor, inFlight } = stream
    if (got === stream.sent) stream.inFlight = undefined
    else if (got !== inFlight?.after) {
      // A stale acknowledgement. If it is repeated, the watcher follows an earlier stream with this token, so end this one.
      if (frame.again !== true || got === 0) return
      actor.remove(stream)
      return send({ kind: 'over', token: stream.token, why: 'its host has forgotten this watch' })
    } else if (frame.again && ((inFlight.patch?.length ?? 0) < LARGE_BYTES || queued() === 0)) send(inFlight)
    stream.silentBeats = 0
    actor.ask(stream, frame)
    actor.tell(stream)
  }

  #ended({ token, actor }: OutgoingWatchStream): void {
    this.#streams.delete(token)
    if (this.#streams.size === 0) this.#beats.stop()
    if (actor.size > 0) return
    this.#actors.delete(actor.entry.key)
    this.#parts.observers.remove(actor.entry.key, actor)
  }

  #beat(): void {
    this.#beats.ask()
    for (const stream of [...this.#streams.values()])
      if (++stream.silentBeats > SILENT_BEATS) stream.actor.remove(stream)
    for (const actor of [...this.#actors.values()]) void actor.beat()
  }
}

const tooMany = (actor: ActorKey, watches: number): MeshError<'OVERLOADED'> =>
  new MeshError(
    'OVERLOADED',
    `${actor} has ${watches} different watches, which is its limit. Close those that nobody needs, or let watchers share one: equal method and arguments count once`,
  )
