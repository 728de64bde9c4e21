// The upgrade of weights-v1.ts, which trains at another rate.

import { Model as FirstModel, type Weights } from './weights-v1.ts'

export const SECOND_RATE = 0.003

export class Model extends FirstModel {
  static readonly version = 1
  static readonly migrateWork = { 0: 'unchanged' } as const
  static migrate(state: Weights): Weights {
    return { ...state, rate: SECOND_RATE, upgradedAt: state.step }
  }
}
