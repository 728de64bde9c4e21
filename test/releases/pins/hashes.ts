// Hashes, derived names and constants that stored data depends on, or that two peers have to agree on.

import { type Door, signed } from '../../../mesh/door.ts'
import { GRANTS } from '../../../mesh/grants.ts'
import { actorCaller, attachedPeer, type PeerId, shardKey } from '../../../mesh/ids.ts'
import { lineageAfter } from '../../../mesh/lineage.ts'
import type { Successor } from '../../../mesh/log-types.ts'
import { hash53, rendezvousScore } from '../../../mesh/placement/hash.ts'
import { digestOfSender } from '../../../mesh/registry/ended-senders.ts'
import { commitText } from '../../../mesh/registry/follower.ts'
import { downgradeGoal } from '../../../mesh/registry/migrations.ts'
import { ShardTable, shardNumberOf } from '../../../mesh/registry/shard-table.ts'
import * as auth from '../../../node/adapters/better-auth/actors.ts'
import * as graphs from '../../../node/adapters/langgraph/actors.ts'
import { ChunkSet } from '../../../node/adapters/langgraph/chunks.ts'
import { ATTACH_PROTOCOL } from '../../../node/attach/protocol.ts'
import { letterNameOf } from '../../../node/kernel/activation/answers/entered-calls.ts'
import { errorKeyOf } from '../../../node/kernel/activation/answers/keyed-calls.ts'
import { seedOfRun } from '../../../node/kernel/activation/calls/own-runs.ts'
import { alarmOf } from '../../../node/kernel/admin/dead-letters.ts'
import { type InternalOptions, SESSION } from '../../../node/kernel/call/internal-options.ts'
import { afterCheckpoint, keyOf, nameOfCall, seedBelow, seedOf } from '../../../node/kernel/call/keys.ts'
import { type NestedCall, requestOf } from '../../../node/kernel/call/nested-calls.ts'
import { digestOf as digestOfArguments } from '../../../node/kernel/call/retries.ts'
import { outboxFor, type Target } from '../../../node/kernel/call/target.ts'
import { nameOfAttempt } from '../../../node/kernel/messages/transaction-frames.ts'
import { seedOfAlarm } from '../../../node/kernel/task-queue/alarms.ts'
import * as reserved from '../../../node/kernel/type/reserved.ts'
import { PEER_PROTOCOL } from '../../../node/net/transport/handshake.ts'
import { markOf, SigningKey, serviceTagOf } from '../../../node/net/transport/secret.ts'
import { attachedDoor } from '../../../node/net/trust/authorizer.ts'
import * as modules from '../../../node/test-support/formats-of-modules.ts'
import * as web from '../../../node/web/http/protocol.ts'
import { type Format, type Formats, inSource } from './format.ts'
import { idsOfRuns } from './ids-of-runs.ts'
import { type PlainRegistry, tableOf } from './records.ts'

/** A line's value is the list of the function's arguments. */
const result = (derive: (...args: never) => unknown): Format => ({ write: (args: never) => derive(...args) })

const ofRegistry = (derive: (registry: ReturnType<typeof tableOf>, ...args: never[]) => unknown): Format =>
  result((plain: PlainRegistry, ...args: never[]) => derive(tableOf(plain), ...args))

/** A line's value is the name of an exported text. */
const texts = (exported: Readonly<Record<string, unknown>>): Format => ({
  write: (name: string) => exported[name],
  kinds: Object.keys(exported).filter((name) => typeof exported[name] === 'string'),
})

/** Its signature is the text that it was asked to sign. */
const door: Door = { ...attachedDoor('' as PeerId, () => undefined), sign: (text) => text }

export const HASHES: Formats = {
  hash53: result(hash53),
  'shard of an actor': result(shardNumberOf),
  'checksum of owners': result((...shards: [string, number, string | null][]) => {
    const entries = shards.map(([key, epoch, owner]) => ({
      key,
      epoch,
      owner,
      segments: [],
      options: {},
      status: {},
    }))
    return new ShardTable(1, entries as never).checksum
  }),
  'protocol number': result(
    (name: 'peer' | 'attach', marked: number) =>
      ({ peer: PEER_PROTOCOL, attach: ATTACH_PROTOCOL })[name].offer(marked).version,
  ),
  'shard of a key': result(modules.kvShardOf),
  'outbox of an actor': result((target: Target) => outboxFor(target).key),
  'rendezvous score': result((key: string, candidate: string) => rendezvousScore(key, candidate).toFixed(9)),
  'key of a shard': result(shardKey),
  'ID of an attached peer': result(attachedPeer),
  'actor as a caller': result(actorCaller),
  'digest of a sender': result(digestOfSender),
  'idempotency key': result(keyOf),
  'key of a session': result((session: never, options: InternalOptions, method: string, args: Buffer) =>
    keyOf({ ...options, [SESSION]: session }, method, args),
  ),
  'key of an error': result(errorKeyOf),
  'name of a call': result(nameOfCall),
  'name of an attempt': result(nameOfAttempt),
  'seed of a call': result(seedOf),
  'seed of a nested call': result(seedBelow),
  'seed after a checkpoint': result(afterCheckpoint),
  'seed of an own run': result(seedOfRun),
  'seed of an alarm': result(seedOfAlarm),
  'key of a step': result(modules.keyOfStep),
  'IDs of runs': { write: idsOfRuns },
  'request in a trail': result((call: NestedCall, run?: { version: number }) =>
    requestOf({ ...call, target: { ...call.target, init: call.target.init ?? new Uint8Array() } }, run),
  ),
  'digest of arguments': result(digestOfArguments),
  'name of a dead letter': result(letterNameOf),
  'group of a dead letter': result(alarmOf),
  'ID of a connection': result(modules.idOfConnection),
  'digest of a watched value': result(modules.digestOfValue),
  'subject of a recheck': result(modules.subjectOf),
  'index key': { write: (key) => modules.sortable(key, 'a key'), read: modules.partsIn },
  'index entries': result(modules.encodeEntries),
  'shape of a state': result(modules.shapeOf),
  'hosts of an index': ofRegistry((registry, type, index) =>
    modules.rankedHosts(registry, type, index).map(({ peer }) => peer),
  ),
  'placement of a type': ofRegistry(modules.placementOf),
  'goal of a downgrade': ofRegistry(downgradeGoal),
  'era of a feed': ofRegistry(modules.eraOf),
  'feed cursor': { write: modules.textOfCursor, read: modules.cursorOf },
  'signed text of a log': result((successor: Successor) => signed(door, successor).signature),
  'signed text of a commit': result((log: string, block: Buffer) => commitText(door.digest(log, block))),
  'digest of a lineage': result((successor: Successor, ancestors: number) => {
    let log = successor
    for (let n = 0; n < ancestors; n++) log = { ...log, lineage: lineageAfter(door, log, n) }
    return [log.lineage.earlier, log.lineage.ancestors.length]
  }),
  'proof of a secret': result((secret: Buffer, peer: PeerId) => {
    const key = new SigningKey(secret)
    return [key.publicKey, key.proofFor(peer)]
  }),
  'mark of a mesh': result(markOf),
  'mDNS tag': result(serviceTagOf),
  'Better Auth key': result(auth.keyOf),
  'Better Auth unique keys': result(auth.uniqueKeysOf),
  'LangGraph thread': result(graphs.threadName),
  'LangGraph checkpoint': result(graphs.checkpointName),
  /** The hashes of the chunks of the numbers up to that one, written as a text. */
  'LangGraph chunks': result(
    (count: number) => new ChunkSet().split('json', Buffer.from([...Array(count).keys()].join())).hashes,
  ),
  'reserved name': texts(reserved),
  'name in the browser protocol': texts(web),
  'browser protocol': { write: (name: string) => web.PROTOCOLS.includes(name), kinds: web.PROTOCOLS },
  'built-in type': { write: (type: string) => type in GRANTS.builtIn, kinds: Object.keys(GRANTS.builtIn) },
  /** The protocols of libp2p's streams, and the topic of gossip, by the file that has them. */
  'name in libp2p': result((file: string) =>
    inSource(`node/net/transport/${file}`, /const \w+ = '(\/?actor-mesh\/[^']+)'/g),
  ),
}
