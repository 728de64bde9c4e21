// The counters of Better Auth's rate limit. A counter's key is an address and a path, and a stranger can make up both.
// So a counter is no actor. 64 shards share all counters, and a full one forgets its least recently used.

import type { BetterAuthOptions } from '@better-auth/core'
import { Actor, index, MeshError, type MeshNode, snapshot } from '../../index.ts'
import { digest } from './actors.ts'
import { type Fields, matches, patched, type RecordPatch, type Where } from './conditions.ts'
import { asApp } from './draft.ts'
import type { AuthRow } from './queries.ts'

/** To have one's own counter forgotten then takes about 32,000 other requests. */
const COUNTERS_PER_SHARD = 512
/** Of a longer key, the end is stored as a digest. */
const MAX_KEY_LENGTH = 200
const DAY_MS = 24 * 3600_000

interface Counters {
  byKey: Map<unknown, Fields>
  /** No counter has an earlier `lastRequest`. */
  oldest: number
}

const lastRequestOf = (counter: Fields): number => Number(counter['lastRequest']) || 0

const keyIn = (where: Where): unknown =>
  where.find(
    ({ field, operator, connector, mode }) =>
      field === 'key' && operator === 'eq' && connector !== 'OR' && mode !== 'insensitive',
  )?.value

/** Some of the counters of Better Auth's rate limit. Only the adapter calls its methods. */
export class AuthCounters extends Actor<Counters> {
  static readonly actorName = 'AuthCounters'
  /** @internal */
  static readonly options = { methods: { find: { read: true } } }
  /** @internal */
  static readonly indexes = { oldest: index(({ oldest }: Counters) => ({ key: oldest })) }
  override state: Counters = { byKey: new Map(), oldest: Number.MAX_SAFE_INTEGER }

  /** @internal */
  find(where: Where): Fields[] {
    const [{ byKey }, key] = [this.state, keyIn(where)]
    const counters = key === undefined ? [...byKey.values()] : [byKey.get(key)]
    return counters.flatMap((each) => (each && matches(each, where) ? [snapshot(each)] : []))
  }

  /** @internal Gives false if the key is taken. */
  create(counter: Fields, keepMs: number): boolean {
    const { byKey } = this.state
    if (byKey.has(counter['key'])) return false
    if (byKey.size >= COUNTERS_PER_SHARD)
      byKey.delete(byKey.values().reduce((a, b) => (lastRequestOf(b) < lastRequestOf(a) ? b : a))['key'])
    this.#store(counter, keepMs)
    return true
  }

  /** @internal Changes or, without `patch`, deletes counters, and gives them. */
  write(where: Where, patch: RecordPatch | undefined, limit: number, keepMs: number): Fields[] {
    const { byKey } = this.state
    const found = this.find(where).slice(0, limit)
    if (patch) for (const each of found) this.#store({ ...patched(each, patch), key: each['key'] }, keepMs)
    else {
      for (const { key } of found) byKey.delete(key)
      this.state.oldest = byKey
        .values()
        .reduce((oldest, each) => Math.min(oldest, lastRequestOf(each)), Number.MAX_SAFE_INTEGER)
    }
    if (byKey.size === 0) this.context.deleteSelf()
    return patch ? found.map(({ key }) => byKey.get(key)!) : found
  }

  /** @internal */
  expire(): void {
    this.context.deleteSelf()
  }

  #store(counter: Fields, keepMs: number): void {
    this.state.byKey.set(counter['key'], counter)
    this.state.oldest = Math.min(this.state.oldest, lastRequestOf(counter))
    this.schedule.with({ id: 'expiry' }).after(keepMs, this.expire)
  }
}

function shortened(key: unknown): string {
  const text = String(key).toWellFormed()
  return text.length <= MAX_KEY_LENGTH ? text : text.slice(0, 100).toWellFormed() + digest(text)
}

/** The model `rateLimit`. Its operations are no part of a transaction. */
export function countersOn(node: MeshNode, { rateLimit, plugins = [] }: BetterAuthOptions) {
  const rules = [
    rateLimit,
    ...Object.values(rateLimit?.customRules ?? {}),
    ...plugins.flatMap((p) => p.rateLimit),
  ]
  const keepMs =
    DAY_MS + 1000 * Math.max(...rules.map((rule) => (typeof rule === 'object' && rule.window) || 0))
  /** A digest begins with one of 64 characters. */
  const shardOf = (key: unknown): string => digest(String(key)).charAt(0)

  /** Better Auth deletes all old counters whenever one window ends, so an index says which shards have any. */
  async function shardsFor(where: Where): Promise<readonly string[]> {
    const [key, only] = [keyIn(where), where.length === 1 ? where[0] : undefined]
    if (key !== undefined) return [shardOf(key)]
    const isPruning = only?.field === 'lastRequest' && only.operator === 'lt'
    const { rows } = await node
      .index(AuthCounters, 'oldest')
      .page(isPruning ? { lt: Number(only.value) } : {})
    return rows.map(({ name }) => name)
  }
  const withShortKey = (where: Where): Where =>
    where.map((each) => (keyIn([each]) === undefined ? each : { ...each, value: shortened(each.value) }))

  return {
    async create(fields: Fields): Promise<AuthRow> {
      const key = shortened(fields['key'])
      if (await asApp(() => node.actor(AuthCounters, shardOf(key)).create({ ...fields, key }, keepMs)))
        return { fields }
      throw new MeshError('TAKEN', 'Another rateLimit has this key.', { index: 'unique' })
    },
    async find(given: Where): Promise<AuthRow[]> {
      const where = withShortKey(given)
      const shards = await shardsFor(where)
      const found = await Promise.all(shards.map((name) => node.actor(AuthCounters, name).find(where)))
      return found.flat().map((fields) => ({ fields }))
    },
    async write(given: Where, patch: RecordPatch | undefined, limit = Infinity): Promise<AuthRow[]> {
      const where = withShortKey(given)
      const written: Fields[] = []
      for (const name of await shardsFor(where)) {
        const left = Math.min(limit - written.length, COUNTERS_PER_SHARD)
        if (left === 0) break
        written.push(...(await asApp(() => node.actor(AuthCounters, name).write(where, patch, left, keepMs))))
      }
      return written.map((fields) => ({ fields }))
    },
  }
}
