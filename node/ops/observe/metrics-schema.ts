// The request for a peer's metrics, with their shape, which is checked before anybody shows them.

import {
  amount,
  anything,
  flag,
  list,
  object,
  oneOf,
  optional,
  record,
  text,
} from '../../../checkpoint/shapes.ts'
import type { BusyActor, MeasuredPeer, MethodMetrics } from '../../api/metrics.ts'
import type { IndexNotice, WarningDetail } from '../../api/status.ts'
import { requestType } from '../../driver/mesh-handle.ts'

const name = text(1024)
const number = amount()

const method = object<MethodMetrics>({
  type: name,
  method: name,
  calls: number,
  errors: record(name, number),
  lastError: optional(object({ name, at: number, text: name })),
  running: number,
  times: object({ sumMs: number, maxMs: number, buckets: list(number, 100) }),
})
const run = object<NonNullable<BusyActor['running']>>({
  method: name,
  forMs: number,
  awaits: optional(name),
  isComputing: optional(oneOf(true)),
  checkpoints: optional(object({ count: number, agoMs: number })),
})
const actor = object<BusyActor>({
  type: name,
  name,
  waiting: number,
  waitingMs: number,
  saving: number,
  running: optional(run),
  isStarting: optional(oneOf(true)),
})
const peer = object<MeasuredPeer['peer']>({ peerId: name, name })
const index = object<IndexNotice>({
  title: name,
  peer,
  ready: flag,
  progress: number,
  failed: number,
  outdated: number,
  text: text(10_000),
})
const warning = object<WarningDetail>({
  code: text<WarningDetail['code']>(), // A later release may have further codes.
  text: text(10_000),
  actors: list(object({ type: name, name }), 1000),
})
const metrics = object<Omit<MeasuredPeer, 'missing'>>({
  peer,
  sinceMs: number,
  methods: list(method, 10_000),
  trend: list(object({ agoMs: number, calls: number, errors: number, sumMs: number }), 1000),
  actors: list(actor, 1000),
  warnings: list(text(10_000), 1000),
  warningDetails: optional(list(warning, 1000)),
  indexes: optional(list(index, 10_000)),
  background: object({
    spentMs: object({
      compaction: number,
      inventory: number,
      copying: number,
      passivation: number,
      scrubbing: number,
      backfill: number,
      migration: number,
      backup: number,
    }),
    backlogBytes: object({ compaction: number, inventory: number }),
  }),
  eventLoop: object({ p50Ms: number, p99Ms: number, maxMs: number }),
  processor: number,
  memory: object({ rss: number, heapUsed: number }),
  disk: optional(
    object({
      used: object({ journals: number, registry: number, retained: number, other: number }),
      free: number,
    }),
  ),
})

export const METRICS = requestType('metrics', anything, metrics)

/** Short, because a user is waiting, and a healthy peer answers from memory. */
export const ANSWER_MS = 2000
