// Puts the check of a release together, as runtime.ts does for a peer. Only the thread of `mesh check` loads this.

import type { App } from './kernel/type/actors-module.ts'
import { Release } from './modules/release-check/release.ts'
import { STORED_KINDS } from './stored-kinds.ts'

export const releaseOf = (app: App, only: readonly string[]): Release => new Release(app, only, STORED_KINDS)
