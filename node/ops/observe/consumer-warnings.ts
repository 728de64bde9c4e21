// Warns of the consumers at this peer that fail for longer than a restart of a database takes.

import type { ConsumerStanding } from '../../modules/consumers/declared-consumers.ts'
import { roughly, type Warning } from './lasting-warnings.ts'

const FAILING_MS = 60_000

export const consumerWarnings = (standings: ReadonlyMap<string, ConsumerStanding>): readonly Warning[] =>
  [...standings].flatMap(([name, { phase, lagMs, why }]) =>
    phase === 'failing' && lagMs !== null && lagMs >= FAILING_MS
      ? {
          key: `consumer ${name}`,
          code: 'CONSUMER_FAILS',
          text: `the consumer ${name} fails, and is ${roughly(lagMs)} behind its feed. It keeps trying, and "mesh consumers" shows why`,
          cause: why,
          over: `the consumer ${name} does not fail here any more`,
        }
      : [],
  )
