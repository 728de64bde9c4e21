// Checks the options of createNode before anything is opened. Otherwise a mistyped name would have no effect, and a
// text instead of a number would fail much later, in the middle of the protocol.

import { resolve } from 'node:path'
import { inspect } from 'node:util'
import { defaultMeshSettings, type MeshSettings } from '../../mesh/settings.ts'
import { MeshError } from '../api/errors.ts'
import type { NodeOptions, NodeSettings } from '../api/node.ts'
import { checkDefined, checkNames, FLAG, millisecondsOf, type OptionRule, TEXT } from '../api/option-names.ts'
import { checkLabels, checkResources } from '../kernel/type/placement.ts'
import { checkLastingNames } from '../kernel/type/type-names.ts'
import { MEMORY_BYTES, memoryBudget } from '../limits/memory-budget.ts'
import { releaseOf } from '../ops/observe/releases.ts'
import { realMemoryLimits } from '../ports/real-world.ts'
import { archiveOf } from './archive-option.ts'
import { defaultLog } from './default-log.ts'

const isText = (value: unknown): boolean => typeof value === 'string'
const isNotNegative = (value: unknown): boolean => typeof value === 'number' && value >= 0
const isObject = (value: unknown): value is object =>
  typeof value === 'object' && value !== null && !(value instanceof Map)

const ADDRESSES: OptionRule = [
  (value) => Array.isArray(value) && value.every(isText),
  "a list of addresses, such as ['10.0.0.5:4001']",
]
const NETWORKS: OptionRule = [ADDRESSES[0], "a list of IP addresses or networks, such as ['10.0.0.0/8']"]
const OBJECT: OptionRule = [isObject, 'an object']

const LOG_LEVELS = ['debug', 'info', 'warn', 'error']

const RULES: Readonly<Record<keyof NodeOptions, OptionRule>> = {
  dataDir: TEXT,
  moved: FLAG,
  archive: [
    (value) => isText(value) || isObject(value),
    'a directory, s3://bucket/prefix, or an object with such a url',
  ],
  name: TEXT,
  release: TEXT,
  listen: ADDRESSES,
  announce: ADDRESSES,
  allow: NETWORKS,
  deny: NETWORKS,
  transports: [
    (value) => Array.isArray(value) && value.every((each) => typeof each === 'function'),
    'a list of libp2p transports, such as [webSockets()]',
  ],
  join: ADDRESSES,
  expect: [(value) => Number.isInteger(value) && (value as number) >= 1, 'a number of peers, such as 3'],
  joinTimeoutMs: [
    (value) => isNotNegative(millisecondsOf(value, 'joinTimeoutMs')),
    'a number of milliseconds',
  ],
  invite: [isText, 'a string; invite() of a node gives a promise, which has to be awaited'],
  secret: TEXT,
  actors: [isObject, 'classes by the names of their types, such as { Counter }'],
  gateway: OBJECT,
  services: [
    (value) => isObject(value) || typeof value === 'function',
    'an object, or a function that makes one',
  ],
  jobs: OBJECT,
  labels: OBJECT,
  resources: OBJECT,
  mdns: FLAG,
  host: FLAG,
  keep: FLAG,
  memoryBytes: MEMORY_BYTES,
  retainedBytes: [(value) => Number.isFinite(value) && (value as number) >= 0, 'a number of bytes'],
  diskReserveBytes: [(value) => Number.isFinite(value) && (value as number) >= 0, 'a number of bytes'],
  settings: OBJECT,
  logger: [
    (value) =>
      isObject(value) && LOG_LEVELS.every((level) => typeof Reflect.get(value, level) === 'function'),
    "a logger, such as pino({ level: 'warn' })",
  ],
  control: FLAG,
  dashboard: FLAG,
  metrics: [isText, "a string: an address such as '127.0.0.1:9464', or only a port"],
}

/** Options whose values no message may contain, because messages end up in logs. */
const SECRETS: ReadonlySet<string> = new Set(['invite', 'secret', 'services', 'archive'])

/** Throws BAD_INPUT. An undefined option counts as missing, unless it restricts access. */
export function checkNodeOptions(options: NodeOptions): void {
  if (!isObject(options))
    throw wrong(
      'the argument of createNode',
      `of type ${typeof options}`,
      'options, such as { dataDir, actors }',
    )
  checkNames(options, RULES, 'options')
  checkDefined(options, ['allow', 'deny'], 'options', 'to exclude no address by it')
  for (const [name, [isRight, wanted]] of Object.entries(RULES)) {
    const value = options[name as keyof NodeOptions]
    if (value === undefined || isRight(value)) continue
    const shown = SECRETS.has(name) ? `of type ${typeof value}` : shownValue(value)
    throw wrong(`${name} of createNode`, shown, wanted)
  }
  if (options.expect !== undefined && (!options.join?.length || options.invite !== undefined))
    throw new MeshError(
      'BAD_INPUT',
      'peers that form a cluster (expect) have to find each other. Give all of them the same secret and the same addresses to join, and no invite',
    )
  if (!options.dataDir)
    throw new MeshError(
      'BAD_INPUT',
      'createNode needs a dataDir, the directory for the identity and the logs of this peer',
    )
}

/** For some other settings, 0 turns something off. With these, it would leave a mesh that cannot work. */
const NEVER_ZERO = ['shards', 'maxCopies', 'commandsPerBlock', 'tickMs', 'diskTimeoutMs'] as const

/** The given settings, with defaults for missing ones. `expect` is the default of `maxCopies`. Throws BAD_INPUT. */
export function settingsOf(given: NodeSettings = {}, expect = defaultMeshSettings.maxCopies): MeshSettings {
  const settings = withDefaults(given, { ...defaultMeshSettings, maxCopies: expect }, 'settings')
  for (const name of NEVER_ZERO)
    if (!Number.isSafeInteger(settings[name]) || settings[name] < 1)
      throw wrong(`settings.${name}`, shownValue(settings[name]), 'a whole number of at least 1')
  return settings
}

function withDefaults<Values extends object>(given: object, defaults: Values, path: string): Values {
  checkNames(given, defaults, path)
  const values = Object.entries(defaults).map(([name, usual]) => {
    const where = `${path}.${name}`
    const setting: unknown = Reflect.get(given, name) ?? usual
    const value = name.endsWith('Ms') ? millisecondsOf(setting, where) : setting
    if (isObject(usual) && isObject(value)) return [name, withDefaults(value, usual, where)]
    if (typeof usual === 'number' && isNotNegative(value)) return [name, value]
    throw wrong(where, shownValue(value), isObject(usual) ? 'an object' : `a number; the default is ${usual}`)
  })
  return Object.fromEntries(values) as Values
}

const shownValue = (value: unknown): string => inspect(value, { depth: 1, breakLength: Infinity })

const wrong = (what: string, shown: string, wanted: string): MeshError<'BAD_INPUT'> =>
  new MeshError('BAD_INPUT', `${what} is ${shown}: give ${wanted}`)

export type CheckedOptions = ReturnType<typeof readOptions>

/** What follows from the options. Opens nothing. Throws BAD_INPUT. */
export function readOptions(options: NodeOptions) {
  checkNodeOptions(options)
  const settings = settingsOf(options.settings, options.expect)
  if (options.resources !== undefined) checkResources(options.resources, 'resources of createNode')
  if (options.labels !== undefined) checkLabels(options.labels, 'labels of createNode')
  const memory = memoryBudget(options.memoryBytes, realMemoryLimits())
  const archive = archiveOf(options)
  checkLastingNames(options.actors ?? {})
  const release = releaseOf(options.release ?? process.env['MESH_RELEASE'])
  const logger = options.logger ?? defaultLog
  const joinTimeoutMs = millisecondsOf(options.joinTimeoutMs, 'joinTimeoutMs')
  return { settings, joinTimeoutMs, memory, archive, release, logger, dataDir: resolve(options.dataDir) }
}
