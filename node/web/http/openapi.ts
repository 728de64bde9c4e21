// The gateway's calls and watches over HTTP, as an OpenAPI 3.1 document. Arguments have schemas; results of methods have none.

import { hash } from 'node:crypto'
import { unescape as unescaped } from 'node:querystring'
import type { StandardJSONSchemaV1, StandardSchemaV1 } from '@standard-schema/spec'
import { MAX_NAME } from '../../api/unfit-values.ts'
import type { TypeInfo } from '../../kernel/type/type-info.ts'
import { type Exposed, USER } from './expose.ts'
import type { ServedList } from './lists.ts'
import { CODES, isPassing } from './problems.ts'
import { LISTS, MAX_KEY } from './protocol.ts'

type JsonObject = Record<string, unknown>

const ref = (kind: string, name: string) => ({ $ref: `#/components/${kind}/${name}` })
const asJson = (schema: JsonObject): JsonObject => ({ 'application/json': { schema } })

/** The name of a component has few kinds of characters. */
const idOf = (name: string): string => name.replace(/\W/gu, (other) => `-${other.codePointAt(0)}-`)

/** `types`: by their names in URLs. */
export async function describeGateway(
  path: string,
  types: ReadonlyMap<string, { readonly exposed: Exposed; readonly info: TypeInfo }>,
  lists: ReadonlyMap<string, ServedList>,
): Promise<string> {
  const paths: JsonObject = {}
  const schemas: JsonObject = { Problem: PROBLEM }
  const argumentsOf = async (id: string, listed: Exposed['methods'][string]) => {
    const given = listed.filter((schema) => schema !== USER)
    for (const [at, schema] of given.entries()) Object.assign(schemas, componentsOf(schema, `${id}.${at}`))
    const minItems = (await Promise.all(given.map(isRequired))).lastIndexOf(true) + 1
    const prefixItems = given.map((_, at) => ref('schemas', `${id}.${at}`))
    return {
      description: 'The arguments, as a list.',
      required: minItems > 0,
      content: asJson({
        type: 'array',
        ...(given.length > 0 && { prefixItems }),
        minItems,
        maxItems: given.length,
      }),
    }
  }
  for (const [type, { exposed, info }] of types)
    for (const [method, listed] of Object.entries(exposed.methods)) {
      const id = `${idOf(type)}.${idOf(method)}`
      const args = await argumentsOf(id, listed)
      const post = {
        operationId: id,
        tags: [type],
        parameters: [ref('parameters', 'key')],
        requestBody: args,
        responses: { 200: ref('responses', 'Result'), ...FAILURES },
      }
      const get = {
        operationId: `${id}.read`,
        tags: [type],
        parameters: [{ name: 'args', in: 'query', ...args }],
        responses: {
          200: ref('responses', 'ResultOrWatch'),
          ...FAILURES,
        },
      }
      paths[`/${encodeURIComponent(type)}/{name}/${encodeURIComponent(method)}`] = {
        parameters: [ref('parameters', 'name')],
        post,
        ...(info.readOnly.has(method) && { get }),
      }
    }
  for (const [name, { methods }] of lists)
    for (const [method, listed] of Object.entries(methods)) {
      const id = `${LISTS}.${idOf(name)}.${method}`
      const args = await argumentsOf(id, listed)
      const responses = { 200: ref('responses', method === 'page' ? 'Page' : 'Count'), ...FAILURES }
      const parameters = [{ name: 'args', in: 'query', ...args }]
      paths[`/${LISTS}/${encodeURIComponent(name)}/${method}`] = {
        post: { operationId: id, tags: [LISTS], requestBody: args, responses },
        get: { operationId: `${id}.read`, tags: [LISTS], parameters, responses },
      }
    }
  const components = {
    schemas,
    parameters: PARAMETERS,
    responses: RESPONSES,
    securitySchemes: { token: TOKEN },
  }
  const version = hash('sha256', JSON.stringify([paths, components])).slice(0, 12)
  return JSON.stringify({
    openapi: '3.1.0',
    info: { title: 'actor-mesh gateway', version },
    servers: [{ url: path || '/' }],
    security: [{ token: [] }],
    paths,
    components,
  })
}

async function isRequired(schema: StandardSchemaV1): Promise<boolean> {
  try {
    return (await schema['~standard'].validate(undefined)).issues !== undefined
  } catch {
    return true
  }
}

/** The schema and its definitions. Their references start at the schema, but must start at the document. */
function componentsOf(schema: StandardSchemaV1, id: string): JsonObject {
  const nameOf = (definition?: string): string =>
    definition === undefined ? id : `${id}.${idOf(definition)}`
  const moved = (key: string, value: unknown): unknown =>
    key === '$ref' && typeof value === 'string'
      ? value.replace(
          /^#(?:\/\$defs\/([^/]+))?(?=\/|$)/,
          (_, name?: string) =>
            ref('schemas', nameOf(name && unescaped(name).replaceAll('~1', '/').replaceAll('~0', '~'))).$ref,
        )
      : value
  const { $schema: _dialect, $id: _base, $defs = {}, ...own } = JSON.parse(jsonSchemaOf(schema), moved)
  return Object.fromEntries([[id, own], ...Object.entries($defs).map(([name, each]) => [nameOf(name), each])])
}

/** A library may have no Standard JSON Schema, or none for this type. The other arguments are still worth describing. */
function jsonSchemaOf(schema: StandardSchemaV1): string {
  const { jsonSchema } = schema['~standard'] as Partial<StandardJSONSchemaV1.Props>
  try {
    return JSON.stringify(jsonSchema?.input({ target: 'draft-2020-12' }) ?? UNDESCRIBED)
  } catch {
    return JSON.stringify(UNDESCRIBED)
  }
}

const UNDESCRIBED = { description: 'This argument is checked, but its schema has no form in JSON Schema.' }

const TOKEN = {
  type: 'http',
  scheme: 'bearer',
  description: 'The app may also accept a cookie, or another header.',
}

const PARAMETERS = {
  name: {
    name: 'name',
    in: 'path',
    required: true,
    description: 'The name of the actor. Its length counts in UTF-16.',
    schema: { type: 'string', minLength: 1, maxLength: MAX_NAME },
  },
  key: {
    name: 'Idempotency-Key',
    in: 'header',
    description: "A user's calls to an actor with the same key take effect once.",
    schema: { type: 'string', minLength: 1, maxLength: MAX_KEY },
  },
}

const SECONDS = { type: 'integer', minimum: 1, description: 'The seconds to wait before the next attempt.' }

const PROBLEM = {
  type: 'object',
  required: ['title', 'status', 'code', 'detail', 'executed'],
  properties: {
    title: { type: 'string' },
    status: { type: 'integer', minimum: 400, maximum: 599 },
    code: { type: 'string', description: "One of the gateway's, or of the app." },
    detail: { type: 'string' },
    executed: {
      type: 'string',
      enum: ['no', 'unknown'],
      description: '`no`: this attempt has changed nothing.',
    },
    retryAfter: SECONDS,
    data: { description: "The app's data. For INVALID_ARGUMENTS, a list of `{ path, message }`." },
  },
}

const failure = (description: string, status?: number): JsonObject => ({
  description,
  ...(status !== undefined &&
    isPassing(status) && { headers: { 'Retry-After': { required: true, schema: SECONDS } } }),
  content: { 'application/problem+json': { schema: ref('schemas', 'Problem') } },
})

const watchable = (what: string, schema: JsonObject): JsonObject => ({
  description: `${what} For a GET with \`Accept: text/event-stream\`, an event for each new result. The event \`status\` has \`{ live, restarts }\`, and \`problem\` is the last one.`,
  content: { ...asJson(schema), 'text/event-stream': {} },
})

const ROW = {
  type: 'object',
  required: ['name', 'key'],
  properties: { name: { type: 'string' }, key: {}, value: {} },
}

const PAGE = {
  type: 'object',
  required: ['rows'],
  properties: {
    rows: { type: 'array', items: ROW },
    next: { type: 'string', description: 'The last page has none.' },
    incomplete: {
      const: true,
      description:
        'Only with `allowPartial`, or in a watch: the rows of some actor may be missing or old, or share a unique value.',
    },
  },
}

const RESPONSES = {
  Result: { description: 'What the method has returned, or null.', content: asJson({}) },
  ResultOrWatch: watchable('What the method has returned.', {}),
  Page: watchable('Some rows of the list.', PAGE),
  Count: watchable('The number of rows in the list.', { type: 'integer', minimum: 0 }),
  ...Object.fromEntries(
    [...Map.groupBy(CODES.keys(), (code) => CODES.get(code))].map(([status, codes]) => [
      `Problem${status}`,
      failure(`${codes.join(', ')}, or a code of the app.`, status),
    ]),
  ),
  OtherProblem: failure('An error of the app, which chooses its status and code.'),
}

const FAILURES = {
  ...Object.fromEntries([...CODES.values()].map((status) => [status, ref('responses', `Problem${status}`)])),
  default: ref('responses', 'OtherProblem'),
}
