// Brings every state of a type to the shape of its class, once.
//
// Say that a release changes euros into cents, and 100,000 accounts sleep. While the deployment goes on, nothing happens
// here: an account that is called is converted by its owner, and the others can still go back to the old release. When the
// last old host has given up its shards, one owner begins a *pass*. That is a reader of the change feed, which asks each
// owner to convert its actors instead of sending them. Its cursor is in the registry, so another owner goes on after a crash.
//
// A pass that has left unfit states runs again when a host has restarted, perhaps with a repaired class, when an actor that had
// no host has got one, and when all listed unfit actors were repaired or deleted.
//
// - [pass-has-one-goal] A pass counts for one *goal*: the version and the fields of the owners' classes. If that changes,
//   as in the middle of a deployment, another pass begins. If it does not, no state is read.
// - [quarantine-only-delays] Crashes during a conversion quarantine its actor, which is usually innocent. So it gets another
//   attempt after its first pause. A migration lists it and goes on meanwhile; a downgrade waits. If that attempt meets
//   a crash, too, it stays listed.
// - [shards-follow-unique-index] A unique value can be judged by only one function. So the shards of a type go to the hosts
//   with the highest version of a unique index, as soon as there is one.

import { hash } from 'node:crypto'
import { reasonOf } from '../../../../checkpoint/store/errors.ts'
import { capabilityAt, type Migration, versionAt } from '../../../../mesh/capabilities.ts'
import { type ActorKey, type BootId, isHashed, typeOfActor } from '../../../../mesh/ids.ts'
import {
  agreedVersion,
  awaitsOlderClass,
  downgradeGoal,
  downgradeTarget,
  hasEnded,
  isDowngraded,
  liveHostsOf,
  type MigrationStatus,
  migrationOf,
  ownersOf,
  possibleHostsOf,
  shardsOfType,
  unfitActors,
} from '../../../../mesh/registry/migrations.ts'
import { quarantinedStarts, RELAPSED_LOST } from '../../../../mesh/registry/poison-checks.ts'
import { livingIn } from '../../../../mesh/registry/shard-table.ts'
import type { PeerEntry, RegistryState } from '../../../../mesh/registry/types.ts'
import { hasCode, MeshError } from '../../../api/errors.ts'
import type { MigrateOptions } from '../../../api/migrations.ts'
import { checkOptions, SIGNAL } from '../../../api/option-names.ts'
import { checkHost } from '../../../driver/rights.ts'
import { ACTIVATE_MS } from '../../../kernel/execute/executor.ts'
import { isReserved } from '../../../kernel/type/reserved.ts'
import type { TypeInfo } from '../../../kernel/type/type-info.ts'
import { Backoff, Debounce, PacedDebounce, sleep, within } from '../../../ports/timing.ts'
import { ChangeFeed } from '../feed/change-feed.ts'
import { checkKnown } from '../feed/changes.ts'
import { cursorOf, eraOf, textOfCursor } from '../feed/cursor.ts'
import { ANSWER_MS, type QueryParts, RETRY_MS } from '../parts.ts'
import { SHAPE } from '../query-requests.ts'
import { compareUnique } from '../rows/index-hosts.ts'
import { someStates } from './some-states.ts'

/** Changes of the registry within this time cause only one `#review`. */
const REVIEW_MS = 10
/** How often the progress goes into the registry. After a crash, about this much work is done again. */
const SAVE_MS = 1000
/** How soon shards are moved again, because a move may have been refused, or have found no host. */
const MOVE_AGAIN_MS = 1000
const POLL_MS = 50
/** How often quarantined states are tried. */
const QUARANTINE_MS = 5000
/** Failures that last this long are more than a failover, and get a warning. */
const PATIENCE_MS = 30_000
/** Actors whose constructors are tried for the fields of a class. One is enough, unless its state is unfit. */
const WITNESSES = 4

type MigrationGoal = Pick<Migration, 'goal' | 'version' | 'hosts'>

const digest = (text: string): string => hash('sha256', text, 'base64url').slice(0, 16)

export class Migrator {
  readonly #parts: QueryParts
  readonly #types: readonly TypeInfo[]
  readonly #reviews: PacedDebounce
  readonly #retry: Debounce
  /** By boot and type: the digest of the class's fields, which never changes during a boot. */
  readonly #shapes = new Map<BootId, Map<string, string>>()
  /** The running `#learnShape` of each type, which repeated requests share. On a new machine, it waits for all inventories. */
  readonly #learning = new Map<string, Promise<string>>()
  /** The types that this peer is migrating. The value is false while the pass keeps failing, and so waits for a peer. */
  readonly #running = new Map<string, boolean>()
  #isReviewDue = false

  constructor(parts: QueryParts) {
    this.#parts = parts
    this.#types = parts.types.all.filter(({ name }) => !isReserved(name))
    this.#reviews = new PacedDebounce(parts.clock, REVIEW_MS, () => this.#review())
    this.#retry = new Debounce(parts.clock, QUARANTINE_MS, () => void this.#retryQuarantined())
    parts.mesh.answer(SHAPE, ({ type }) => this.#shapeAt(parts.mesh.boot, type))
  }

  /** Whether a pass runs here or may be about to, and does not wait for a peer. */
  get isBusy(): boolean {
    return this.#isReviewDue || [...this.#running.values()].includes(true)
  }

  registryChanged(): void {
    if (this.#types.length === 0 || this.#parts.closed()) return
    this.#isReviewDue = true
    this.#reviews.ask()
  }

  stop(): void {
    this.#reviews.stop()
    this.#retry.stop()
  }

  /** False if the balancer could move the shard to a host from which `#moveShards` would have to bring it back. */
  mayMove(shard: ActorKey): boolean {
    const registry = this.#parts.mesh.registry!
    const type = typeOfActor(shard)
    const self = registry.peers.get(this.#parts.mesh.self)
    if (registry.shards.types.get(type)?.downgradeTo !== undefined) return false
    return !self || liveHostsOf(registry, type).every((host) => compareUnique(self, host, type) <= 0)
  }

  /** See `admin.actors.migrate`. */
  async finish(type: string, options: MigrateOptions): Promise<MigrationStatus> {
    const { mesh, clock, checkOpen } = this.#parts
    checkOptions(options, { to: true, signal: SIGNAL }, 'options')
    checkHost(mesh, 'migrating a type')
    await mesh.catchUp()
    checkKnown(this.#parts, type)
    if (options.to !== undefined) await this.#setTargetVersion(type, options.to)
    for (; ; await sleep(clock, POLL_MS)) {
      checkOpen()
      if (options.signal?.aborted)
        throw new MeshError(
          'CALL_CANCELLED',
          `the wait for the migration of ${type} was cancelled. It goes on`,
        )
      const isSettled = await this.#goalOf(type).then(
        (goal) => goal === undefined || !this.#needsPass(type, goal),
        () => false,
      )
      if (liveHostsOf(mesh.registry!, type).length === 0)
        throw new MeshError('MESH_UNAVAILABLE', `no running host has the class ${type}. Start one`)
      const status = migrationOf(mesh.registry!, type)
      if (status === undefined) continue // The type's shards have no owner yet.
      if (options.to !== undefined && status.version > options.to && status.phase !== 'waiting')
        throw new MeshError(
          'BAD_INPUT',
          `the downgrade of ${type} was undone, and its states get version ${status.version}`,
        )
      if (options.to !== undefined && status.version < options.to && !status.isDowngrade)
        throw new MeshError(
          'BAD_INPUT',
          `no rollback of ${type} is under way now, but all its actors are at hosts whose class has version ${status.version}. The states get version ${options.to} once you have put its release on those hosts`,
        )
      if (isSettled && (status.phase === 'done' || status.phase === 'failed')) return status
    }
  }

  async #setTargetVersion(type: string, to: number): Promise<void> {
    const { mesh } = this.#parts
    const hosts = liveHostsOf(mesh.registry!, type)
    const newestOf = (some: readonly PeerEntry[]) => Math.max(0, ...some.map((host) => versionAt(host, type)))
    const newest = newestOf(possibleHostsOf(mesh.registry!, type)) // [crash-is-no-roll-forward]
    const stored = Math.max(0, ...shardsOfType(mesh.registry!, type).map(({ version = 0 }) => version))
    if (!Number.isSafeInteger(to) || to < 0 || to > newest)
      throw new MeshError(
        'BAD_INPUT',
        `${type} cannot get version ${to}: its class has version ${newest}. Give one from 0 to that`,
      )
    if (stored > newestOf(hosts))
      throw new MeshError(
        'BAD_INPUT',
        `states of ${type} have version ${stored}, and only that class can take them back. Start one host with its release, and try again`,
      )
    const unable = hosts.find((host) => versionAt(host, type) > to && !capabilityAt(host, type)?.canDowngrade)
    if (unable !== undefined)
      throw new MeshError(
        'BAD_INPUT',
        `the class ${type} on ${unable.name} has no static downgrade(state, toVersion). Deploy it with one, and try again`,
      )
    await mesh.command({ kind: 'downgrade', type, ...(to < newest && { to }) })
  }

  #review(): void {
    const { mesh } = this.#parts
    this.#isReviewDue = false
    if (!mesh.admitted) return
    for (const boot of this.#shapes.keys())
      if (mesh.registry!.boots.get(boot)?.status !== 'live') this.#shapes.delete(boot)
    for (const info of this.#types) {
      this.#moveShards(info)
      if (this.#leads(info.name) && !this.#running.has(info.name)) void this.#run(info.name)
      if (this.#quarantined(info.name).length > 0) this.#retry.ask()
    }
  }

  /** The quarantined actors that a pass has left out. Empty unless this peer leads the type's migration. */
  #quarantined(type: string): readonly ActorKey[] {
    const registry = this.#parts.mesh.registry!
    const paused = quarantinedStarts(registry, type, RELAPSED_LOST)
    if (paused.size === 0 || !this.#leads(type)) return []
    return unfitActors(registry, type).flatMap(({ actor }) => (paused.has(actor) ? actor : []))
  }

  /** Tries again to convert the quarantined actors [quarantine-only-delays]. */
  async #retryQuarantined(): Promise<void> {
    const how = { want: { kind: 'converted' }, isBackground: true } as const
    // If a conversion fails, the actor stays listed as unfit in the registry, which brings another attempt.
    for (const { name } of this.#types)
      for (const actor of this.#quarantined(name))
        await new ChangeFeed(this.#parts, name, undefined)
          .latest([actor], how)
          .next()
          .catch(() => {})
    this.registryChanged()
  }

  #leads(type: string): boolean {
    const { mesh, closed } = this.#parts
    return !closed() && ownersOf(mesh.registry!, type)[0]?.boot === mesh.boot
  }

  /** Moves this host's shards to a host with the class that they need [downgrade-is-final], [shards-follow-unique-index]. */
  #moveShards({ name: type, version }: TypeInfo): void {
    const { mesh, elsewhere, clock } = this.#parts
    const registry = mesh.registry!
    const to = downgradeTarget(registry, type, version)
    const self = registry.peers.get(mesh.self)!
    const isBetter = (host: Pick<PeerEntry, 'capabilities'>): boolean =>
      to === undefined ? compareUnique(host, self, type) > 0 : versionAt(host, type) <= to
    const isNewerWanted = registry.shards.types.get(type)?.downgradeTo === undefined
    if (to === undefined && !(isNewerWanted && liveHostsOf(registry, type).some(isBetter))) return
    const own = shardsOfType(registry, type).filter(
      (shard) =>
        shard.owner === mesh.boot &&
        shard.status.kind === 'running' &&
        (to === undefined || awaitsOlderClass(registry, shard, version)),
    )
    const moved = own.filter(({ key, epoch, version: needed = 0 }) =>
      to !== undefined && needed > to
        ? mesh.command({ kind: 'move', shard: key, epoch }).catch(() => {}) // The hand-over lowers the shard's version.
        : elsewhere.move({ key, epoch }, isBetter),
    )
    if (moved.length > 0) clock.setTimer(MOVE_AGAIN_MS, () => this.registryChanged())
  }

  async #run(type: string): Promise<void> {
    const { clock, mesh, logger } = this.#parts
    const pause = new Backoff(...RETRY_MS)
    let warnAt = 0
    const progressed = (): void => {
      pause.reset()
      warnAt = clock.now() + PATIENCE_MS
      this.#running.set(type, true)
    }
    for (progressed(); this.#leads(type);)
      try {
        const seen = mesh.registry
        const goal = await this.#goalOf(type)
        if (goal !== undefined && this.#needsPass(type, goal)) await this.#pass(type, goal, progressed)
        else if (mesh.registry === seen) break
      } catch (error) {
        const pauseMs = pause.next()
        this.#running.set(type, pauseMs < RETRY_MS[1])
        if (clock.now() >= warnAt && migrationIn(mesh.registry!, type)?.cursor !== undefined) {
          logger.warn(
            {},
            `the migration of ${type} waits: ${reasonOf(error)}. "mesh status" says what is missing`,
          )
          warnAt = Number.POSITIVE_INFINITY
        }
        await sleep(clock, pauseMs)
      }
    this.#running.delete(type)
  }

  /** The goal of the next pass [pass-has-one-goal]. Undefined if none can or has to run. Rejects if an owner does not answer. */
  async #goalOf(type: string): Promise<MigrationGoal | undefined> {
    const registry = this.#parts.mesh.registry!
    const owners = ownersOf(registry, type)
    const waiting = shardsOfType(registry, type).filter(
      ({ key, owner, vacancy }) => owner === null && !vacancy && !isHashed(key),
    )
    const hosts = digest(`${owners.map(({ boot }) => boot)} ${waiting.map(({ key }) => key).sort()}`)
    const to = registry.shards.types.get(type)?.downgradeTo
    if (to !== undefined)
      return isDowngraded(registry, type, to)
        ? undefined
        : { goal: downgradeGoal(registry, type, to), version: to, hosts: '' }
    const version = agreedVersion(owners, type)
    if (version === undefined || livingIn(shardsOfType(registry, type)) === 0) return undefined
    const shapes = new Set(await Promise.all(owners.map(({ boot }) => this.#shapeAt(boot, type))))
    return { goal: digest(`${eraOf(registry, type)} ${version} ${[...shapes].sort()}`), version, hosts }
  }

  async #shapeAt(boot: BootId, type: string): Promise<string> {
    const { mesh, requests } = this.#parts
    const known = this.#shapes.get(boot) ?? this.#shapes.set(boot, new Map()).get(boot)!
    const shape =
      known.get(type) ??
      (await (boot === mesh.boot ? this.#ownShape(type) : requests.ask(boot, SHAPE, { type }, ANSWER_MS)))
    // Keep the first answer, even if a constructor succeeds later. Otherwise two peers would wait for different goals.
    if (!known.has(type)) known.set(type, shape)
    return known.get(type)!
  }

  #ownShape(type: string): Promise<string> {
    const learning =
      this.#learning.get(type) ?? this.#learnShape(type).finally(() => this.#learning.delete(type))
    this.#learning.set(type, learning)
    return learning
  }

  /** The digest of the class's fields. If no constructor succeeds, the boot stands in, so a pass runs and lists the failures. */
  async #learnShape(type: string): Promise<string> {
    const { types, shapes, mesh, clock } = this.#parts
    const info = types.find(type)!
    if (shapes.digestOf(info) === undefined)
      // The constructor needs only an actor's arguments, so an empty state can stand in for a huge one.
      for await (const [actor, stored] of someStates(this.#parts, type, WITNESSES, {})) {
        // [shape-comes-from-start] The wait is bounded, because that start may itself wait for a free worker.
        const start = shapes.expected(info)
        if (start !== undefined) await within(clock, start, ACTIVATE_MS, undefined)
        if (shapes.digestOf(info) === undefined) await shapes.learnFrom(info, actor, stored)
        if (shapes.digestOf(info) !== undefined) break
      }
    return shapes.digestOf(info) ?? mesh.boot
  }

  #needsPass(type: string, { goal, hosts }: MigrationGoal): boolean {
    const registry = this.#parts.mesh.registry!
    const last = migrationIn(registry, type)
    if (last?.goal !== goal || !hasEnded(last)) return true
    if (registry.shards.types.get(type)!.downgradeTo !== undefined) return false
    const listed = unfitActors(registry, type).length
    // Unfit states get another pass when the hosts have changed, or when all listed ones were repaired.
    return (last.failed + listed > 0 && last.hosts !== hosts) || (last.listed > 0 && listed === 0)
  }

  /** A downgrade waits for a quarantined actor, because no host may be left later to convert it [quarantine-only-delays]. */
  #holdsUpDowngrade(actor: ActorKey): boolean {
    const [registry, type] = [this.#parts.mesh.registry!, typeOfActor(actor)]
    const isDowngrade = registry.shards.types.get(type)!.downgradeTo !== undefined
    return isDowngrade && quarantinedStarts(registry, type, RELAPSED_LOST).has(actor)
  }

  /** Runs or resumes a pass, and saves its progress. Returns early if the goal changes, or another owner takes over. */
  async #pass(type: string, goal: MigrationGoal, progressed: () => void): Promise<void> {
    const { mesh, clock, logger } = this.#parts
    const last = migrationIn(mesh.registry!, type)
    const goesOn = last?.goal === goal.goal && last.cursor !== undefined
    const fresh = { ...goal, cursor: '', progress: 0, read: 0, converted: 0, failed: 0, listed: 0 }
    const { cursor: start, ...counts } = goesOn ? last : fresh
    const isWanted = async (): Promise<boolean> =>
      (await this.#goalOf(type))?.goal === goal.goal && this.#leads(type)
    // The registry drops the pass if an older host owns a shard, even for less than a batch [older-owner-voids-pass].
    const isValid = async (): Promise<boolean> =>
      (await isWanted()) && migrationIn(mesh.registry!, type)?.goal === goal.goal
    const save = async (migration: Migration): Promise<void> => {
      if (await (migration === fresh ? isWanted() : isValid()))
        await mesh.command({ kind: 'passed', type, migration })
    }
    const feed = new ChangeFeed(this.#parts, type, start ? cursorOf(start) : undefined)
    // The feed may give an actor twice, even across a resumption, so failures are counted by name.
    const unfit = new Set(
      counts.failed > 0 ? unfitActors(mesh.registry!, type).map(({ actor }) => actor) : [],
    )
    const failedBefore = counts.failed - unfit.size
    if (!goesOn) await save(fresh)
    let [savedAt, at] = [clock.now(), start ?? '']
    try {
      if (mesh.quota.isFull) throw mesh.quota.error()
      for await (const { items, cursor } of feed.pass({ want: { kind: 'converted' } })) {
        const contents = items.flatMap(({ latest: [, , content] }) => content ?? [])
        if (!(await isValid())) return
        // The actor's shard was at a host with an older class for a moment.
        if (contents.some(({ version, unfit }) => version < goal.version && unfit === undefined))
          throw new Error('a state was not converted')
        if (items.some(({ actor, latest }) => latest[2]?.unfit && this.#holdsUpDowngrade(actor)))
          throw new Error('an actor is quarantined for a moment')
        counts.read += contents.length
        counts.converted += contents.filter(({ wasConverted }) => wasConverted).length
        for (const { actor, latest } of items) if (latest[2]?.unfit !== undefined) unfit.add(actor)
        counts.failed = failedBefore + unfit.size
        counts.progress = Math.max(counts.progress, feed.progress)
        at = textOfCursor(cursor)
        progressed()
        if (mesh.quota.isFull) throw mesh.quota.error()
        if (clock.now() - savedAt < SAVE_MS) continue
        await save({ ...counts, cursor: at })
        savedAt = clock.now()
      }
    } catch (error) {
      if (hasCode(error, 'CURSOR_EXPIRED')) await save(fresh)
      else if (at !== (start ?? '')) await save({ ...counts, cursor: at })
      throw error
    }
    if (counts.failed > 0) await mesh.catchUp(ANSWER_MS) // to see the unfit actors that the owners have listed
    const { read, converted, failed } = counts
    await save({ ...counts, progress: 1, listed: Math.min(failed, unfitActors(mesh.registry!, type).length) })
    if (converted + failed > 0)
      logger.info(
        { read, converted, failed },
        `the states of ${type} were brought to version ${goal.version}`,
      )
  }
}

const migrationIn = ({ shards }: RegistryState, type: string): Migration | undefined =>
  shards.types.get(type)?.migration
