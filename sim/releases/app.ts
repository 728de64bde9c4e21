// The code of a generated release: its accounts and its tills.

import { Actor } from '../../node/api/actor.ts'
import { index, unique } from '../../node/api/indexes.ts'
import type { App } from '../app-run.ts'
import type { Model } from './model.ts'
import { tillOf } from './payments.ts'
import {
  argumentAfter,
  canMigrate,
  emailKey,
  type Facts,
  indexesOf,
  labelField,
  type Release,
  type State,
  type Step,
  stateAfter,
} from './release.ts'

export interface Answer {
  readonly state: State
  readonly version: number
  /** If the call has given the actor a key that it did not have: the version of the index that has judged it. */
  readonly claimedUnder?: number | undefined
}

const NOBODY: Facts = { stamp: 0, life: 0, euros: 0, email: '', label: '', isOdd: false }

/** Converts the state and the arguments by the last of `steps`, forwards or back. */
function convert(steps: readonly Step[], isForward: boolean, state: State, args: string[]): void {
  const step = steps.at(-1)!
  const labels = [labelField(steps.slice(0, -1)), labelField(steps)]
  const [from, to] = (isForward ? labels : labels.reverse()) as [string, string]
  if (step === 'scale') state.amount = isForward ? state.amount * 100 : state.amount / 100
  if (step === 'argument' && args[0]) args[0] = isForward ? `${args[0]}+` : args[0].slice(0, -1)
  if (typeof step === 'object' && isForward) delete state[step.drops]
  if (step !== 'rename') return
  state[to] = state[from]
  delete state[from]
}

/** `converts` is called whenever a state may be about to be converted. */
export function appOf(release: Release, model: Model, now: () => number, converts: () => void): App {
  const { steps, tokens, oldest, emailVersion } = release
  const version = steps.length
  const newToken = (): number => {
    converts()
    return model.nextNumber()
  }
  const migrate = (state: State, from: number, args: string[]): State => {
    converts()
    if (!canMigrate(release, from, state)) throw new Error('this state is odd, or too old')
    for (let to = from + 1; to <= version; to++) convert(steps.slice(0, to), true, state, args)
    return state
  }
  const downgrade = (state: State, to: number, args: string[]): State => {
    converts()
    for (let from = version; from > to; from--) convert(steps.slice(0, from), false, state, args)
    return state
  }

  class Account extends Actor<State> {
    static readonly version = version
    static readonly options = { methods: { read: { read: true } } }
    static readonly indexes = Object.fromEntries(
      Object.entries(indexesOf(release)).map(([name, of]) => [
        name,
        name === 'email' ? unique(of, { version: emailVersion }) : index(of),
      ]),
    )

    override state: State = {
      ...stateAfter(steps, NOBODY),
      ...Object.fromEntries(tokens.map((field) => [field, newToken()])),
    }

    constructor(argument = argumentAfter(steps)) {
      super()
      if (argument !== argumentAfter(steps))
        model.wrong.push(`the constructor of version ${version} has got ${argument}`)
    }

    read(): Answer {
      return { state: this.state, version }
    }

    /** `replaces`: writes a new object with only the fields that this release knows. */
    change(changes: Partial<Facts>, replaces: boolean): Answer {
      const { state } = this
      const before = state.stamp === 0 ? NOBODY : model.check('a method', { ...state }, version, release)
      const next = stateAfter(steps, model.write({ ...before, ...changes }))
      const [had, has] = [state, next].map(({ email }) => emailKey(emailVersion, email))
      if (replaces)
        this.state = { ...next, ...Object.fromEntries(tokens.map((field) => [field, state[field]])) }
      else Object.assign(state, next)
      return { ...this.read(), claimedUnder: has && has !== had ? emailVersion : undefined }
    }
  }
  Object.assign(Account, oldest < version && { migrate }, version > 0 && { downgrade })

  return { types: { Account, Till: tillOf(release, model, now) } }
}
