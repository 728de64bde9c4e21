// Adds up what a release has made of each actor. It keeps counts, a few examples and digests, but never a state.

import { type ActorKey, compareIds, typeOfActor } from '../../../mesh/ids.ts'
import { commandLine } from '../../api/command-line.ts'
import { rankOf } from '../queries/rows/indexes.ts'
import type { Outline, RowDigests } from './rows.ts'

/** The number of examples that a finding keeps. */
const EXAMPLES = 5
/** Reasons are cut to this length, because an error of the app can quote a whole state. */
const WHY_CHARACTERS = 500

/** In the order of a report. docs/operating/upgrades.md explains them. */
const KINDS = [
  'crash',
  'layout',
  'migration',
  'declaration',
  'class',
  'state',
  'index',
  'duplicate',
  'keys',
  'work',
  'arguments',
  'rollback',
] as const

export interface ReleaseProblem {
  readonly kind: (typeof KINDS)[number]
  /** The type, index, method or job. */
  readonly subject: string
  readonly why: string
}

/** What a release has made of one actor. */
export interface ReleaseTrial {
  readonly actor: ActorKey
  /** False if the actor's state was not tried, but only its stored work. */
  readonly hasState: boolean
  readonly problems: readonly ReleaseProblem[]
  /** For each index that works. `taken`: the digests of its unique values. */
  readonly rows?: readonly { readonly digests: RowDigests; readonly taken: readonly string[] }[]
}

/** All problems of one kind with one subject. */
export interface ReleaseFinding extends Omit<ReleaseProblem, 'why'> {
  readonly count: number
  /** The actors with the first names in sort order. A problem of the release as a whole has no `actor`. */
  readonly examples: readonly { readonly actor?: ActorKey; readonly why: string }[]
}

export interface IndexForecast {
  /** Such as `Account.indexes.email`. */
  readonly index: string
  /** `unknown`: there is no old release to compare with. */
  readonly status: 'new' | 'removed' | 'unchanged' | 'changed' | 'unknown'
  /** The number of actors that would get other keys, and of those that would only get other values. */
  readonly otherKeys: number
  readonly otherValues: number
}

export interface CheckReport {
  readonly ok: boolean
  /** False if the release has ended the check before it had seen all actors. */
  readonly isComplete: boolean
  /** The number of states that were tried. */
  readonly actors: number
  readonly findings: readonly ReleaseFinding[]
  /** Findings that only a person can judge. They do not count for `ok`. */
  readonly warnings: readonly ReleaseFinding[]
  readonly indexes: readonly IndexForecast[]
}

export const unendedMigration = (type: string, version: number): ReleaseProblem => ({
  kind: 'migration',
  subject: type,
  why: `its migration to the present shape of version ${version} has not ended, so migrate would meet states that lack fields. Wait for its end with "${commandLine('mesh actors migrate', [type])}", and then check again, or make a new backup`,
})

interface IndexTally {
  /** Undefined if the release does not have the index. */
  next?: Outline[number]['indexes'][number]
  old?: IndexTally['next']
  /** The first actor with each unique value, by its digest. */
  readonly holders: Map<string, ActorKey>
  otherKeys: number
  otherValues: number
}

const titleOf = (type: string, index: string): string => `${type}.indexes.${index}`

export class Findings {
  readonly #found = new Map<string, ReleaseFinding>()
  readonly #indexes = new Map<string, IndexTally>()
  /** The digests of each actor's rows in the old release. Kept as JSON, which takes a fraction of the memory. */
  readonly #oldRows = new Map<ActorKey, string>()
  readonly #outline: Outline
  #hasOld = false
  #actors = 0

  constructor(outline: Outline) {
    this.#outline = outline
    for (const { type, indexes } of outline)
      for (const index of indexes) this.#tallyOf(type, index.name).next = index
  }

  /** Call this before the trials are added, like {@link addOldRows}. */
  addOldRelease(outline: Outline): void {
    this.#hasOld = true
    for (const { type, indexes } of outline.filter((old) =>
      this.#outline.some(({ type }) => type === old.type),
    ))
      for (const index of indexes) this.#tallyOf(type, index.name).old = index
  }

  addOldRows(actor: ActorKey, rows: readonly RowDigests[]): void {
    this.#oldRows.set(actor, JSON.stringify(rows))
  }

  /** The mesh has not brought all states of the type to that version yet. */
  addMigration(type: string, version: number): void {
    if (this.#outline.some((next) => next.type === type && next.version > version))
      this.add(unendedMigration(type, version))
  }

  addTrial({ actor, hasState, problems, rows = [] }: ReleaseTrial): void {
    if (hasState) this.#actors++
    for (const problem of problems) this.add(problem, actor)
    const oldRows: readonly RowDigests[] = JSON.parse(this.#oldRows.get(actor) ?? '[]')
    this.#oldRows.delete(actor)
    for (const { digests, taken } of rows) {
      const [name, keys, values] = digests
      const subject = titleOf(typeOfActor(actor), name)
      const tally = this.#indexes.get(subject)!
      const holder = taken.map((key) => tally.holders.get(key)).find(Boolean)
      if (holder !== undefined)
        this.add({ kind: 'duplicate', subject, why: `${holder} has the same value` }, actor)
      for (const key of taken) if (!tally.holders.has(key)) tally.holders.set(key, actor)

      const [, oldKeys = keys, oldValues = values] = oldRows.find(([index]) => index === name) ?? []
      if (oldKeys === keys) {
        if (oldValues !== values) tally.otherValues++
        continue
      }
      tally.otherKeys++
      if (tally.next!.isUnique && rankOf(tally.next!.definition) <= rankOf(tally.old!.definition))
        this.add({ kind: 'keys', subject, why: 'it would get other keys' }, actor)
    }
  }

  add({ kind, subject, why }: ReleaseProblem, actor?: ActorKey): void {
    const key = `${kind} ${subject}`
    const { count = 0, examples = [] } = this.#found.get(key) ?? {}
    // Count a problem of the whole release once, although both the backup and the running peer may report it.
    if (count > 0 && actor === undefined) return
    const short = why.length > WHY_CHARACTERS ? `${why.slice(0, WHY_CHARACTERS).toWellFormed()}…` : why
    const first = [...examples, { ...(actor && { actor }), why: short }]
      .sort((a, b) => compareIds(a.actor ?? '', b.actor ?? ''))
      .slice(0, EXAMPLES)
    this.#found.set(key, { kind, subject, count: count + 1, examples: first })
  }

  report(): CheckReport {
    const all = [...this.#found.values()].sort(
      (a, b) => KINDS.indexOf(a.kind) - KINDS.indexOf(b.kind) || compareIds(a.subject, b.subject),
    )
    const { findings = [], warnings = [] } = Object.groupBy(all, ({ kind }) =>
      kind === 'rollback' ? 'warnings' : 'findings',
    )
    const isComplete = !findings.some(({ kind }) => kind === 'crash')
    const indexes = Array.from(this.#indexes, ([index, tally]) => {
      const { otherKeys, otherValues } = tally
      return { index, status: isComplete ? this.#statusOf(tally) : 'unknown', otherKeys, otherValues }
    })
    return { ok: findings.length === 0, isComplete, actors: this.#actors, findings, warnings, indexes }
  }

  #statusOf({ next, old, otherKeys, otherValues }: IndexTally): IndexForecast['status'] {
    if (!this.#hasOld) return 'unknown'
    if (next === undefined) return 'removed'
    if (old === undefined) return 'new'
    return otherKeys + otherValues === 0 ? 'unchanged' : 'changed'
  }

  #tallyOf(type: string, index: string): IndexTally {
    const title = titleOf(type, index)
    if (!this.#indexes.has(title))
      this.#indexes.set(title, { holders: new Map(), otherKeys: 0, otherValues: 0 })
    return this.#indexes.get(title)!
  }
}
