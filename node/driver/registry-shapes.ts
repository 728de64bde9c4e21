import {
  amount,
  integer,
  list,
  object,
  oneOf,
  optional,
  record,
  type ShapeReader,
  text,
  where,
} from '../../checkpoint/shapes.ts'
import type { ClassOptions } from '../../mesh/capabilities.ts'
import type { ActorKey, BootId, LogKey, PeerId } from '../../mesh/ids.ts'
import type { JournalClass } from '../../mesh/log-types.ts'
import type { PlacementDemands } from '../../mesh/placement/occupancy.ts'
import { ROLES } from '../../mesh/registry/roles.ts'
import { MAX_AMOUNT } from '../../mesh/resources.ts'

/** Length of a name or an address that a peer reports about itself. */
export const MAX_TEXT = 512

export const MAX_ID = 256

export const matching = <Text extends string>(pattern: RegExp, wanted: string): ShapeReader<Text> =>
  where((value) => typeof value === 'string' && pattern.test(value), wanted)
/** IDs become object keys, so names on Object.prototype, such as `constructor`, are refused. No other pattern matches one. */
const NOT_INHERITED = `(?!(${Object.getOwnPropertyNames(Object.prototype).join('|')})$)`
const PEER = '[A-Za-z0-9][\\w.-]{0,127}'
const TYPE = `[^/\\s]{1,${MAX_TEXT}}`
const NAME = `/.{1,${MAX_TEXT}}`

export const peer = matching<PeerId>(new RegExp(`^${NOT_INHERITED}${PEER}$`), 'the ID of a peer')
export const boot = matching<BootId>(new RegExp(`^${PEER}/[\\w.-]{1,100}$`), 'a boot, <peer>/<nonce>')
export const log = matching<LogKey>(/^[0-9a-f]{64}$/, 'the key of a log')
/** An actor or a shard. A limit for the whole key would let an actor pass, and refuse the longer key of its shard. */
export const actor = matching<ActorKey>(
  new RegExp(`^${TYPE}(${NAME}| shard \\d{1,16})$`, 's'),
  'an actor or a shard',
)
export const singleActor = matching<ActorKey>(
  new RegExp(`^${TYPE}${NAME}$`, 's'),
  `<type>/<name>, each ${MAX_TEXT} long at most`,
)
/** Wall-clock milliseconds that a Date can show. */
export const time = where<number>(
  (value) => typeof value === 'number' && Math.abs(value) <= 8.64e15,
  'a time',
)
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
  replicas: integer(1),
  labels: optional(labels),
  peers: optional(list(name, 1_000)),
})
const placement = object<PlacementDemands>({
  resources,
  owner: optional(oneOf('head')),
})
export const classOptions = object<ClassOptions>({
  class: journalClass,
  labels,
  placement: optional(placement),
  isolated: yes,
})
