// For tests of commands: each one is followed by a check of the whole registry.

import { applyIssued } from '../registry/apply.ts'
import { validateRegistry } from '../registry/validate.ts'

export const applyValidated: typeof applyIssued = (table, issued) => {
  const result = applyIssued(table, issued)
  validateRegistry(table)
  return result
}
