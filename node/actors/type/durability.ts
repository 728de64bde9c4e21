// The option `durability`, of a class or of a call, has one value.

import { BadInputError } from '../../api/errors.ts'

/** Throws BAD_INPUT for any value but `'synced'`. `option` names it in the message. */
export function checkDurability(value: unknown, option: string): void {
  if (value === undefined || value === 'synced') return
  throw new BadInputError(
    `${option} is ${JSON.stringify(value)}, but the only durability is 'synced': on the disks of a majority. Write that, or leave it out. To answer before the disks have a change, give the class a relaxed policy, such as checkpoint: { everyMs: 100 }`,
  )
}
