// What a release says about a consumer, and which host runs it. Every peer derives that host from the registry.

import type { Capabilities } from '../../../mesh/capabilities.ts'
import { hash53 } from '../../../mesh/placement/hash.ts'
import { downgradeTarget } from '../../../mesh/registry/migrations.ts'
import type { PeerEntry, RegistryState } from '../../../mesh/registry/types.ts'
import type { Consumer } from '../../api/consumers.ts'
import { MeshError } from '../../api/errors.ts'
import { checkNames } from '../../api/option-names.ts'
import type { ActorTypes } from '../../kernel/type/known-types.ts'
import { isReserved } from '../../kernel/type/reserved.ts'
import { DEFAULT_RETRY, type RetryPolicy, retryPolicyOf } from '../../kernel/type/retry-policy.ts'
import type { TypeInfo } from '../../kernel/type/type-info.ts'
import { MAX_TIMEOUT_MS } from '../../ports/timing.ts'
import { isLive } from '../queries/rows/index-hosts.ts'

/** A consumer with its defaults. */
export interface DeclaredConsumer extends Required<Pick<Consumer, 'version' | 'batchSize' | 'timeoutMs'>> {
  readonly name: string
  readonly info: TypeInfo
  readonly retry: RetryPolicy
  readonly code: Pick<Consumer, 'handle' | 'reset'>
}

const MEMBERS: Readonly<Record<keyof Consumer, true>> = {
  actor: true,
  handle: true,
  reset: true,
  version: true,
  batchSize: true,
  timeoutMs: true,
  retry: true,
}
/** Attempts go on for as long as an outage lasts, so the pauses stay short. */
const RETRY: RetryPolicy = { ...DEFAULT_RETRY, maxDelayMs: 64_000 }

/** Throws BAD_INPUT. */
export function checkConsumers(
  consumers: Readonly<Record<string, Consumer>>,
  types: ActorTypes,
): readonly DeclaredConsumer[] {
  return Object.entries(consumers).map(([name, code]) => {
    const where = `consumers.${name}`
    if (!/^[a-z][\w-]{0,63}$/i.test(name))
      throw new MeshError(
        'BAD_INPUT',
        `${JSON.stringify(name)} can't be the name of a consumer: begin with a letter, and use up to 64 letters, digits, - and _`,
      )
    if (typeof code?.handle !== 'function' || typeof code.reset !== 'function')
      throw new MeshError(
        'BAD_INPUT',
        `${where} is incomplete: write { actor: 'Ticket', handle(changes) { … }, reset() { … } }. If it keeps no copy, reset may be empty`,
      )
    checkNames(code, MEMBERS, where)
    const info = typeof code.actor === 'string' && !isReserved(code.actor) && types.find(code.actor)
    if (!info)
      throw new MeshError('BAD_INPUT', `${where}.actor must be the name of a class in "actors", as a text`)
    const whole = (
      key: 'version' | 'batchSize' | 'timeoutMs',
      usual: number,
      least: number,
      most: number,
    ) => {
      const value = code[key] ?? usual
      if (Number.isInteger(value) && value >= least && value <= most) return value
      throw new MeshError(
        'BAD_INPUT',
        `${where}.${key} is ${value}, but must be a whole number from ${least} to ${most}`,
      )
    }
    return {
      name,
      info,
      code,
      version: whole('version', 0, 0, Number.MAX_SAFE_INTEGER),
      batchSize: whole('batchSize', 500, 1, 10_000),
      timeoutMs: whole('timeoutMs', 30_000, 1, MAX_TIMEOUT_MS),
      retry: retryPolicyOf(`${where}.retry`, code.retry, RETRY),
    }
  })
}

export function withConsumers(capabilities: Capabilities, all: readonly DeclaredConsumer[]): Capabilities {
  const followed = Array.from(
    Map.groupBy(all, ({ info }) => info.name),
    ([type, its]) => [
      type,
      {
        ...capabilities[type]!,
        consumers: Object.fromEntries(its.map(({ name, version }) => [name, version])),
      },
    ],
  )
  return { ...capabilities, ...Object.fromEntries(followed) }
}

export interface ConsumerOffer {
  readonly name: string
  readonly type: string
  readonly peer: PeerEntry
  readonly classVersion: number
  readonly version: number
}

/** The consumers that each host declares, also if it is away. A peer that only calls may have any release, so it offers none. */
export const offersIn = ({ peers }: RegistryState): readonly ConsumerOffer[] =>
  [...peers.values()]
    .filter(({ canHost }) => canHost)
    .flatMap((peer) =>
      Object.entries(peer.capabilities ?? {}).flatMap(([type, { version: classVersion, consumers = {} }]) =>
        Object.entries(consumers).map(([name, version]) => ({ name, type, peer, classVersion, version })),
      ),
    )

/**
 * The host that should run the consumer: that with the newest class, because only it can read all states. In a downgrade, hosts
 * with the older class come first. Among equal hosts, a hash of the name spreads the consumers.
 */
export function chosenOffer(registry: RegistryState, name: string): ConsumerOffer | undefined {
  const rankOf = ({ peer }: ConsumerOffer): number => hash53(`${name} ${peer.peer}`)
  const classOf = ({ type, classVersion }: ConsumerOffer): number =>
    downgradeTarget(registry, type, classVersion) === undefined ? classVersion : -1
  return offersIn(registry)
    .filter((offer) => offer.name === name)
    .filter(({ peer }) => isLive(registry, peer) && !peer.leaving)
    .sort((a, b) => classOf(b) - classOf(a) || b.version - a.version || rankOf(a) - rankOf(b))[0]
}
