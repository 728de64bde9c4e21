// Generates the releases of an app with one class, and says how an account looks in each. app.ts has their code.

import type { IndexKey } from '../../node/api/indexes.ts'
import { pick } from '../app-run.ts'

/** What a version does to the one before: it multiplies the amount, renames the label, changes the argument, or drops a token. */
export type Step = 'scale' | 'rename' | 'argument' | { readonly drops: string }

export interface Release {
  /** Their number is the version of its class. Each release begins with those of the one before. */
  readonly steps: readonly Step[]
  /** The lowest version that it can still migrate. */
  readonly oldest: number
  /** Its `migrate` throws for an odd state below this version. */
  readonly oddBelow: number
  /** The fields whose initial value is another one each time. */
  readonly tokens: readonly string[]
  /** A helper multiplies the keys of `amounts` by this. Nothing declares that. */
  readonly factor: number
  /** The version of the unique index. Every second one ignores case. */
  readonly emailVersion: number
  readonly hasLabels: boolean
  /** It lacks `migrateWork`, so the payments of other versions wait. */
  readonly forgetsWork: boolean
  /** Those of the releases that were rolled back, if it declares their work, too. */
  readonly laterSteps?: readonly Step[]
}

export const FIRST: Release = {
  steps: [],
  oldest: 0,
  oddBelow: 0,
  tokens: [],
  factor: 1,
  emailVersion: 0,
  hasLabels: false,
  forgetsWork: false,
}

/** What no release changes about an account. */
export interface Facts {
  /** Another one after each change, over all actors. */
  readonly stamp: number
  /** The stamp of its first change. */
  readonly life: number
  readonly euros: number
  readonly email: string
  readonly label: string
  readonly isOdd: boolean
}

export type State = Pick<Facts, 'stamp' | 'life' | 'email' | 'isOdd'> & {
  amount: number
  [labelOrToken: string]: unknown
}

export const isToken = (field: string): boolean => field.startsWith('token')

const countOf = (steps: readonly Step[], kind: Step): number => steps.filter((step) => step === kind).length

export const labelField = (steps: readonly Step[]): string => `label${countOf(steps, 'rename')}`

export const argumentAfter = (steps: readonly Step[]): string => `v${'+'.repeat(countOf(steps, 'argument'))}`

export const droppedBy = (steps: readonly Step[]): readonly string[] =>
  steps.flatMap((step) => (typeof step === 'object' ? step.drops : []))

/** The amount for one euro. */
export const unitAfter = (steps: readonly Step[]): number => 100 ** countOf(steps, 'scale')

/** Without its tokens. It is computed from the facts, not step by step as a migration does it. */
export const stateAfter = (steps: readonly Step[], { euros, label, ...rest }: Facts): State => ({
  ...rest,
  amount: euros * unitAfter(steps),
  [labelField(steps)]: label,
})

export const emailKey = (version: number, email: string): string =>
  version % 2 === 1 ? email.toLowerCase() : email

export interface Entry {
  readonly key: IndexKey
  readonly value?: unknown
}

/** The functions of its indexes. */
export function indexesOf(release: Release): Readonly<Record<string, (state: State) => readonly Entry[]>> {
  const { steps, tokens, factor, emailVersion, hasLabels } = release
  return {
    email: ({ email }) => (email ? [{ key: emailKey(emailVersion, email) }] : []),
    amounts: (state) => [
      {
        key: factor * state.amount,
        value: Object.fromEntries(['life', ...tokens].map((field) => [field, state[field]])),
      },
    ],
    ...(hasLabels && { labels: (state) => [{ key: String(state[labelField(steps)]) }] }),
  }
}

export const canMigrate = ({ oldest, oddBelow }: Release, version: number, { isOdd }: State): boolean =>
  version >= oldest && !(isOdd && version < oddBelow)

/** One to three changes. `number` is that of the new release. `mayForget`: no sound state is older than `last`. */
export function following(random: () => number, last: Release, number: number, mayForget: boolean): Release {
  const raised = (release: Release, step: Step): Release => {
    const steps = [...release.steps, step]
    return { ...release, steps, oddBelow: release.oddBelow || (random() < 0.35 ? steps.length : 0) }
  }
  const withToken = (release: Release): Release => ({
    ...release,
    tokens: [...new Set([...release.tokens, `token${number}`])],
  })
  const withoutToken = (release: Release): Release => {
    const [drops, ...tokens] = release.tokens
    return drops && last.tokens.includes(drops)
      ? raised({ ...release, tokens }, { drops })
      : withToken(release)
  }
  const changes: readonly ((release: Release) => Release)[] = [
    withToken,
    withToken,
    withoutToken,
    (release) => raised(release, 'scale'),
    (release) => raised(release, pick(random, ['scale', 'rename', 'argument'] as const)),
    (release) => raised(release, pick(random, ['rename', 'argument'] as const)),
    (release) => ({ ...release, factor: -2 * release.factor }),
    (release) => ({ ...release, emailVersion: last.emailVersion + 1 }),
    (release) => ({ ...release, hasLabels: !last.hasLabels }),
  ]
  let next = { ...last, forgetsWork: random() < 0.3 }
  if (random() < 0.4) next = { ...next, oddBelow: 0 }
  if (mayForget && random() < 0.4) next = { ...next, oldest: last.steps.length }
  for (let left = pick(random, [1, 2, 2, 3]); left > 0; left--) next = pick(random, changes)(next)
  return next
}
