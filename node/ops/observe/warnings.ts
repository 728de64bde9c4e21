// Collects the warnings about this peer and its mesh, for `status()`, the log and the metrics.

import type { WarningCode } from '../../../mesh/warning-codes.ts'
import type { Runtime } from '../../runtime.ts'
import type { Background } from '../../scheduling/background.ts'
import type { LoopBlock } from '../../scheduling/blocked-loop.ts'
import { LoopBlockWarnings } from './blocks.ts'
import { CallWarnings, runsOf } from './call-warnings.ts'
import { DiskTrend } from './disk-trend.ts'
import { ofHotKey } from './key-warnings.ts'
import {
  inFull,
  LastingWarnings,
  type Warning,
  type WarningFields,
  warningFields,
} from './lasting-warnings.ts'
import { ofHeavyStates } from './state-warnings.ts'

export interface WarningsInit {
  readonly runtime: Pick<Runtime, 'host'>
  /** What is wrong with the mesh, as this peer sees it. */
  readonly ofMesh: () => readonly Warning[]
  /** As `MeshHandle.silentHolder`. */
  readonly silentHolder?: (() => string | undefined) | undefined
  /** Bytes that the peer's disk has left above its reserve. */
  readonly roomBytes: () => number
  readonly background: Pick<Background, 'share' | 'backlog'>
  readonly busyTimeoutMs: number
  /** Called once when a warning has lasted for a moment, and once when it is over. */
  readonly warn: (code: WarningCode, text: string) => void
}

const HOLDER_ANSWERS = 'the process that holds the data directory is responding again'
const DISK_EVERY_MS = 60_000
/** Calls notice background work that takes this share of the time. */
const NOTICED_SHARE = 0.5

export class Warnings {
  readonly #init: WarningsInit
  readonly #calls: CallWarnings
  readonly #blocks: LoopBlockWarnings
  readonly #disk = new DiskTrend()
  readonly #lasting = new LastingWarnings()
  #diskAt = Number.NEGATIVE_INFINITY
  #ofPeer: readonly Warning[] = []

  constructor(init: WarningsInit) {
    this.#init = init
    this.#calls = new CallWarnings(init.runtime)
    this.#blocks = new LoopBlockWarnings(init.busyTimeoutMs)
  }

  /** The current warnings without their causes, which must not leave this peer. */
  get shared(): WarningFields {
    return warningFields(this.#present, ({ text }) => text)
  }
  /** The current warnings with their causes. */
  get full(): WarningFields {
    return warningFields(this.#present, inFull)
  }

  get #present(): readonly Warning[] {
    const text = this.#init.silentHolder?.()
    if (text === undefined) return [...this.#init.ofMesh(), ...this.#ofPeer]
    // The warnings about calls would blame their replicas or their methods.
    return [
      { key: 'holder', code: 'PEER_BUSY', text, over: HOLDER_ANSWERS, afterMs: 0 },
      ...this.#init.ofMesh(),
    ]
  }

  /** The event loop has just been blocked. */
  blocked(block: LoopBlock, now: number): void {
    const awaiting = [...this.#init.runtime.host.activity()].flatMap(runsOf).map(({ method }) => method)
    const text = this.#blocks.toReport(block, awaiting, now)
    if (text !== undefined) this.#init.warn('BLOCKED', text)
  }

  /** To be called every second or so; `now` in monotonic milliseconds. */
  look(now: number): void {
    if (now - this.#diskAt >= DISK_EVERY_MS) {
      this.#diskAt = now
      this.#disk.measured(this.#init.roomBytes(), now)
    }
    this.#ofPeer = [
      ...this.#calls.look(now),
      ...this.#disk.look(),
      ...ofHeavyStates(this.#init.runtime.host),
      ...ofHotKey(this.#init.runtime.host.hotKeys.look(now)),
      ...ofBacklog(this.#init.background),
    ]
    for (const { code, text } of this.#lasting.toReport(this.#present, now)) this.#init.warn(code, text)
  }
}

function ofBacklog({
  share,
  backlog: { compaction, inventory },
}: WarningsInit['background']): readonly Warning[] {
  if (share < NOTICED_SHARE) return []
  const work = compaction > inventory ? 'compaction' : 'inventory of journals'
  const mib = Math.round((compaction + inventory) / 2 ** 20)
  return [
    {
      key: 'backlog',
      code: 'BACKLOG',
      text: `the mesh's own ${work} is behind by ${mib} MiB, and slows down the calls on this peer. This is normal for a while after a bulk load or a new disk. If it persists, add hosts`,
      over: 'compaction and the inventory have caught up',
    },
  ]
}
