// The parts of actor-mesh that the cells use: those of the present code, or those of the last release.

import { PoolWorker, pool } from '../../node/index.ts'
import * as ofPrograms from '../programs/library.ts'

export const PRESENT = { ...ofPrograms.PRESENT, PoolWorker, pool }

export type Library = typeof PRESENT

export const lastLibrary = ofPrograms.lastLibrary as () => Promise<Library>
