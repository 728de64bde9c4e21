// Takes a range of actors back to a time, while the mesh runs. It compares the moment of that time with the present, and gives
// each actor that differs its earlier state as a new record, by the system call `RESTORE`. So a restore can be undone by another
// one, and a restore that was cut short is simply made again.
//
// Ada has sent Bob five coins, and the moment is between the two records:
//
//     Ada    "-5, send to Bob"   │              "answered"        restored: -5
//     Bob                        │    "+5"                        restored: nothing, so he gets the send once more
//
// For a single actor, a record of its history can replace the earlier moment. Then only its state goes back, and no send is
// repeated.
//
// - [sends-in-flight-arrive] A send between two restored actors is delivered again if the moment has it in the outbox of its
//   sender, but not among the calls that its target has executed. These sends come after all writes. A second restore first takes
//   their effects back, so none counts twice. A send that is a dead letter by now is still under way: its retry delivers it.
// - [swaps-go-together] Actors that hold each other's unique values are written only if none of them has a conflict with an actor
//   outside their group.

import { inspect } from 'node:util'
import type { Cipher } from '../../../../checkpoint/archive/cipher.ts'
import { inParallel } from '../../../../checkpoint/archive/in-parallel.ts'
import type { NameSpan } from '../../../../checkpoint/archive/stored-log.ts'
import { neededOldKeys } from '../../../../checkpoint/old-formats/0.4-registry.ts'
import { encodePieces } from '../../../../checkpoint/records/pieces.ts'
import { isKept, isTombstone } from '../../../../checkpoint/records/records.ts'
import type { StateAndInit } from '../../../../checkpoint/records/replay.ts'
import { inSlices, type Sliced } from '../../../../checkpoint/records/slices.ts'
import type { SendEntry, TaskQueueChange } from '../../../../checkpoint/records/task-queue.ts'
import { reasonOf } from '../../../../checkpoint/store/errors.ts'
import { versionAt } from '../../../../mesh/capabilities.ts'
import { type ActorKey, actorCaller, actorKey, nameOfActor, typeOfActor } from '../../../../mesh/ids.ts'
import { isDowngraded, liveHostsOf, shardsOfType } from '../../../../mesh/registry/migrations.ts'
import { FIRST_VERSION } from '../../../../mesh/versions.ts'
import { CodedError, hasCode, MeshError } from '../../../api/errors.ts'
import { checkDefined, checkOptions, FLAG, FUNCTION, type OptionRule } from '../../../api/option-names.ts'
import type {
  RestoreActorsOptions,
  RestoredActors,
  RestoredField,
  RestoreFailure,
  SendBetween,
} from '../../../api/restoring.ts'
import { MAX_NAME } from '../../../api/unfit-values.ts'
import { checkHost } from '../../../driver/rights.ts'
import { currentOf, FITS, type SentState, toSend } from '../../../kernel/activation/run/system-calls.ts'
import { keepLetter, stubOf } from '../../../kernel/admin/dead-letters.ts'
import type { Directory } from '../../../kernel/admin/directory.ts'
import { replaceState } from '../../../kernel/admin/replace-state.ts'
import { STORED_FOR } from '../../../kernel/call/internal-options.ts'
import type { Target } from '../../../kernel/call/target.ts'
import type { FailedWork } from '../../../kernel/task-queue/failed-work.ts'
import { IMPORT, isReserved, KV_TYPE, RESTORE, refuseReserved } from '../../../kernel/type/reserved.ts'
import { ArchiveReader, iso, readSource, timeOption, userErrorOf } from '../archive/archive-reader.ts'
import { lengthOf } from '../archive/moment.ts'
import type { PastParts } from '../parts.ts'
import type { PastActor } from './backed-up-actors.ts'
import { asBroughtBack, FailedSends, identityOf, isAwaited } from './failed-sends.ts'
import { type ActorBlocks, inBatches, namesIn, type PastActorLookup, PastActors } from './past-actors.ts'
import { PastSources, type RestoreSource, wholeMomentIn } from './past-sources.ts'
import { changesWithState, scheduledWorkOf, stubsOf } from './scheduled-work.ts'
import { SplitTransactions, type UndoneSpan, withSections } from './split-transactions.ts'
import { HeldWrites, isWithin } from './write-holds.ts'

/** A plan up to this size stays in memory. For a larger plan, the moments are compared a second time during the writes. */
const PLAN_BYTES = 32 * 1024 * 1024
/** The memory of a `RestoreStep` without its state, roughly. */
const STEP_BYTES = 300
/** Enough admin calls to fill the blocks of their journals. */
const AT_ONCE = 128
/** After this many unanswered admin calls in a row, the restore gives up: the rest would only wait for their time-outs too. */
const MOST_UNANSWERED = 2 * AT_ONCE
/** The most actors in one swap. Limited, because each admin call of a swap names all of them. */
const MOST_PARTNERS = 1000
const NAMES_REPORTED = 100
const NAMES_IN_ERROR = 10
const EXAMPLES = { actors: 3, fields: 3, length: 70 }

const OPTIONS: Record<keyof RestoreActorsOptions, OptionRule | true> = {
  at: true,
  record: true,
  name: true,
  prefix: true,
  gt: true,
  gte: true,
  lt: true,
  lte: true,
  source: true,
  deleteCreated: FLAG,
  dryRun: FLAG,
  force: FLAG,
  onProgress: FUNCTION,
}

export interface RestoringParts extends PastParts {
  readonly target: (type: string, name: string) => Target
  readonly directory: Directory
  readonly remove: (target: Target, keepName: boolean) => Promise<void>
  readonly withdrawLetter: (name: string) => Promise<void>
  readonly openArchive: (at?: number) => Promise<ArchiveReader | undefined>
  /** The default key for backups and sources: `Archiver.key`. */
  readonly archiveKey: () => Cipher | undefined
}

/** `node.admin.actors.restore`. */
export async function restoreActors(
  parts: RestoringParts,
  type: string,
  options: RestoreActorsOptions,
): Promise<RestoredActors> {
  const { mesh } = parts
  parts.checkOpen()
  checkHost(mesh, 'restoring actors')
  checkOptions(options, OPTIONS, 'options')
  checkDefined(
    options,
    ['name', 'prefix', 'gt', 'gte', 'lt', 'lte'],
    'options',
    'to restore the actors without that restriction',
  )
  if (type === KV_TYPE)
    throw new MeshError(
      'BAD_INPUT',
      'the key-value store cannot go back, because its versions never repeat. Restore the mesh into another directory, and copy the keys from there',
    )
  refuseReserved(type)
  const { source, record, name } = options
  const at = timeOption(options.at, parts.clock.wall())
  const span = spanOfNames(type, options)
  if ((at === undefined && source === undefined) === (record === undefined))
    throw new MeshError(
      'BAD_INPUT',
      'say where to go back to: give a time as `at` or a backup as `source`, or else the number of a `record`',
    )
  if (record !== undefined && name === undefined)
    throw new MeshError(
      'BAD_INPUT',
      'each actor numbers its own records: with `record`, give the `name` of one actor',
    )
  const sources = new PastSources(parts, parts.openArchive)
  const held = options.dryRun ? undefined : await HeldWrites.begin(parts, type, span)
  const restore = (past: RestoreSource, present: PastActors): Promise<RestoredActors> =>
    new Restore({ parts, type, span, options, past, present, held }).run()
  try {
    if (record !== undefined)
      return await restore(
        await sources.atRecord(parts.directory, parts.target(type, name!).key, record),
        await sources.present(type),
      )
    const present = await sources.present(type)
    if (source === undefined) return await restore(await sources.at(type, at!, present.moment), present)
    return await readSource(source, 'restored', async (objects, key) => {
      const reader = await ArchiveReader.open(objects, key ?? parts.archiveKey(), { at })
      const moment = await wholeMomentIn(reader, at)
      return restore(
        new PastActors(parts, moment, async (each) => reader.log(each.key, lengthOf(each))),
        present,
      )
    })
  } catch (error) {
    throw userErrorOf(type, 'restored', error)
  } finally {
    await held?.end()
  }
}

function spanOfNames(type: string, { name, prefix, gt, gte, lt, lte }: RestoreActorsOptions): NameSpan {
  for (const [option, value] of Object.entries({ name, prefix, gt, gte, lt, lte }))
    if (value !== undefined && (typeof value !== 'string' || !value.isWellFormed()))
      throw new MeshError('BAD_INPUT', `options.${option} must be a string, not ${inspect(value)}`)
  const after = (text: string | undefined) => (text === undefined ? undefined : `${text}\0`)
  const sorted = (...texts: (string | undefined)[]) => texts.filter((text) => text !== undefined).sort()
  const end = (prefix ?? '').padEnd(MAX_NAME + 1, '\uffff')
  return {
    from: `${type}/${sorted('', name, prefix, after(gt), gte).at(-1)}`,
    to: `${type}/${sorted(end, after(name), lt, after(lte))[0]}`,
  }
}

/** What the restore does with one name. */
type RestoreStep =
  | { readonly kind: 'changed' | 'broughtBack'; readonly name: string; readonly sent: SentState }
  | { readonly kind: 'createdSince'; readonly name: string; readonly keepName: boolean }
  | { readonly kind: 'unchanged'; readonly name: string }
  | { readonly kind: 'failed'; readonly name: string; readonly error: unknown }
type RestoreWrite = Extract<RestoreStep, { readonly kind: 'changed' | 'broughtBack' | 'createdSince' }>

interface RestoreBatch {
  readonly steps: readonly RestoreStep[]
  readonly past: ReadonlyMap<ActorKey, PastActorLookup>
  readonly present: ReadonlyMap<ActorKey, PastActorLookup>
}

interface PendingSend extends SendEntry {
  readonly sender: PastActor
}

class NameCounter<Item = string> {
  count = 0
  readonly first: Item[] = []
  add(item: Item): void {
    if (this.count++ < NAMES_REPORTED) this.first.push(item)
  }
}

interface RestoreInit {
  readonly parts: RestoringParts
  readonly type: string
  readonly span: NameSpan
  readonly options: RestoreActorsOptions
  readonly past: RestoreSource
  readonly present: PastActors
  /** Undefined in a dry run. */
  readonly held: HeldWrites | undefined
}

class Restore {
  readonly #init: RestoreInit
  readonly #tallies = {
    changed: new NameCounter(),
    broughtBack: new NameCounter(),
    createdSince: new NameCounter(),
    unchanged: new NameCounter(),
    failed: new NameCounter<RestoreFailure>(),
    sentAgain: new NameCounter<SendBetween>(),
    stillUnderWay: new NameCounter<SendBetween>(),
    splitFrom: new NameCounter(),
    unchecked: new NameCounter(),
  }
  readonly #progress = { compared: 0, toWrite: 0, written: 0 }
  readonly #examples = new Map<string, readonly RestoredField[]>()
  readonly #sends: (SendEntry & SendBetween)[] = []
  readonly #deadThen: FailedSends
  readonly #deadNow: FailedSends
  readonly #failed = new Set<string>()
  /** The actors of the range that keep their present states. */
  readonly #staying = new Set<ActorKey>()
  /** The actors of the earlier moment that were deleted since, even if their names have new actors. */
  readonly #deletedSince = new Set<ActorKey>()
  /** The actors that have their earlier states afterwards, or are deleted. Filled only for `#transactions`. */
  readonly #goingBack = new Set<ActorKey>()
  /** The records of the actors that exist at neither moment. Filled only for `#transactions`. */
  readonly #shortLived = new Map<ActorKey, readonly UndoneSpan[]>()
  /** Undefined in a forced restore, which does not look for split transactions. */
  readonly #transactions: SplitTransactions | undefined
  #firstError: unknown
  /** The writes that were refused because another actor holds one of their unique values. */
  #conflicts = new Map<RestoreWrite, MeshError<'TAKEN'>>()
  #unanswered = 0
  /** The newest version of the class at any host that may get the actors. */
  readonly #version: number

  constructor(init: RestoreInit) {
    this.#init = init
    this.#version = versionOfHosts(init)
    const { parts, options, past, present } = init
    const isInRange = (actor: ActorKey): boolean => isWithin(init.span, actor)
    this.#deadThen = new FailedSends(past, isInRange)
    this.#deadNow = new FailedSends(present, isInRange)
    // A transaction of the same millisecond may have followed the record.
    const after = options.record === undefined ? past.moment.at : past.moment.at - 1
    const registry = past.moment.registry ?? present.moment.registry
    const roots = new Set(parts.types.find(init.type)?.transactions)
    if (neededOldKeys(registry).length > 0) roots.add('') // A record that 0.4 has encrypted names no method.
    const unlinkedRoots = isBeforeLinks(registry.version) ? roots : undefined
    if (options.dryRun || !options.force)
      this.#transactions = new SplitTransactions(parts, present, after, unlinkedRoots)
  }

  async run(): Promise<RestoredActors> {
    const { type, options, past, present } = this.#init
    const [at, undoAt] = [past.moment.at, present.moment.at]
    // Read all that the restore needs before its first change, so that a missing log changes nothing.
    const plan = await this.#compareAll()
    await this.#checkTransactions()
    this.#init.held?.check()
    if (!options.dryRun)
      await this.#carryOut(plan).catch((cause: unknown) => {
        throw new MeshError(
          'MESH_UNAVAILABLE',
          `restoring ${type} was cut short: ${reasonOf(cause)}. Restore it to ${iso(at)} again, or undo that part with ${iso(undoAt)}`,
          { executed: 'unknown', cause },
        )
      })
    // The restore of a single actor throws its failure, because such a caller would not search the report for it.
    const [failure] = this.#tallies.failed.first
    if (failure !== undefined && options.name !== undefined && !options.dryRun)
      throw withMessage(this.#firstError, `restoring ${type}/${failure.name} has failed: ${failure.why}`)
    const tallies = Object.entries(this.#tallies).map(([kind, { count, first }]) => [kind, { count, first }])
    return { at, undoAt, ...Object.fromEntries(tallies), examples: [...this.#examples.values()].flat() }
  }

  // Comparing

  /** Compares all actors. Resolves with the writes, or with undefined if they exceed `PLAN_BYTES`. */
  async #compareAll(): Promise<readonly RestoreWrite[] | undefined> {
    const { dryRun, record } = this.#init.options
    const plan: RestoreWrite[] = []
    let bytes = 0
    await this.#deadNow.addKept()
    if (record === undefined) await this.#deadThen.addKept()
    for await (const batch of this.#batches()) {
      await this.#findSends(batch)
      if (this.#transactions) await this.#addUndone(this.#transactions, batch)
      for (const step of batch.steps) {
        if (dryRun || !this.#isWrite(step)) this.#count(step)
        if (!this.#isWrite(step) && step.kind !== 'unchanged') this.#staying.add(this.#target(step.name).key)
        if (!this.#isWrite(step)) continue
        this.#progress.toWrite++
        bytes += STEP_BYTES + ('sent' in step ? step.sent.state.length : 0)
        if (bytes <= PLAN_BYTES && !dryRun) plan.push(step)
      }
      this.#advance('compared', batch.steps.length)
    }
    for (const { origin, target, method } of this.#deadNow.letters.values())
      this.#tallies.stillUnderWay.add({ from: nameOfActor(origin.from), to: nameOfActor(target), method })
    if (dryRun) for (const send of this.#sendsToRepeat()) this.#tallies.sentAgain.add(between(send))
    return bytes <= PLAN_BYTES ? plan : undefined
  }

  async *#batches(): AsyncGenerator<RestoreBatch> {
    const { type, span, options, past, present } = this.#init
    const one = options.name === undefined ? undefined : this.#target(options.name).key
    const names = namesIn([...past.journalsOf(type, one), ...present.journalsOf(type, one)], span)
    for await (const named of inBatches(names, () => past.bytes + present.bytes))
      yield await this.#batchOf(named)
  }

  async #batchOf(named: readonly ActorBlocks[]): Promise<RestoreBatch> {
    this.#init.parts.checkOpen()
    const [past, present] = await Promise.all([this.#init.past.read(named), this.#init.present.read(named)])
    const steps: RestoreStep[] = []
    for (const [actor] of named) {
      const name = nameOfActor(actor)
      const step = await this.#compare(name, past.get(actor), present.get(actor)).catch(
        (error: unknown): RestoreStep => ({ kind: 'failed', name, error }),
      )
      if (step !== undefined) steps.push(step)
    }
    return { steps, past, present }
  }

  /** Undefined if the name has an actor at neither moment. A present state that cannot be read counts as changed. */
  async #compare(
    name: string,
    then: PastActorLookup,
    now: PastActorLookup,
  ): Promise<RestoreStep | undefined> {
    if (then instanceof Error)
      throw new MeshError('BAD_INPUT', `its state of that time cannot be read: ${then.message}`)
    if (!exists(then)) {
      const keepName = isKept(then)
      return now instanceof Error || exists(now) ? { kind: 'createdSince', name, keepName } : undefined
    }
    const wanted = await this.#inPresentShape(then)
    const isSameLife = exists(now) && now.entry.incarnation === then.entry.incarnation
    if (!isSameLife && !(now instanceof Error)) this.#deletedSince.add(then.entry.key)
    const { parts, present } = this.#init
    const alarms =
      isSameLife || now instanceof Error ? [] : scheduledWorkOf(parts, then.taskQueue, present.moment.at)
    const tasks = [...alarms, ...changesWithState(parts, then.taskQueue, present.moment.at)]
    const hasOtherInit = exists(now) && !hasSameInit(wanted, now)
    const { record } = this.#init.options
    const sent = () => ({ ...toSend(then), alarms: tasks, record, ...(hasOtherInit && { isRestore: true }) })
    if (now instanceof Error) return { kind: 'changed', name, sent: sent() }
    if (!exists(now)) return { kind: 'broughtBack', name, sent: sent() }
    const { pause } = this.#init.parts
    const isAlike = async (stored: StateAndInit): Promise<boolean> =>
      stored.version === now.version && inSlices(comparing(stored.state, now.state), pause)
    const needsRestart = now.taskQueue.health.haltedBy !== '' && then.taskQueue.health.haltedBy === ''
    const isSame = (await isAlike(then)) || (wanted !== then && (await isAlike(wanted)))
    if (isSame && alarms.length === 0 && !needsRestart && !hasOtherInit) return { kind: 'unchanged', name }
    const step = { kind: 'changed', name, sent: sent() } as const
    if (this.#examples.size < EXAMPLES.actors)
      this.#examples.set(name, await inSlices(fieldsOf(name, now.state, wanted.state), pause))
    return step
  }

  /** The old state as the owner will migrate it, as far as this peer can tell. Throws BAD_INPUT if it will be refused. */
  async #inPresentShape(then: PastActor): Promise<StateAndInit> {
    const { parts, type } = this.#init
    if (then.version > this.#version)
      throw new MeshError(
        'BAD_INPUT',
        `its state of that time has version ${then.version}, but the hosts have version ${this.#version}. Choose a time before that release, or deploy it again`,
      )
    const info = parts.types.find(type)
    return info?.version === this.#version
      ? currentOf({ entry: then.entry, info, services: parts }, then)
      : then
  }

  get #isOwnPast(): boolean {
    const { meshId } = this.#init.present.moment.registry
    return (this.#init.past.moment.registry?.meshId ?? meshId) === meshId
  }

  /** Shows `transactions` what the writes of the batch take back. */
  async #addUndone(transactions: SplitTransactions, batch: RestoreBatch): Promise<void> {
    const readable = (found: PastActorLookup) =>
      found instanceof Error ? undefined : found && withSections(found, this.#init.parts.sections)
    const spans: UndoneSpan[] = []
    for (const step of batch.steps)
      if (this.#isWrite(step) || step.kind === 'unchanged') this.#goingBack.add(this.#target(step.name).key)
    for (const [key, now] of batch.present) {
      const then = batch.past.get(key)
      if (now instanceof Error || then instanceof Error || !now?.absence || exists(then)) continue
      this.#shortLived.set(key, this.#recordsBetween(readable(then), readable(now)))
    }
    for (const step of batch.steps.filter((each) => this.#isWrite(each))) {
      const { key } = this.#target(step.name)
      const then = readable(batch.past.get(key))
      const now = readable(batch.present.get(key))
      if (now === undefined && !this.#isOwnPast) continue // This mesh has never had the actor.
      transactions.addActor(then, now)
      spans.push(...this.#recordsBetween(then, now))
    }
    await transactions.add(spans)
  }

  /** The records from `then` to `now`, unless none of them can name another actor. After a deletion, they can be of two incarnations. */
  #recordsBetween(then: PastActor | undefined, now: PastActor | undefined): readonly UndoneSpan[] {
    const own = this.#isOwnPast ? then : undefined // Another mesh has numbered its records for itself.
    const hasAllLinks = this.#isOwnPast && !isBeforeLinks(this.#init.past.moment.registry?.version)
    const spanOf = (last: PastActor, first?: PastActor): readonly UndoneSpan[] => {
      const afterRecord = first?.sequence
      const lastTask = first?.taskQueue.last ?? 0
      // A tombstone has forgotten its task queue.
      const hasNoLink = hasAllLinks && !isTombstone(last) && last.taskQueue.lastLinked <= (afterRecord ?? 0)
      const hasNewTask = last.taskQueue.last !== lastTask || last.taskQueue.sections.hasUnread
      const hasNoWrite = !isTombstone(last) && !hasNewTask && !(first && hasOpenWork(first))
      if (hasNoLink && hasNoWrite) return []
      return [
        { entry: last.entry, upTo: last.sequence, afterRecord, lastTask: hasNoWrite ? Infinity : lastTask },
      ]
    }
    if (now !== undefined && now.entry.incarnation === then?.entry.incarnation) return spanOf(now, own)
    return [
      ...(now ? spanOf(now) : []),
      ...(exists(own)
        ? [{ entry: own.entry, upTo: undefined, afterRecord: own.sequence, lastTask: own.taskQueue.last }]
        : []),
    ]
  }

  /**
   * The actors that keep their part of what the restore undoes. One that was created and deleted since keeps nothing, but may have
   * passed money on. So the search goes on in its records. If even its tombstone is gone, it counts as staying.
   */
  async #splitFrom(transactions: SplitTransactions): Promise<readonly ActorKey[]> {
    for (;;) {
      const others = await transactions.others((actor) => this.#goingBack.has(actor))
      const shortLived = others.filter((actor) => this.#shortLived.has(actor))
      if (shortLived.length === 0) return others
      for (const actor of shortLived) this.#goingBack.add(actor)
      await transactions.add(shortLived.flatMap((actor) => this.#shortLived.get(actor)!))
    }
  }

  /** Throws BAD_INPUT, unless this is a dry run [no-half-transaction]. */
  async #checkTransactions(): Promise<void> {
    const { type, options } = this.#init
    const { splitFrom, unchecked } = this.#tallies
    for (const actor of this.#transactions ? await this.#splitFrom(this.#transactions) : [])
      splitFrom.add(actor)
    for (const actor of this.#transactions?.unchecked ?? []) unchecked.add(nameOfActor(actor))
    if (options.dryRun || splitFrom.count + unchecked.count === 0) return
    const named = ({ count, first }: NameCounter): string =>
      first.slice(0, NAMES_IN_ERROR).join(', ') +
      (count > NAMES_IN_ERROR ? ` and ${count - NAMES_IN_ERROR} more` : '')
    const why =
      splitFrom.count > 0
        ? `would undo only a part of the calls, sends or transactions with ${named(splitFrom)}, which would keep their newer states. Include those of this type (new ones need --delete-created), or set them right afterwards`
        : `may undo only a part of some calls, sends or transactions: the mesh no longer knows all that has changed ${named(unchecked)} since then. Check that none of those has joined them with other actors`
    throw new MeshError(
      'BAD_INPUT',
      `restoring ${type} ${why}. Nothing was changed. To restore all the same, add --force, or { force: true }`,
      { executed: 'no' },
    )
  }

  #isWrite(step: RestoreStep): step is RestoreWrite {
    return 'sent' in step || (step.kind === 'createdSince' && this.#init.options.deleteCreated === true)
  }

  /** Collects the sends that were under way at the earlier moment, and must be repeated [sends-in-flight-arrive]. */
  async #findSends(batch: RestoreBatch): Promise<void> {
    const { options, past, present } = this.#init
    const [earlier, later] = [this.#pendingIn(batch.past), this.#pendingIn(batch.present)]
    const targets = [...earlier, ...later].map(({ target }) => target)
    const [then, now] = [
      await past.read(await past.locate(targets)),
      await present.read(await present.locate(targets)),
    ]
    const isKept = (actor: ActorKey): boolean =>
      !exists(then.get(actor)) && exists(now.get(actor)) && !options.deleteCreated
    const lackedIn = (moment: RestoreBatch['past']) => (send: PendingSend) =>
      !isKept(send.target) && isAwaited(send.sender, send, moment.get(send.target))
    const named = ({ sender, ...send }: PendingSend) => ({
      ...send,
      from: nameOfActor(sender.entry.key),
      to: nameOfActor(send.target),
    })
    await this.#deadNow.addSentBy(batch.present.values())
    const underWay = later.filter(lackedIn(now))
    for (const send of underWay) this.#tallies.stillUnderWay.add(between(named(send)))
    if (options.record !== undefined) return
    await this.#deadThen.addSentBy(batch.past.values())
    const comesAnyway = new Set(underWay.map(idOf))
    const isDead = (send: PendingSend) => this.#deadNow.letters.has(identityOf(send.sender.entry.key, send))
    for (const send of earlier.filter(lackedIn(then)))
      if (!comesAnyway.has(idOf(send)) && !isDead(send)) this.#sends.push(named(send))
  }

  /** The waiting sends of `actors` to other actors of the range. An actor whose creation is provisional holds its sends back. */
  #pendingIn(actors: RestoreBatch['past']): readonly PendingSend[] {
    const { from, to } = this.#init.span
    return [...actors.values()].flatMap((sender) =>
      sender === undefined || sender instanceof Error || sender.absence === 'provisional'
        ? []
        : [...sender.taskQueue.sends()]
            .filter(({ target }) => from <= target && target < to)
            .filter(({ target }) => exists(sender) || target !== sender.entry.key) // [own-sends-end-with-actor]
            .map((send) => ({ ...send, sender })),
    )
  }

  /** Leaves out the targets whose restore has failed: their present states have the effects of those sends already. */
  #sendsToRepeat() {
    return this.#sends.filter(({ to }) => !this.#failed.has(to))
  }

  // Writing

  async #carryOut(plan: readonly RestoreWrite[] | undefined): Promise<void> {
    if (plan !== undefined) await this.#writeAll(plan)
    else
      for await (const { steps } of this.#batches())
        await this.#writeAll(steps.filter((step) => this.#isWrite(step)))
    // Repeat the refused writes while that helps: restoring the holder of a unique value may have freed the value.
    for (let before = Infinity; this.#conflicts.size > 0 && this.#conflicts.size < before;) {
      const again = [...this.#conflicts.keys()]
      before = again.length
      this.#conflicts = new Map()
      await this.#writeAll(again)
    }
    await this.#swap()
    for (const [{ name }, error] of this.#conflicts) this.#count({ kind: 'failed', name, error })
    this.#advance('written', this.#conflicts.size)
    this.#init.held?.check() // A write may have reached its host long after the check before it.
    await this.#init.held?.end()
    await this.#bringLettersBack()
    await inParallel(
      [...Map.groupBy(this.#sendsToRepeat(), ({ from }) => from).values()],
      AT_ONCE,
      async (sends) => {
        for (const send of sends) await this.#sendAgain(send)
      },
    )
  }

  async #writeAll(writes: readonly RestoreWrite[], partners?: readonly string[]): Promise<void> {
    const { parts } = this.#init
    await inParallel(writes, AT_ONCE, async (write) => {
      parts.checkOpen()
      await parts.mesh.background.spendAwaited('backup', 1, 'sent' in write ? write.sent.state.length : 0)
      this.#init.held?.check() // [no-hold-no-restore]
      const error = await this.#adminCall(write, { partners })
      if (hasCode(error, 'TAKEN')) return void this.#conflicts.set(write, error)
      this.#conflicts.delete(write)
      this.#count(error === undefined ? write : { kind: 'failed', name: write.name, error })
      this.#advance('written', 1)
      this.#unanswered = error instanceof CodedError && UNANSWERED.has(error.code) ? this.#unanswered + 1 : 0
      if (this.#unanswered >= MOST_UNANSWERED) throw error
    })
  }

  /** Resolves with the call's error, or with undefined if the call has succeeded. */
  async #adminCall(write: RestoreWrite, how: Pick<SentState, 'partners' | 'isTrial'>): Promise<unknown> {
    const { parts } = this.#init
    const target = this.#target(write.name)
    try {
      if (write.kind === 'createdSince') await parts.remove(target, write.keepName)
      else
        await replaceState(parts, target, write.sent.isRestore ? IMPORT : RESTORE, { ...write.sent, ...how })
      if (write.kind !== 'createdSince' && !how.isTrial) await this.#withdrawStubs(write.sent.alarms ?? [])
      return undefined
    } catch (error) {
      return write.kind === 'createdSince' && hasCode(error, 'NOT_FOUND') ? undefined : error
    }
  }

  /** Withdraws the letters that a deletion has left for the workflows in `restored`, or somebody would finish those by hand. */
  async #withdrawStubs(restored: readonly TaskQueueChange[]): Promise<void> {
    const { parts } = this.#init
    for (const name of stubsOf(parts, restored)) await parts.withdrawLetter(name)
  }

  /**
   * Tries the refused writes as a group [swaps-go-together]. An actor that still conflicts keeps its present values, which may
   * block others. So the trial is repeated without that actor.
   */
  async #swap(): Promise<void> {
    for (let group = [...this.#conflicts.keys()]; group.length > 1 && group.length <= MOST_PARTNERS;) {
      const partners = group.map(({ name }) => name)
      const errors = await inParallel(group, AT_ONCE, (write) =>
        this.#adminCall(write, { partners, isTrial: true }),
      )
      const fitting = group.filter((_, n) => errors[n] instanceof CodedError && errors[n].code === FITS)
      if (fitting.length === group.length) return this.#writeAll(group, partners)
      group = fitting
    }
  }

  /** [letters-go-back-too]. A target that keeps its present state has the effect of the retry already. */
  async #bringLettersBack(): Promise<void> {
    const { parts } = this.#init
    const stays = (actor: ActorKey) => this.#staying.has(actor) || this.#failed.has(nameOfActor(actor))
    for (const [identity, letter] of this.#deadThen.letters)
      if (!stays(letter.target) && !this.#deadNow.letters.has(identity))
        await keepLetter(parts, asBroughtBack(letter, parts.mesh.stamps.read()))
    for (const [identity, letter] of this.#deadThen.fromElsewhere) {
      const { target } = letter
      if (stays(target) || !this.#deletedSince.has(target) || this.#deadNow.fromElsewhere.has(identity))
        continue
      const whole = asBroughtBack(letter, parts.mesh.stamps.read()) // [letters-come-back-with-actor]
      await keepLetter(parts, (await this.#hasDeletedSender(letter)) ? stubOf(letter) : whole)
    }
  }

  /** Whether the letter is from an actor outside the range that no longer exists, and so must not get its arguments back. */
  async #hasDeletedSender({ origin: { from } }: FailedWork): Promise<boolean> {
    const { span, present } = this.#init
    if (from === undefined || isReserved(typeOfActor(from)) || isWithin(span, from)) return false
    return !exists((await present.read(await present.locate([from]))).get(from))
  }

  async #sendAgain(send: SendEntry & SendBetween): Promise<void> {
    const { from, to, method, args, init, version } = send
    const options = { maxRetries: -1, [STORED_FOR]: { version } }
    try {
      await this.#init.parts.client.callBytes({ ...this.#target(to), init }, method, args, options)
      this.#tallies.sentAgain.add(between(send))
    } catch (error) {
      this.#fail(
        to,
        error,
        `it has its earlier state, but the send ${method} from ${from} has failed, so repeat the restore once that works: `,
      )
    }
  }

  // Reporting

  #count(step: RestoreStep): void {
    if (step.kind !== 'failed') this.#tallies[step.kind].add(step.name)
    else this.#fail(step.name, step.error)
  }

  #fail(name: string, error: unknown, context = ''): void {
    const code = error instanceof CodedError ? error.code : 'BAD_INPUT'
    this.#firstError ??= error
    this.#failed.add(name)
    this.#tallies.failed.add({ name, code, why: context + reasonOf(error) })
  }

  #advance(what: 'compared' | 'written', by: number): void {
    this.#progress[what] += by
    this.#init.options.onProgress?.({ ...this.#progress })
  }

  #target(name: string): Target {
    return this.#init.parts.target(this.#init.type, name)
  }
}

const isBeforeLinks = (version = FIRST_VERSION): boolean => version === FIRST_VERSION

/** Whether a call or a step of the actor may write to others under a task number that it has already. */
const hasOpenWork = ({ taskQueue: { callCount, sections, prepared } }: PastActor): boolean =>
  callCount > 0 || prepared !== undefined || sections.hasUnread || sections.openNumbers.length > 0

const UNANSWERED: ReadonlySet<string> = new Set(['CALL_TIMEOUT', 'ACTOR_UNAVAILABLE', 'MESH_UNAVAILABLE'])

/** Throws BAD_INPUT if no host could take the admin calls. */
function versionOfHosts({ parts, type, options }: RestoreInit): number {
  const registry = parts.mesh.registry!
  const hosts = liveHostsOf(registry, type)
  if (hosts.length === 0)
    throw new MeshError(
      'BAD_INPUT',
      `no running host has the class ${type}. Check the name, or start one that has it`,
    )
  const to = registry.shards.types.get(type)?.downgradeTo
  const version =
    to !== undefined && isDowngraded(registry, type, to)
      ? to // [downgrade-is-final]
      : Math.max(...hosts.map((host) => versionAt(host, type)))
  const shards = options.name
    ? [registry.shards.of(actorKey(type, options.name))]
    : shardsOfType(registry, type)
  const stored = shards.find((shard) => shard?.owner === null && (shard.version ?? 0) > version)?.version
  if (stored === undefined) return version
  throw new MeshError(
    'BAD_INPUT',
    `actors of ${type} were migrated to version ${stored}, and wait, because the hosts have version ${version}. Nothing was changed. Start a host whose class has version ${stored}, and restore them then: the earlier states go through its migrate`,
  )
}

const exists = (found: PastActorLookup): found is PastActor & { readonly absence: undefined } =>
  found !== undefined && !(found instanceof Error) && found.absence === undefined

/** Whether the constructor gets the same arguments. Equal ones of two versions may differ after `migrate`. */
function hasSameInit(one: StateAndInit, other: StateAndInit): boolean {
  if (!one.init?.length || !other.init?.length) return !one.init?.length && !other.init?.length
  return one.version === other.version && Buffer.compare(one.init, other.init) === 0
}

/** Whether both values have the same encoding. Piece by piece, because a state can have any size. */
function* comparing(one: unknown, other: unknown): Sliced<boolean> {
  const others = encodePieces(other)
  let isFirst = true
  for (const { bytes } of encodePieces(one)) {
    if (!isFirst) yield undefined
    isFirst = false
    const { value } = others.next()
    if (!value || Buffer.compare(bytes, value.bytes) !== 0) return false
  }
  return others.next().done === true
}

const idOf = ({ sender: { entry }, n }: PendingSend): string =>
  `${actorCaller(entry.key, entry.incarnation)} ${n}`

const between = ({ from, to, method }: SendBetween): SendBetween => ({ from, to, method })

function* fieldsOf(name: string, now: object, then: object): Sliced<readonly RestoredField[]> {
  const entriesOf = (state: object) => new Map<string, unknown>(Object.entries(state))
  const [before, after] = [entriesOf(now), entriesOf(then)]
  const shown = (value: unknown): string => {
    const text = inspect(value, { breakLength: Infinity, compact: true, maxArrayLength: 10 })
    return text.length > EXAMPLES.length ? `${text.slice(0, EXAMPLES.length).toWellFormed()}…` : text
  }
  const fields: RestoredField[] = []
  for (const field of new Set([...after.keys(), ...before.keys()]))
    if (fields.length < EXAMPLES.fields && !(yield* comparing(before.get(field), after.get(field))))
      fields.push({ name, field, before: shown(before.get(field)), after: shown(after.get(field)) })
  return fields
}

/** Keeps the class, the code and the details of a `CodedError`. Any other error was caused by the input. */
const withMessage = (error: unknown, message: string): Error =>
  error instanceof CodedError ? Object.assign(error, { message }) : new MeshError('BAD_INPUT', message)
