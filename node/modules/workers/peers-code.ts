// Which code a peer gives to its workers [worker-runs-peers-code].

import { fileURLToPath } from 'node:url'
import type { ActorClass } from '../../api/actor.ts'
import { entryUrl } from '../../entries.ts'
import { UnfitState } from '../../kernel/execute/migration.ts'
import { textOf } from '../../kernel/messages/remote-error.ts'
import { moduleOf } from '../../kernel/type/class-origins.ts'
import type { Isolation } from '../../kernel/type/isolation.ts'
import type { TypeInfo } from '../../kernel/type/type-info.ts'
import {
  checkUnchanged,
  codeByUrl,
  codeOfClass,
  type KnownCode,
  newCode,
  noteContent,
} from '../../loader/known-code.ts'

const MAIN = fileURLToPath(entryUrl('worker'))
const ofThisPackage = newCode()

/** The path of a worker's main program. Throws UnfitState if an update of this package has replaced that program. */
export function workerProgram(): string {
  try {
    checkUnchanged(MAIN, ofThisPackage)
    return MAIN
  } catch (error) {
    throw new UnfitState(`its worker cannot start: ${textOf(error)}`)
  }
}

export const codeOf = (type: ActorClass, { module }: Isolation): KnownCode =>
  codeByUrl.get(moduleOf(type)) ?? codeByUrl.get(module) ?? codeOfClass(type)

/** Notes the content of the files that the workers of `types` will load, with a `pause` after each file, until `stopped` aborts. */
export async function noteWorkersCode(
  types: readonly TypeInfo[],
  pause: () => Promise<void>,
  stopped: AbortSignal,
): Promise<void> {
  for (const [module, ofModule] of Map.groupBy(types, ({ isolation }) => isolation?.module)) {
    if (!module?.startsWith('file:')) continue
    noteContent(MAIN, ofThisPackage)
    const { fingerprinting } = await import('../../loader/fingerprints.ts') // on demand: most peers have no workers
    const codes = new Set(ofModule.map(({ type, isolation }) => codeOf(type, isolation!)))
    for (const _ of fingerprinting(fileURLToPath(module), [...codes])) {
      await pause()
      if (stopped.aborted) return
    }
  }
}
