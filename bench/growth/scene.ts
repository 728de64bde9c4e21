// A scene sets up one feature at a size, and times its rows. Each row checks its result.

import { setTimeout as sleep } from 'node:timers/promises'
import type { ActorClasses, MeshNode, NodeOptions } from 'actor-mesh'
import type { Inputs } from './inputs.ts'

export interface Scene {
  readonly name: string
  /** The small size. The large one is {@link LARGER} times that. */
  readonly size: number
  readonly actors: ActorClasses
  options?(size: number): Partial<NodeOptions>
  play(stage: Stage): Promise<void>
}

export const LARGER = 10

export interface Stage {
  readonly size: number
  readonly inputs: Inputs
  /** Another one after {@link restart}. */
  readonly node: MeshNode
  /** For the files of the scene. */
  readonly directory: string
  /** Adds a row with the time of `work`, divided by `items`. */
  time(name: string, items: number, work: () => unknown, yardstick?: Yardstick): Promise<void>
  /** Adds a row with the time of one call, of `count` that run in turn. */
  repeat(name: string, count: number, call: (n: number) => unknown, yardstick?: Yardstick): Promise<void>
  /** `release` has classes that replace those of the scene. */
  restart(release?: ActorClasses): Promise<void>
}

/** What a row is held against. */
export interface Yardstick {
  /** How many times longer an item may take on the large input. 1 unless the job itself grows, as a sort does. */
  readonly growth?: number
  readonly floor?: Floor
}

/** The least that an item could cost. A stage measures each floor once, and knows it by its name. */
export interface Floor {
  readonly name: string
  readonly items: number
  work(node: MeshNode): unknown
}

/** The times of one item of a row, at one size. */
export interface Timing {
  readonly name: string
  /** In the peer's process and in those that it has started. */
  readonly cpuUs: number
  readonly elapsedUs: number
  readonly justifiedGrowth: number
  readonly floor: { readonly name: string; readonly cpuUs: number } | undefined
}

/** The calls in flight where a row makes many at once. */
export const MANY = 32
export const HOUR_MS = 3_600_000

const ignore = (): void => {}
/** Some scenes fail sends on purpose. A row that goes wrong fails its check. */
export const SILENT = { debug: ignore, info: ignore, warn: ignore, error: ignore, fatal: ignore }

export const range = (length: number): number[] => Array.from({ length }, (_, n) => n)

export async function until(holds: () => unknown): Promise<void> {
  while (!(await holds())) await sleep(5)
}
