// A migration in words, for `mesh actors migrate`, `mesh status` and `mesh wait`.

import type { MigrationStatus } from '../../mesh/registry/migrations.ts'
import { count } from './output.ts'

export const percent = (share: number): string => `${Math.floor(100 * share)} %`

/** `Account to version 2: 40 %, 1200 states converted, 1 failed`. */
export function migrationText(status: MigrationStatus): string {
  const { type, version, isDowngrade, phase, progress, converted, failed } = status
  const counts = `${count(converted, 'state')} converted${failed > 0 ? `, ${failed} failed` : ''}`
  const standing = {
    waiting: `waits until no host with an older class has actors of it${failed > 0 ? `, ${failed} failed` : ''}`,
    running: `${percent(progress)}, ${counts}`,
    done: `done, ${counts}`,
    // The count is that of the last pass, which finds most states converted if it is a second one.
    failed: `ended, all converted but ${count(failed, 'state')} that failed`,
  }
  return `${type} ${isDowngrade ? 'back to' : 'to'} version ${version}: ${standing[phase]}`
}
