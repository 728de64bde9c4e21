// A list is the range of an index that the app chooses for a user. To the protocol it is an actor of the type `lists`,
// with the reads `page` and `count`. So it has the budget, the patches and the retries of any other read.
//
// - [app-chooses-range] A client gives only the arguments of `range`, and a position and a size within its result.

import type { StandardJSONSchemaV1, StandardSchemaV1 } from '@standard-schema/spec'
import { REFERENT } from '../../../checkpoint/records/reference.ts'
import type { ActorClass } from '../../api/actor.ts'
import { MeshError } from '../../api/errors.ts'
import type { IndexQuery, IndexRef } from '../../api/indexes.ts'
import type { MeshNode } from '../../api/node.ts'
import { checkNames } from '../../api/option-names.ts'
import type { Watch } from '../../api/watch.ts'
import { type InternalOptions, ON_COST } from '../../kernel/call/internal-options.ts'
import { describeType, type TypeInfo } from '../../kernel/type/type-info.ts'
import { MOST_ROWS } from '../../modules/queries/query-requests.ts'
import { checkRange, lastRowOf, RANGE_NAMES } from '../../modules/queries/reads/index-ref.ts'
import type { Paging } from './api.ts'
import { type ExposedList, type GatewayUser, isSchema, type ListRange } from './expose.ts'
import { forbidden } from './problems.ts'
import type { Versions } from './protocol.ts'

const DEFAULT_LIMIT = 100
/** A watch without a value ends after this, so that its client learns why. */
const FIRST_VALUE_MS = 5000
const PAGING: ReadonlySet<string> = new Set(['after', 'limit', 'allowPartial'])
const OPTIONS = { type: true, index: true, args: true, range: true, maxLimit: true }

export class ServedList {
  readonly methods: Readonly<Record<'page' | 'count', readonly StandardSchemaV1[]>>
  /** Those of the class whose index makes the rows. */
  readonly versions: Versions
  readonly #title: string
  readonly #range: ExposedList['range']
  readonly #index: IndexRef

  /** Throws BAD_INPUT. */
  constructor(node: MeshNode, name: string, exposed: ExposedList) {
    const title = `lists.${name}`
    if (typeof exposed?.type !== 'function' || typeof exposed.range !== 'function')
      throw new MeshError(
        'BAD_INPUT',
        `${title} must be exposeIndex(Ticket, 'mine', { range: (user) => ({ prefix: [user.id] }) })`,
      )
    checkNames(exposed, OPTIONS, title)
    const { type, index, range, args = [], maxLimit = DEFAULT_LIMIT } = exposed
    if (!Array.isArray(args) || !args.every(isSchema))
      throw new MeshError(
        'BAD_INPUT',
        `${title}.args needs a Standard Schema for each argument. Leave out USER: range gets the user first`,
      )
    if (!isLimit(maxLimit, MOST_ROWS))
      throw new MeshError(
        'BAD_INPUT',
        `${title}.maxLimit is ${maxLimit}: give a whole number from 1 to ${MOST_ROWS}`,
      )
    this.methods = { page: [pagingUpTo(maxLimit), ...args], count: args }
    this.#title = title
    this.#range = range
    this.#index = node.index(type, index)
    this.versions = describeExposed(node, type).versions
  }

  /** [app-chooses-range]. `args` have passed the method's schemas. The query for a count has no limit. */
  async queryFor(user: GatewayUser, method: string, args: readonly unknown[]): Promise<IndexQuery> {
    const [paging, ...own] = method === 'page' ? args : [undefined, ...args]
    const chosen = await this.#range(user as never, ...own)
    if (!chosen) throw forbidden()
    // A field that the user happens to lack must not open the whole index [undefined-opens-nothing].
    if (!Array.isArray(chosen.prefixes ?? chosen.prefix) || chosen.prefixes?.[0]?.length === 0)
      throw new MeshError(
        'BAD_INPUT',
        `the range of ${this.#title} has no prefix. Return { prefix: [user.id] }, { prefix: [] } for all rows, or false`,
      )
    checkRange(chosen, `${this.#title}.range()`)
    const range = copyOf(chosen)
    return paging === undefined ? range : { ...range, reverse: chosen.reverse, ...(paging as Paging) }
  }

  read(query: IndexQuery, onCost: (ms: number) => void): Promise<unknown> {
    const options: InternalOptions = { [ON_COST]: onCost }
    const index = this.#index.with(options)
    return query.limit === undefined ? index.count(query) : index.page(query)
  }

  watch(query: IndexQuery): Watch<unknown> {
    const index = this.#index.with({ timeoutMs: FIRST_VALUE_MS })
    return query.limit === undefined ? index.watchCount(query) : index.watch(query)
  }
}

/** Describes a class that a gateway exposes, under the name that `node` has for it. Only a reference knows that name. */
export const describeExposed = (node: MeshNode, type: ActorClass): TypeInfo =>
  describeType(type, Reflect.get(node.actor(type, 'any'), REFERENT).type)

/** A recheck compares ranges. The app may have changed its lists by then. */
function copyOf(range: ListRange): IndexQuery {
  const copy = <Parts>(parts: Parts): Parts => (Array.isArray(parts) ? (parts.map(copy) as Parts) : parts)
  const given = RANGE_NAMES.filter((name) => name in range) // A spread would lose an inherited bound.
  return Object.fromEntries(given.map((name) => [name, copy(Reflect.get(range, name))]))
}

const isLimit = (limit: number, most: number): boolean =>
  Number.isInteger(limit) && limit >= 1 && limit <= most

/** By hand, because the package depends on no library of schemas. */
function pagingUpTo(most: number): StandardSchemaV1<unknown, Paging> & StandardJSONSchemaV1 {
  const issue = (message: string, ...path: string[]) => ({ issues: [{ message, path }] })
  const validate = (given: unknown = {}): StandardSchemaV1.Result<Paging> => {
    const isObject = Object.prototype.toString.call(given) === '[object Object]'
    if (!isObject || Object.keys(given as object).some((key) => !PAGING.has(key)))
      return issue('Begin with { after, limit }, or with {}')
    const { after, limit = most, allowPartial = false } = given as Paging
    if (typeof allowPartial !== 'boolean') return issue('"allowPartial" is true or false', 'allowPartial')
    if (!isLimit(limit, most)) return issue(`The limit is a whole number from 1 to ${most}`, 'limit')
    if (after !== undefined && after !== null && lastRowOf(after) === undefined)
      return issue('"after" is the "next" of a page', 'after')
    return { value: { after, limit, ...(allowPartial && { allowPartial }) } }
  }
  const described = () => ({
    type: 'object',
    additionalProperties: false,
    properties: {
      after: { type: ['string', 'null'], description: 'The `next` of the page before.' },
      limit: { type: 'integer', minimum: 1, maximum: most, default: most },
      allowPartial: {
        type: 'boolean',
        default: false,
        description: 'Also take a page that is `incomplete`.',
      },
    },
  })
  return {
    '~standard': {
      version: 1,
      vendor: 'actor-mesh',
      validate,
      jsonSchema: { input: described, output: described },
    },
  }
}
