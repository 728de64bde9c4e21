// Takes a range of actors back to a time, while the mesh runs. It compares two moments, that one and the present, and gives
// each actor that differs its earlier state as a new record (activation/admin-calls.ts). So the present is a moment to go
// back to, and a restore that was cut short is simply made again.
//
// Ada has sent Bob five coins, and the moment is between the two records:
//
//     Ada    "-5, send to Bob"   │              "answered"        restored: -5
//     Bob                        │    "+5"                        restored: nothing, so he gets the send once more
//
// For one actor, a record of its history can stand in for the earlier moment. Then only its state goes back, and no send is repeated.
//
// - [compare-before-writing] All that a restore needs is read before its first change.
// - [sends-in-flight-arrive] A send between two restored actors is delivered again if the moment has it in the outbox of its
//   sender, and not in the table of its target. That happens last. A second restore first takes it back, so it never counts twice.
// - [swaps-go-together] Actors that hold each other's unique values are written only if all of them fit, once they ignore each other.

import { inspect } from 'node:util'
import type { Cipher } from '../../../../checkpoint/archive/cipher.ts'
import { inParallel } from '../../../../checkpoint/archive/in-parallel.ts'
import type { NameSpan } from '../../../../checkpoint/archive/stored-log.ts'
import { encode } from '../../../../checkpoint/records/codec.ts'
import { isKept } from '../../../../checkpoint/records/records.ts'
import type { Stored } from '../../../../checkpoint/records/replay.ts'
import type { SendEntry, TaskQueueChange } from '../../../../checkpoint/records/task-queue.ts'
import { reasonOf } from '../../../../checkpoint/store/errors.ts'
import { versionAt } from '../../../../mesh/capabilities.ts'
import { type ActorKey, actorCaller, actorKey, nameOfActor } from '../../../../mesh/ids.ts'
import { liveHostsOf, shardsOfType } from '../../../../mesh/registry/migrations.ts'
import {
  BadInputError,
  MeshError,
  MeshUnavailableError,
  NotFoundError,
  TakenError,
} from '../../../api/errors.ts'
import { checkDefined, checkNames } from '../../../api/option-names.ts'
import type {
  RestoreActorsOptions,
  RestoredActors,
  RestoredField,
  RestoreFailure,
  SendBetween,
} from '../../../api/restoring.ts'
import { checkHost } from '../../../driver/rights.ts'
import { KEY_MS } from '../../../kernel/activation/keyed-calls.ts'
import { currentOf, FITS, type SentState, toSend } from '../../../kernel/activation/system-calls.ts'
import type { Directory } from '../../../kernel/admin/directory.ts'
import { MAX_NAME, type Target } from '../../../kernel/call/target.ts'
import { setTo } from '../../../kernel/task-queue/alarms.ts'
import { KV_TYPE, RESTORE, refuseReserved } from '../../../kernel/type/reserved.ts'
import {
  removeWorkflow,
  storeHead,
  storeSteps,
  WORKFLOW_SECTION,
  workflowsIn,
} from '../../workflows/workflow-table.ts'
import { ArchiveReader, iso, readSource, timeOption, userErrorOf } from '../archive/archive-reader.ts'
import { lengthOf } from '../archive/moment.ts'
import type { PastParts } from '../parts.ts'
import type { PastActor } from './backed-up-actors.ts'
import { type Found, type Named, namesIn, PastActors } from './past-actors.ts'
import { type Past, PastSources, wholeMomentIn } from './past-sources.ts'

/** Actors are read in batches with about so many bytes of records. Their sizes are not known before, so the first is small. */
const BATCH = { first: 16, most: 4096, bytes: 16 * 1024 * 1024 }
/** A plan up to this size stays in memory. A larger one is made a second time, while it is carried out. */
const PLAN_BYTES = 32 * 1024 * 1024
/** About what a step takes besides its state. */
const STEP_BYTES = 300
/** Enough admin calls to fill the blocks of their journals. */
const AT_ONCE = 128
/** After so many admin calls in a row without an answer, the others would only wait for their time-outs, too. */
const MOST_UNANSWERED = 2 * AT_ONCE
/** Each admin call of a swap names all actors of it. */
const MOST_PARTNERS = 1000
const NAMES_TOLD = 100
const EXAMPLES = { actors: 3, fields: 3, length: 70 }

const OPTIONS: Record<keyof RestoreActorsOptions, true> = {
  at: true,
  record: true,
  name: true,
  prefix: true,
  gt: true,
  gte: true,
  lt: true,
  lte: true,
  source: true,
  deleteCreated: true,
  dryRun: true,
  onProgress: true,
}

export interface RestoringParts extends PastParts {
  readonly target: (type: string, name: string) => Target
  readonly directory: Directory
  readonly remove: (target: Target, keepName: boolean) => Promise<void>
  readonly openArchive: (at?: number) => Promise<ArchiveReader | undefined>
  /** `Archiver.key` */
  readonly archiveKey: () => Cipher | undefined
}

/** `node.restoreActors`. */
export async function restoreActors(
  parts: RestoringParts,
  type: string,
  options: RestoreActorsOptions,
): Promise<RestoredActors> {
  const { mesh } = parts
  checkHost(mesh, 'restoring actors')
  checkNames(options, OPTIONS, 'options')
  checkDefined(
    options,
    ['name', 'prefix', 'gt', 'gte', 'lt', 'lte'],
    'options',
    'to restore the actors without that restriction',
  )
  if (type === KV_TYPE)
    throw new BadInputError(
      'the key-value store cannot go back, because its versions never repeat. Restore the mesh into another directory, and copy the keys from there',
    )
  refuseReserved(type)
  const { source, record, name } = options
  const [at, span] = [timeOption(options.at), spanOfNames(type, options)]
  if ((at === undefined && source === undefined) === (record === undefined))
    throw new BadInputError(
      'say where to go back to: give a time as `at` or a backup as `source`, or else the number of a `record`',
    )
  if (record !== undefined && name === undefined)
    throw new BadInputError('each actor numbers its own records: with `record`, give the `name` of one actor')
  const sources = new PastSources(parts, parts.openArchive)
  const restore = (past: Past, present: PastActors): Promise<RestoredActors> =>
    new Restore({ parts, type, span, options, past, present }).run()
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
  }
}

function spanOfNames(type: string, { name, prefix, gt, gte, lt, lte }: RestoreActorsOptions): NameSpan {
  for (const [option, value] of Object.entries({ name, prefix, gt, gte, lt, lte }))
    if (value !== undefined && (typeof value !== 'string' || !value.isWellFormed()))
      throw new BadInputError(`options.${option} must be a text, not ${inspect(value)}`)
  const after = (text: string | undefined) => (text === undefined ? undefined : `${text}\0`)
  const sorted = (...texts: (string | undefined)[]) => texts.filter((text) => text !== undefined).sort()
  const end = (prefix ?? '').padEnd(MAX_NAME + 1, '\uffff')
  return {
    from: `${type}/${sorted('', name, prefix, after(gt), gte).at(-1)}`,
    to: `${type}/${sorted(end, after(name), lt, after(lte))[0]}`,
  }
}

/** What the restore does with one name. */
type Step =
  | { readonly kind: 'changed' | 'broughtBack'; readonly name: string; readonly sent: SentState }
  | { readonly kind: 'createdSince'; readonly name: string; readonly keepName: boolean }
  | { readonly kind: 'unchanged'; readonly name: string }
  | { readonly kind: 'failed'; readonly name: string; readonly error: unknown }
type Write = Extract<Step, { readonly kind: 'changed' | 'broughtBack' | 'createdSince' }>

interface Batch {
  readonly steps: readonly Step[]
  readonly past: ReadonlyMap<ActorKey, Found>
  readonly present: ReadonlyMap<ActorKey, Found>
}

interface Pending extends SendEntry {
  readonly sender: PastActor
}

class Tally<Item = string> {
  count = 0
  readonly first: Item[] = []
  add(item: Item): void {
    if (this.count++ < NAMES_TOLD) this.first.push(item)
  }
}

interface RestoreInit {
  readonly parts: RestoringParts
  readonly type: string
  readonly span: NameSpan
  readonly options: RestoreActorsOptions
  readonly past: Past
  readonly present: PastActors
}

class Restore {
  readonly #init: RestoreInit
  readonly #tallies = {
    changed: new Tally(),
    broughtBack: new Tally(),
    createdSince: new Tally(),
    unchanged: new Tally(),
    failed: new Tally<RestoreFailure>(),
    sentAgain: new Tally<SendBetween>(),
    stillUnderWay: new Tally<SendBetween>(),
  }
  readonly #progress = { compared: 0, toWrite: 0, written: 0 }
  readonly #examples = new Map<string, readonly RestoredField[]>()
  readonly #sends: (SendEntry & SendBetween)[] = []
  readonly #failed = new Set<string>()
  /** The writes that have found a unique value taken. */
  #taken = new Map<Write, TakenError>()
  #unanswered = 0
  /** The newest version of the class at any host. */
  readonly #version: number

  constructor(init: RestoreInit) {
    this.#init = init
    this.#version = versionOfHosts(init)
  }

  async run(): Promise<RestoredActors> {
    const { type, options, past, present } = this.#init
    const [at, undoAt] = [past.moment.at, present.moment.at]
    const plan = await this.#survey() // [compare-before-writing]
    if (!options.dryRun)
      await this.#carryOut(plan).catch((cause: unknown) => {
        throw new MeshUnavailableError(
          `restoring ${type} was cut short: ${reasonOf(cause)}. Restore it to ${iso(at)} again, or undo that part with ${iso(undoAt)}`,
          { executed: 'unknown', cause },
        )
      })
    // Whoever names one actor waits for an error, and does not search a report.
    const [failure] = this.#tallies.failed.first
    if (failure !== undefined && options.name !== undefined && !options.dryRun)
      throw new MeshError(failure.code, `restoring ${type}/${failure.name} has failed: ${failure.why}`)
    const tallies = Object.entries(this.#tallies).map(([kind, { count, first }]) => [kind, { count, first }])
    return { at, undoAt, ...Object.fromEntries(tallies), examples: [...this.#examples.values()].flat() }
  }

  // Comparing

  /** Resolves with the writes, unless they are too many to keep. */
  async #survey(): Promise<readonly Write[] | undefined> {
    const { dryRun } = this.#init.options
    const plan: Write[] = []
    let bytes = 0
    for await (const batch of this.#batches()) {
      await this.#findSends(batch)
      for (const step of batch.steps) {
        if (dryRun || !this.#isWrite(step)) this.#count(step)
        if (!this.#isWrite(step)) continue
        this.#progress.toWrite++
        bytes += STEP_BYTES + ('sent' in step ? step.sent.state.length : 0)
        if (bytes <= PLAN_BYTES && !dryRun) plan.push(step)
      }
      this.#advance('compared', batch.steps.length)
    }
    if (dryRun) for (const send of this.#sendsToRepeat()) this.#tallies.sentAgain.add(between(send))
    return bytes <= PLAN_BYTES ? plan : undefined
  }

  async *#batches(): AsyncGenerator<Batch> {
    const { type, span, options, past, present } = this.#init
    const one = options.name === undefined ? undefined : this.#target(options.name).key
    let [named, size] = [[] as Named[], BATCH.first]
    for await (const each of namesIn(
      [...past.journalsOf(type, one), ...present.journalsOf(type, one)],
      span,
    )) {
      if (named.push(each) < size) continue
      const before = past.bytes + present.bytes
      yield await this.#batchOf(named)
      const fitting = Math.ceil((size * BATCH.bytes) / (past.bytes + present.bytes - before + 1))
      ;[named, size] = [[], Math.min(fitting, 4 * size, BATCH.most)]
    }
    yield await this.#batchOf(named)
  }

  async #batchOf(named: readonly Named[]): Promise<Batch> {
    this.#init.parts.checkOpen()
    const [past, present] = await Promise.all([this.#init.past.read(named), this.#init.present.read(named)])
    const steps: Step[] = []
    for (const [actor] of named) {
      const name = nameOfActor(actor)
      const step = await this.#compare(name, past.get(actor), present.get(actor)).catch(
        (error: unknown): Step => ({ kind: 'failed', name, error }),
      )
      if (step !== undefined) steps.push(step)
    }
    return { steps, past, present }
  }

  /** Undefined if the name has an actor at neither moment. A present state that cannot be read differs from any other. */
  async #compare(name: string, then: Found, now: Found): Promise<Step | undefined> {
    if (then instanceof Error)
      throw new BadInputError(`its state of that time cannot be read: ${then.message}`)
    if (!exists(then)) {
      const keepName = isKept(then)
      return now instanceof Error || exists(now) ? { kind: 'createdSince', name, keepName } : undefined
    }
    const wanted = await this.#inPresentShape(then)
    const isSameLife = exists(now) && now.entry.incarnation === then.entry.incarnation
    const { past, present } = this.#init
    const alarms = isSameLife || now instanceof Error ? [] : plansOf(then, past.moment.at, present.moment.at)
    const sent = { ...toSend(then), alarms, record: this.#init.options.record }
    if (now instanceof Error) return { kind: 'changed', name, sent }
    if (!exists(now)) return { kind: 'broughtBack', name, sent }
    const isAlike = (stored: Stored): boolean =>
      stored.version === now.version && areEqual(stored.state, now.state)
    const needsRestart = now.taskQueue.health.haltedBy !== '' && then.taskQueue.health.haltedBy === ''
    if ((isAlike(then) || isAlike(wanted)) && alarms.length === 0 && !needsRestart)
      return { kind: 'unchanged', name }
    if (this.#examples.size < EXAMPLES.actors)
      this.#examples.set(name, fieldsOf(name, now.state, wanted.state))
    return { kind: 'changed', name, sent }
  }

  /** What the owner will make of the state, as far as this peer can tell. Throws BadInputError if it will refuse it. */
  async #inPresentShape(then: PastActor): Promise<Stored> {
    const { parts, type } = this.#init
    if (then.version > this.#version)
      throw new BadInputError(
        `its state of that time has version ${then.version}, but the hosts have version ${this.#version}. Choose a time before that release, or deploy it again`,
      )
    const info = parts.types.find(type)
    return info?.version === this.#version
      ? currentOf({ entry: then.entry, info, services: parts }, then)
      : then
  }

  #isWrite(step: Step): step is Write {
    return 'sent' in step || (step.kind === 'createdSince' && this.#init.options.deleteCreated === true)
  }

  /** [sends-in-flight-arrive] */
  async #findSends(batch: Batch): Promise<void> {
    const { options, past, present } = this.#init
    const [earlier, later] = [this.#pendingIn(batch.past), this.#pendingIn(batch.present)]
    const targets = [...earlier, ...later].map(({ target }) => target)
    const [then, now] = [
      await past.read(await past.locate(targets)),
      await present.read(await present.locate(targets)),
    ]
    const isKept = (actor: ActorKey): boolean =>
      !exists(then.get(actor)) && exists(now.get(actor)) && !options.deleteCreated
    const lackedIn = (moment: Batch['past']) => (send: Pending) =>
      !isKept(send.target) && isAwaited(send, moment.get(send.target))
    const idOf = ({ sender, n }: Pending): string => `${callerOf(sender)} ${n}`
    const named = ({ sender, ...send }: Pending) => ({
      ...send,
      from: nameOfActor(sender.entry.key),
      to: nameOfActor(send.target),
    })
    const underWay = later.filter(lackedIn(now))
    for (const send of underWay) this.#tallies.stillUnderWay.add(between(named(send)))
    if (options.record !== undefined) return
    const comesAnyway = new Set(underWay.map(idOf))
    for (const send of earlier.filter(lackedIn(then)))
      if (!comesAnyway.has(idOf(send))) this.#sends.push(named(send))
  }

  /** The sends of those actors to others of the range. An actor that is not created yet holds its sends back. */
  #pendingIn(actors: Batch['past']): readonly Pending[] {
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

  /** An actor that has kept its present state has got them already. */
  #sendsToRepeat() {
    return this.#sends.filter(({ to }) => !this.#failed.has(to))
  }

  // Writing

  async #carryOut(plan: readonly Write[] | undefined): Promise<void> {
    if (plan !== undefined) await this.#writeAll(plan)
    else
      for await (const { steps } of this.#batches())
        await this.#writeAll(steps.filter((step) => this.#isWrite(step)))
    // The holder of a value may have given it up by now.
    for (let before = Infinity; this.#taken.size > 0 && this.#taken.size < before; ) {
      const again = [...this.#taken.keys()]
      before = again.length
      this.#taken = new Map()
      await this.#writeAll(again)
    }
    await this.#swap()
    for (const [{ name }, error] of this.#taken) this.#count({ kind: 'failed', name, error })
    this.#advance('written', this.#taken.size)
    await inParallel(
      [...Map.groupBy(this.#sendsToRepeat(), ({ from }) => from).values()],
      AT_ONCE,
      async (sends) => {
        for (const send of sends) await this.#sendAgain(send)
      },
    )
  }

  async #writeAll(writes: readonly Write[], partners?: readonly string[]): Promise<void> {
    const { parts } = this.#init
    await inParallel(writes, AT_ONCE, async (write) => {
      parts.checkOpen()
      await parts.mesh.background.spend('backup', 1, 'sent' in write ? write.sent.state.length : 0)
      const error = await this.#adminCall(write, { partners })
      if (error instanceof TakenError) return void this.#taken.set(write, error)
      this.#taken.delete(write)
      this.#count(error === undefined ? write : { kind: 'failed', name: write.name, error })
      this.#advance('written', 1)
      this.#unanswered = error instanceof MeshError && UNANSWERED.has(error.code) ? this.#unanswered + 1 : 0
      if (this.#unanswered >= MOST_UNANSWERED) throw error
    })
  }

  /** Resolves with its error, if it has one. */
  async #adminCall(write: Write, how: Pick<SentState, 'partners' | 'isTrial'>): Promise<unknown> {
    const { client, remove } = this.#init.parts
    const target = this.#target(write.name)
    try {
      if (write.kind === 'createdSince') await remove(target, write.keepName)
      else await client.call(target, RESTORE, [{ ...write.sent, ...how }], { maxRetries: -1 }, 'system')
      return undefined
    } catch (error) {
      return write.kind === 'createdSince' && error instanceof NotFoundError ? undefined : error
    }
  }

  /** [swaps-go-together]. An actor that does not fit keeps its values, which may stop others in turn. */
  async #swap(): Promise<void> {
    for (let group = [...this.#taken.keys()]; group.length > 1 && group.length <= MOST_PARTNERS; ) {
      const partners = group.map(({ name }) => name)
      const errors = await inParallel(group, AT_ONCE, (write) =>
        this.#adminCall(write, { partners, isTrial: true }),
      )
      const fitting = group.filter((_, n) => errors[n] instanceof MeshError && errors[n].code === FITS)
      if (fitting.length === group.length) return this.#writeAll(group, partners)
      group = fitting
    }
  }

  async #sendAgain(send: SendEntry & SendBetween): Promise<void> {
    const { from, to, method, args, init } = send
    try {
      await this.#init.parts.client.callBytes({ ...this.#target(to), init }, method, args, { maxRetries: -1 })
      this.#tallies.sentAgain.add(between(send))
    } catch (error) {
      this.#fail(to, error, `it has its earlier state, but the send ${method} from ${from} has failed: `)
    }
  }

  // Reporting

  #count(step: Step): void {
    if (step.kind !== 'failed') this.#tallies[step.kind].add(step.name)
    else this.#fail(step.name, step.error)
  }

  #fail(name: string, error: unknown, context = ''): void {
    const code = error instanceof MeshError ? error.code : 'BAD_INPUT'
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

const UNANSWERED: ReadonlySet<string> = new Set(['CALL_TIMEOUT', 'ACTOR_UNAVAILABLE', 'MESH_UNAVAILABLE'])

/** Throws BadInputError if no host could take the admin calls. */
function versionOfHosts({ parts, type, options }: RestoreInit): number {
  const registry = parts.mesh.registry!
  const hosts = liveHostsOf(registry, type)
  if (hosts.length === 0)
    throw new BadInputError(`no running host has the class ${type}. Check the name, or start one that has it`)
  const version = Math.max(...hosts.map((host) => versionAt(host, type)))
  const shards = options.name
    ? [registry.shards.of(actorKey(type, options.name))]
    : shardsOfType(registry, type)
  const stored = shards.find((shard) => shard?.owner === null && (shard.version ?? 0) > version)?.version
  if (stored === undefined) return version
  throw new BadInputError(
    `actors of ${type} were migrated to version ${stored}, and wait, because the hosts have version ${version}. Nothing was changed. Start a host whose class has version ${stored}, and restore them then: the earlier states go through its migrate`,
  )
}

const exists = (found: Found): found is PastActor & { readonly absence: undefined } =>
  found !== undefined && !(found instanceof Error) && found.absence === undefined

const areEqual = (a: unknown, b: unknown): boolean => Buffer.compare(encode(a), encode(b)) === 0

const callerOf = ({ entry }: PastActor) => actorCaller(entry.key, entry.incarnation)

const between = ({ from, to, method }: SendBetween): SendBetween => ({ from, to, method })

/** Whether the target has yet to get the send, and would take it. */
function isAwaited({ sender, n, incarnation }: Pending, target: Found): boolean {
  if (target instanceof Error) return false
  if (incarnation !== 0 && !(exists(target) && target.entry.incarnation === incarnation)) return false
  return (target?.calls.lookup({ caller: callerOf(sender), n, path: '' }).kind ?? 'new') === 'new'
}

/** The changes that give another incarnation the alarms and workflows that this one had `at` a time before `now`. */
function plansOf({ taskQueue }: PastActor, at: number, now: number): readonly TaskQueueChange[] {
  const changes = [...taskQueue.alarms()].map((alarm) => setTo(alarm, alarm.plannedAt ?? alarm.at))
  taskQueue.sections.readAll([WORKFLOW_SECTION]) // Throws for another section, which would be lost here.
  // The numbers of steps belong to the old incarnation. A failed workflow fails again, and so gets a new dead letter.
  for (const { head, steps } of workflowsIn(taskQueue).all()) {
    const open = [...steps.values()].filter(({ end }) => end === undefined)
    const hasSlept = open.length > 0 && open.every(({ kind, dueAt = 0 }) => kind === 'sleep' && dueAt > now)
    // [step-calls-outlast-restore]
    const restored =
      hasSlept || head.restored === 'long ago' ? head.restored : now - at < KEY_MS ? 'lately' : 'long ago'
    const unnumbered = Array.from(steps.values(), (step) => ({ ...step, n: 0 }))
    changes.push(removeWorkflow(head.id), storeHead({ ...head, failure: undefined, restored }))
    changes.push(...storeSteps(head.id, unnumbered))
  }
  return changes
}

function fieldsOf(name: string, now: object, then: object): readonly RestoredField[] {
  const entriesOf = (state: object) => new Map<string, unknown>(Object.entries(state))
  const [before, after] = [entriesOf(now), entriesOf(then)]
  const shown = (value: unknown): string => {
    const text = inspect(value, { breakLength: Infinity, compact: true, maxArrayLength: 10 })
    return text.length > EXAMPLES.length ? `${text.slice(0, EXAMPLES.length).toWellFormed()}…` : text
  }
  return [...new Set([...after.keys(), ...before.keys()])]
    .filter((field) => !areEqual(before.get(field), after.get(field)))
    .slice(0, EXAMPLES.fields)
    .map((field) => ({ name, field, before: shown(before.get(field)), after: shown(after.get(field)) }))
}
