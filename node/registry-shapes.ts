// The readers for those parts of the registry's commands that actor runtimes send each other, too.

import {
  amount,
  bytes,
  count,
  integer,
  list,
  object,
  oneOf,
  optional,
  record,
  text,
  where,
} from '../checkpoint/shapes.ts'
import type { ActorKey, PeerId } from '../mesh/ids.ts'
import type { JournalClass } from '../mesh/log-types.ts'
import type { Placement } from '../mesh/placement/occupancy.ts'
import { ROLES } from '../mesh/registry/roles.ts'
import type { ActorOptions, ShardMember } from '../mesh/registry/types.ts'
import { MAX_AMOUNT } from '../mesh/resources.ts'
import { MAX_TEXT } from './transport/limits.ts'

export const MAX_ID = 256

export const anyKeyId = text(MAX_ID, 1)
export const keyId = optional(anyKeyId)
export const peer = text<PeerId>(MAX_ID, 1)
export const actor = text<ActorKey>(MAX_TEXT)
export const name = text(MAX_TEXT)
export const yes = optional(oneOf(true))
export const role = oneOf(...ROLES)
export const publicKey = where<string>(
  (value) => typeof value === 'string' && /^[\w-]{43}$/.test(value),
  'a public key',
)
export const labels = record(name, name)
export const resources = optional(record(name, amount(MAX_AMOUNT)))
export const types = list(name, 10_000)

export const journalClass = object<JournalClass>({
  level: oneOf('replicated', 'synced'),
  keepers: count,
  labels: optional(labels),
  peers: optional(list(name, 1_000)),
})
const placement = object<Placement>({
  resources,
  preferLabels: optional(labels),
  spread: optional(name),
  apartFrom: optional(types),
  home: optional(oneOf('head')),
  peer: optional(peer),
})
export const actorOptions = object<ActorOptions>({
  maxRestarts: integer(-1),
  class: journalClass,
  labels,
  placement: optional(placement),
  keyId,
})
export const shardMember = object<ShardMember>({
  actor,
  incarnation: count,
  epoch: count,
  shardEpoch: count,
  asOf: count,
  init: optional(bytes),
  version: optional(count),
  wasLost: yes,
})
