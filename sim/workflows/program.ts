// Random workflows as data, and a model that says what each of them does if nobody cancels it.

import { pick } from '../app-run.ts'

export const ACCOUNTS = ['a', 'b', 'c', 'd']

/** A step that moves a cent along its route. Each account calls the next one. */
export interface Payment {
  readonly kind: 'pay'
  readonly name: string
  /** In the order of {@link ACCOUNTS}, so that calls make no cycle. */
  readonly route: readonly string[]
  /** How long it works after its call. */
  readonly ms: number
  /** So many attempts throw, before their call or after it. */
  readonly failures: number
  readonly failsFirst: boolean
  readonly hasKey: boolean
  readonly hasLimit: boolean
}

export type Program =
  | Payment
  /** `send`: a turn that sends a cent. `refuse`: a step that fails for good. */
  | { readonly kind: 'send' | 'refuse' | 'sleep' | 'until'; readonly name: string; readonly ms: number }
  | { readonly kind: 'sequence' | 'all' | 'allSettled'; readonly parts: readonly Program[] }
  /** The names in its part `n` begin with `${name}.${n}`. */
  | { readonly kind: 'race'; readonly name: string; readonly parts: readonly Program[] }
  /** `undo` cannot be cancelled. */
  | { readonly kind: 'try'; readonly body: Program; readonly undo: Program; readonly rethrows: boolean }

/** All its names begin with `name`. */
export function generate(random: () => number, name: string, depth: number): Program {
  const oneOf = <const Item>(...items: Item[]): Item => pick(random, items)
  const part = (n: number): Program => generate(random, `${name}.${n}`, depth - oneOf(1, 1, 2))
  if (depth > 0) {
    const kind = oneOf('sequence', 'sequence', 'all', 'allSettled', 'try', 'race')
    if (kind === 'try') return { kind, body: part(0), undo: part(1), rethrows: oneOf(true, false) }
    const parts = Array.from({ length: oneOf(2, 3) }, (_, n) => part(n))
    return kind === 'race' ? { kind, name, parts } : { kind, parts }
  }
  const kind = oneOf('pay', 'pay', 'pay', 'pay', 'send', 'refuse', 'sleep', 'until')
  const ms = oneOf(0, 20, 200, 900)
  if (kind !== 'pay') return { kind, name, ms }
  const leftOut = [oneOf(...ACCOUNTS), oneOf(...ACCOUNTS)]
  return {
    kind,
    name,
    ms,
    route: ACCOUNTS.filter((account) => !leftOut.includes(account)),
    failures: oneOf(0, 0, 1, 2),
    failsFirst: oneOf(true, false),
    hasKey: oneOf(true, false),
    hasLimit: oneOf(true, false),
  }
}

/** A step that throws after a call without a key gets no retry [throw-after-effect-is-final]. */
export const failsForGood = ({ failures, failsFirst, hasKey }: Payment): boolean =>
  failures > 0 && !failsFirst && !hasKey

export const isWithin = (name: string, parts: readonly string[]): boolean =>
  parts.some((part) => `${name}.`.startsWith(`${part}.`))

/** Adds the names that succeed to `done`, except in `losers`, which depend on timing. False if the program throws. */
export function model(program: Program, losers: readonly string[], done: string[]): boolean {
  switch (program.kind) {
    case 'sequence':
      return program.parts.every((part) => model(part, losers, done))
    case 'all':
    case 'allSettled':
      return (
        program.parts.map((part) => model(part, losers, done)).every(Boolean) || program.kind === 'allSettled'
      )
    case 'race':
      return program.parts.every(
        (part, n) => losers.includes(`${program.name}.${n}`) || model(part, losers, done),
      )
    case 'try':
      return model(program.body, losers, done) || (model(program.undo, losers, done) && !program.rethrows)
    case 'refuse':
      return false
    default:
      if (program.kind === 'pay' && failsForGood(program)) return false
      done.push(program.name)
      return true
  }
}
