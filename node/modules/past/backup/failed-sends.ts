// The dead letters for the actors of a restore.
//
// Ada's five coins for Bob are a dead letter at noon, and its retry delivers them at one. A restore to noon takes them from Bob
// again, so the letter has to come back with it. A retry or a drop since then leaves no trace, so a person decides once more.
//
// - [letters-go-back-too] After a restore, each letter that its moment has between restored actors exists once.
// - [letters-come-back-with-actor] So does each letter for an actor that was deleted since, because the deletion has removed it
//   without a trace. A workflow gets a new letter instead, and half-done work has left a stub.

import type { SendEntry } from '../../../../checkpoint/records/task-queue.ts'
import { type ActorKey, actorCaller, typeOfActor } from '../../../../mesh/ids.ts'
import { isHalfDone, lettersIn } from '../../../kernel/admin/dead-letters.ts'
import {
  DEAD_LETTERS,
  ERASED,
  type FailedWork,
  isApplied,
  isHalfDoneStub,
  workIn,
} from '../../../kernel/task-queue/failed-work.ts'
import type { PastActor } from './backed-up-actors.ts'
import type { PastActorLookup } from './past-actors.ts'
import type { RestoreSource } from './past-sources.ts'

/** The letter of an actor's send. */
export type FailedSend = FailedWork & { readonly origin: { readonly from: ActorKey } }

const BROUGHT_BACK =
  'a restore has brought this letter back, and has undone at its target what a retry has done since. Retry it, unless later sends have outdated it, or drop it. It had failed with '

/** The same for a send, its letter and its retries, and also for a letter that has come back without its number. */
export const identityOf = (
  from: ActorKey | undefined,
  { target, seed }: Pick<SendEntry, 'target' | 'seed'>,
): string => JSON.stringify([from, target, seed?.id])

/** Whether `target` has not executed the send yet, and is the incarnation for which the send is meant. */
export function isAwaited(
  { entry }: PastActor,
  { n, incarnation }: SendEntry,
  target: PastActorLookup,
): boolean {
  if (target instanceof Error) return false
  if (incarnation !== 0 && (target?.absence !== undefined || target?.entry.incarnation !== incarnation))
    return false
  const caller = actorCaller(entry.key, entry.incarnation)
  return (target?.calls.lookup({ caller, n, path: '' }).kind ?? 'new') === 'new'
}

/**
 * The letter without its number, because the target remembers a retry through the restore, and would skip the next one.
 * `stamp`: the present hybrid clock. With its old one, a deletion since then would refuse the send [deleted-stays-deleted].
 */
export function asBroughtBack(letter: FailedWork, stamp: number): FailedWork {
  const { origin, target, method, args, init, version, attempts, code } = letter
  const seed = letter.seed?.stamp === undefined ? letter.seed : { ...letter.seed, stamp }
  const { send: _, ...unnumbered } = origin
  const cause =
    code === ERASED || letter.cause.startsWith(BROUGHT_BACK) ? letter.cause : BROUGHT_BACK + letter.cause
  return { origin: unnumbered, seed, target, method, args, init, version, attempts, cause, code }
}

/** Collects the letters that one moment has for the actors of a range. */
export class FailedSends {
  /** Those of sends from an actor of the range. By {@link identityOf}, in the order of their failures. */
  readonly letters = new Map<string, FailedSend>()
  /** The others that a deletion of their target would remove [letters-come-back-with-actor]. */
  readonly fromElsewhere = new Map<string, FailedWork>()
  readonly #source: RestoreSource
  readonly #isInRange: (actor: ActorKey) => boolean

  constructor(source: RestoreSource, isInRange: (actor: ActorKey) => boolean) {
    this.#source = source
    this.#isInRange = isInRange
  }

  /** Adds the letters that the mesh keeps, and those that it is retrying. */
  async addKept(): Promise<void> {
    if (this.#source.moment.lacks?.some(({ type }) => type === typeOfActor(DEAD_LETTERS))) return
    const store = (await this.#read([DEAD_LETTERS])).get(DEAD_LETTERS)
    if (store === undefined || store instanceof Error || store.absence !== undefined) return
    await this.#add([...lettersIn(store.state), ...lettersSentBy(store)])
    const retries = [...store.taskQueue.sends()].filter(({ target }) => this.#isInRange(target))
    const targets = await this.#read(retries.map(({ target }) => target))
    await this.#add(
      retries
        .filter((retry) => isAwaited(store, retry, targets.get(retry.target)))
        .map(({ origin = {}, ...retry }) => ({
          ...retry,
          origin,
          attempts: retry.failures ?? 0,
          cause: 'an error, and was being retried',
          code: undefined,
        })),
    )
  }

  /** Adds the letters that are still in the outboxes of `actors`. */
  addSentBy(actors: Iterable<PastActorLookup>): Promise<void> {
    return this.#add([...actors].flatMap(lettersSentBy))
  }

  async #add(all: readonly FailedWork[]): Promise<void> {
    const letters = all.filter((letter) => this.#isInRange(letter.target) && !isHalfDoneStub(letter))
    const targets = await this.#read(letters.map(({ target }) => target))
    for (const letter of letters) {
      const { from, send, workflow } = letter.origin
      const target = targets.get(letter.target)
      if (!(target instanceof Error) && send && target && isApplied(send, target.calls)) continue
      // A stub has no seed. Those that say the same come back as one.
      const identity = identityOf(from, letter) + (letter.code === ERASED ? letter.method + letter.cause : '')
      if (isFailedSend(letter) && this.#isInRange(letter.origin.from)) this.letters.set(identity, letter)
      else if (!workflow && !isHalfDone(letter)) this.fromElsewhere.set(identity, letter)
    }
  }

  async #read(actors: readonly ActorKey[]): Promise<ReadonlyMap<ActorKey, PastActorLookup>> {
    return actors.length === 0 ? new Map() : this.#source.read(await this.#source.locate(actors))
  }
}

function isFailedSend(work: FailedWork): work is FailedSend {
  const { from, alarm, workflow, job, call } = work.origin
  return from !== undefined && (alarm ?? workflow ?? job ?? call) === undefined
}

const lettersSentBy = (actor: PastActorLookup): readonly FailedWork[] =>
  actor === undefined || actor instanceof Error
    ? []
    : [...actor.taskQueue.sends()]
        .filter(({ target, method }) => target === DEAD_LETTERS && method === 'keep')
        .map(workIn)
