// Checks what a test gives to its mesh, before anything starts or changes.

import { inspect } from 'node:util'
import { definitionOf } from '../../node/api/definition.ts'
import { type Duration, epochMillisecondsOf } from '../../node/api/durations.ts'
import { MeshError } from '../../node/api/errors.ts'
import {
  checkNames,
  checkOptions,
  FLAG,
  millisecondsOf,
  type OptionRule,
} from '../../node/api/option-names.ts'
import { checkNotInSeconds } from '../../node/api/times.ts'
import { ActorTypes } from '../../node/kernel/type/known-types.ts'
import { checkLabels, checkResources } from '../../node/kernel/type/placement.ts'
import { MEMORY_BYTES } from '../../node/limits/memory-budget.ts'
import { checkJobs } from '../../node/modules/jobs/index.ts'
import { declaredIndexes } from '../../node/modules/queries/index.ts'
import { msOf } from '../duration.ts'
import type { TestMeshOptions, TestMeshPeerOptions } from './api.ts'

/** As many as the tests with real processes have. */
const MOST_PEERS = 20
/** Longer than a request to a local service takes on a busy machine, and shorter than test runners wait for a test. */
const PATIENCE_MS = 2000
/** Much later, the clocks would round milliseconds. */
const LONGEST_MS = 36_600 * 86_400_000

/** The options with their defaults. */
export interface TestMeshSettings extends Required<Pick<TestMeshOptions, 'seed' | 'log'>> {
  readonly patienceMs: number
  readonly peers: readonly TestMeshPeerOptions[]
  /** Of the test's own node. */
  readonly own: TestMeshPeerOptions
  readonly now: number
}

const OPTIONS: Readonly<Record<keyof TestMeshOptions, true>> = {
  actors: true,
  gateway: true,
  services: true,
  jobs: true,
  memoryBytes: true,
  peers: true,
  now: true,
  patienceMs: true,
  seed: true,
  log: true,
}
const PEER_OPTIONS: Readonly<Record<keyof TestMeshPeerOptions, OptionRule | true>> = {
  actors: true,
  gateway: true,
  services: true,
  jobs: true,
  labels: true,
  resources: true,
  memoryBytes: MEMORY_BYTES,
  host: FLAG,
  keep: FLAG,
}

export const shown = (value: unknown): string => inspect(value, { depth: 1, breakLength: Infinity })

function check(isRight: boolean, what: string, value: unknown, wanted: string): void {
  if (!isRight) throw new MeshError('BAD_INPUT', `${what} is ${shown(value)}: give ${wanted}`)
}

const isObject = (value: unknown): boolean => typeof value === 'object' && value !== null

/** Throws BAD_INPUT. */
export function checkedOptions(options: TestMeshOptions): TestMeshSettings {
  check(
    isObject(options),
    'the argument of createTestMesh',
    options,
    'options, such as { actors: { Counter } }',
  )
  checkNames(options, OPTIONS, 'options')
  const { peers = 3, now = Date.now(), patienceMs: patience = PATIENCE_MS, seed = 1 } = options
  const patienceMs = millisecondsOf(patience, 'patienceMs')
  const { log = (line) => console.error(line) } = options
  const count = typeof peers === 'number' ? peers : peers?.length
  const isCount = Number.isInteger(count) && count >= 1 && count <= MOST_PEERS
  check(
    isCount && typeof peers !== 'string',
    'peers',
    peers,
    `a number from 1 to ${MOST_PEERS}, or a list of options`,
  )
  const at = epochMillisecondsOf(now) as number
  const isTime = typeof at === 'number' && at >= 0 && !Number.isNaN(new Date(at).getTime())
  check(isTime, 'now', now, 'a Date, an Instant, or milliseconds since 1970')
  checkNotInSeconds('now', at, Date.now())
  check(
    typeof patienceMs === 'number' && patienceMs >= 0,
    'patienceMs',
    patienceMs,
    'a number of milliseconds',
  )
  check(Number.isInteger(seed), 'seed', seed, 'a whole number')
  check(typeof log === 'function', 'log', log, 'a function that takes a line of text')
  const given = typeof peers === 'number' ? Array.from({ length: peers }, () => ({})) : peers
  const { actors = {}, jobs = {}, services, memoryBytes } = options
  const app = {
    actors,
    jobs,
    ...(memoryBytes !== undefined && { memoryBytes }),
    ...(services && { services }),
  }
  checkPeerOptions(app, 'options')
  const all = given.map((peer, index) => changedOptions(app, peer, `peers[${index}]`))
  return { peers: all, own: { ...app, host: false, keep: false }, now: at, patienceMs, seed, log }
}

/**
 * A definition is a whole release, so it has no jobs unless it names some. But its own services do not replace those of the
 * test, or a deployment would begin to send real mail. Throws BAD_INPUT.
 */
export function changedOptions(
  before: TestMeshPeerOptions,
  changes: TestMeshPeerOptions,
  where: string,
): TestMeshPeerOptions {
  check(isObject(changes), where, changes, 'the options of a peer, such as { actors: { Counter } }')
  const release = definitionOf(changes)
  const options = { ...before, ...(release && { jobs: {} }), ...changes }
  if (before.services !== undefined && options.services === release?.services)
    options.services = before.services
  checkPeerOptions(options, where)
  return options
}

function checkPeerOptions(options: TestMeshPeerOptions, where: string): void {
  checkOptions(options, PEER_OPTIONS, where)
  const { actors = {}, labels = {}, resources = {} } = options
  check(
    isObject(actors),
    `${where}.actors`,
    actors,
    'classes by the names of their types, such as { Counter }',
  )
  const known = new ActorTypes(actors, [declaredIndexes], [], { nameOf: () => undefined })
  checkJobs(options.jobs ?? {}, known)
  checkLabels(labels, `${where}.labels`)
  checkResources(resources, `${where}.resources`)
}

/** Milliseconds. Throws BAD_INPUT. */
export function durationOf(duration: Duration | string): number {
  const ms = typeof duration === 'string' ? msOf(duration) : millisecondsOf(duration, 'the duration')
  check(
    Number.isFinite(ms) && ms >= 0,
    'the duration',
    duration,
    "milliseconds, or a string with one of the units ms, s, m, h, d, weeks and years, such as '90s' or '30 days'",
  )
  check(ms <= LONGEST_MS, 'the duration', duration, 'at most 100 years')
  return ms
}
