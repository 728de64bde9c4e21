// The limits that an app can run into, for docs/reference/options-and-errors.md. Each number is the constant itself.
// test/limits/scenes.ts passes each of them, so a new row needs a scene there.

import { MAX_DEPTH, MAX_HOLES, MAX_REPEATED } from '../checkpoint/records/checked.ts'
import { MAX_NAME } from '../node/api/unfit-values.ts'
import { MAX_KEY_LENGTH } from '../node/kernel/call/keys.ts'
import { GRACE_MS } from '../node/kernel/call/nested-calls.ts'
import { MAX_ARGUMENTS } from '../node/kernel/call/target.ts'
import { MAX_TRAIL_CALLS } from '../node/kernel/call/trail-lines.ts'
import * as tasks from '../node/kernel/task-queue/limits.ts'
import * as transactions from '../node/kernel/transaction/limits.ts'
import { defaultLimits } from '../node/limits/runtime-limits.ts'
import * as connections from '../node/modules/connections/index.ts'
import * as kv from '../node/modules/kv/index.ts'
import { MAX_INPUT_BYTES, MAX_VALUE_BYTES, MAX_WORKERS } from '../node/modules/pools/index.ts'
import {
  ENTRIES_BYTES,
  MOST_CHARACTERS,
  MOST_ENTRIES,
  MOST_PREFIXES,
  MOST_ROWS,
  VALUE_BYTES,
} from '../node/modules/queries/index.ts'
import { MAX_QUERY_BYTES, MOST_DEPTH, MOST_INPUTS } from '../node/modules/watches/index.ts'
import {
  MAX_NAME_LENGTH,
  MAX_NAMES,
  MAX_RESULT_BYTES,
  MAX_WORKFLOWS,
} from '../node/modules/workflows/index.ts'
import { MAX_BODY_BYTES } from '../node/ops/control/wire.ts'
import { MAX_AHEAD_MS, MAX_TIMEOUT_MS } from '../node/ports/timing.ts'
import { MAX_DEPTH as GATEWAY_DEPTH, MAX_BIG } from '../node/web/http/decode.ts'
import { MAX_KEY } from '../node/web/http/protocol.ts'

export const count = (amount: number): string => amount.toLocaleString('en-US')
const size = (bytes: number): string => (bytes >= 2 ** 20 ? `${bytes / 2 ** 20} MiB` : `${bytes / 1024} KiB`)
const seconds = (ms: number): string => `${ms / 1000} s`
const days = (ms: number): string => `${count(Math.floor(ms / 86_400_000))} days`

export const LIMITS = {
  'the name of an actor, a type or a method': `${MAX_NAME} characters`,
  'the arguments of a call, or its result': size(defaultLimits.maxBytes),
  'the number of arguments': count(MAX_ARGUMENTS),
  'the objects in the arguments of a call': 'as much memory as those of a state',
  'the objects in a result, a watch or a read of states':
    "twice as much as a state may have on the caller's peer",
  'one request of the command line': size(MAX_BODY_BYTES),
  'the depth of a value': `${MAX_DEPTH} levels, and ${GATEWAY_DEPTH} from a gateway's client`,
  'holes in one list': count(MAX_HOLES),
  'repeats of objects in one value': `at least ${count(MAX_REPEATED)}`,
  "BigInts in one message of a gateway's client": `${count(MAX_BIG)}, with ${count(MAX_BIG)} digits each`,
  'the state of one actor': "[a share](../guide/state.md#limits) of its smallest host's memory",
  'an idempotency key': `${count(MAX_KEY_LENGTH)} characters, and ${MAX_KEY} from a gateway's client`,
  'the idempotency keys of one actor, with their results': `a share of its host's memory, up to ${size(defaultLimits.keyBytes)}`,
  'unanswered calls of one peer': `a share of its memory, up to ${size(defaultLimits.pendingBytes)}`,
  'the trail of one run': `${count(MAX_TRAIL_CALLS)} calls, and [a share](../guide/calls.md#limits) of its host's memory, up to ${size(defaultLimits.trailBytes)}`,
  'calls that wait for one actor': count(defaultLimits.mailboxLimit),
  'the timeout of a call': days(MAX_TIMEOUT_MS),
  'time for a method to end after its caller has given up': seconds(GRACE_MS),
  'undelivered sends of one actor': `${count(tasks.MAX_SENDS)}, with ${size(tasks.MAX_SEND_BYTES)} of arguments, and a reserve of the same size`,
  'dead letters': `${count(tasks.MAX_SENDS)}, with ${size(tasks.MAX_SEND_BYTES)}, and a reserve of the same size. Further ones wait at their senders`,
  'the states of one query': `${size(defaultLimits.maxBytes)} besides the largest. A feed has no limit`,
  'alarms of one actor': count(tasks.MAX_ALARMS),
  'the arguments of an alarm or a workflow': size(tasks.MAX_ALARM_BYTES),
  'the ID of an alarm or a workflow': `${tasks.MAX_ID_LENGTH} characters`,
  'how far ahead an alarm can be': days(MAX_AHEAD_MS),
  'the interval of a repeating alarm': `at least ${seconds(tasks.MIN_INTERVAL_MS)}`,
  'open and failed workflows of one actor': `${MAX_WORKFLOWS}, with ${size(MAX_RESULT_BYTES)} of results together`,
  'names of steps and waits in one workflow': `${count(MAX_NAMES)}, with ${MAX_NAME_LENGTH} characters each`,
  'one attempt at a transaction': `${seconds(transactions.ATTEMPT_MS)} at first, and up to ${seconds(transactions.LONGEST_ATTEMPT_MS)} for later ones`,
  'actors in one transaction': `${transactions.MOST_ACTORS}, with ${size(transactions.MOST_CHANGE_BYTES)} of changes to each`,
  'queries in one transaction': count(transactions.MOST_QUERIES),
  'different watches of one actor': `${count(defaultLimits.watchLimit)}, each with ${size(MAX_QUERY_BYTES)} of arguments`,
  'inputs of one live query': count(MOST_INPUTS),
  'live queries that read each other': `${MOST_DEPTH} deep`,
  'entries of one actor in one index': `${count(MOST_ENTRIES)}, with ${size(ENTRIES_BYTES)} together`,
  'the key of an entry in an index': `${count(MOST_CHARACTERS)} characters, of which a string takes 2 more than its length, and a number or a date 17`,
  'the value of an entry in an index': size(VALUE_BYTES),
  'one query of an index': `${count(MOST_PREFIXES)} prefixes, and ${count(MOST_ROWS)} rows`,
  'connections of one actor': count(connections.MAX_CONNECTIONS),
  'one message of a connection': size(connections.MAX_MESSAGE_BYTES),
  'the user of a connection, and its data': `${size(connections.MAX_STORED_BYTES)} each`,
  'an entry of the key-value store': `a key of ${kv.KV_KEY_BYTES} bytes, and a value of ${size(kv.KV_VALUE_BYTES)}`,
  'a shard of the key-value store': `${count(kv.KV_SHARD_KEYS)} keys, with ${size(kv.KV_SHARD_BYTES)}. There are ${kv.shardNames.length} shards`,
  'an input or a result of a pool': `${size(MAX_VALUE_BYTES)}, and ${size(MAX_INPUT_BYTES)} for the unfinished inputs of a job`,
  'workers of one pool': count(MAX_WORKERS),
} satisfies Readonly<Record<string, string>>
