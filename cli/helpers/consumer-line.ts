// A consumer of the change feed in one line.

import type { ConsumerStatus } from '../../node/api/consumers.ts'
import { duration } from './output.ts'

export function consumerLine({ name, type, peer, phase, progress, lagMs }: ConsumerStatus): string {
  const doing = phase === 'copying' ? `copying (${Math.floor(100 * progress)}%)` : phase
  const lag = lagMs === null ? '' : lagMs === 0 ? ', no lag' : `, ${duration(lagMs)} behind`
  return `${name} of ${type}: ${doing}${peer ? ` at ${peer.name}` : ''}${lag}`
}
