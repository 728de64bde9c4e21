// What Better Auth's schema says about each model, in the form that the adapter needs. A model is what SQL calls a table.

import type { BetterAuthOptions } from '@better-auth/core'
import type { BetterAuthDBSchema } from '@better-auth/core/db'
import { AuthRecord, AuthUser, digest } from './actors.ts'
import type { Fields } from './conditions.ts'

export interface Model {
  readonly name: string
  readonly type: typeof AuthRecord<Fields>
  readonly unique: readonly (readonly string[])[]
  /** The fields in which few records have the same value, as far as the schema tells. */
  readonly selective: readonly string[]
  /** The fields whose rows in the index are sorted by their values. */
  readonly sorted: readonly string[]
  /** For records that are older than a field. */
  readonly defaults: Fields
  readonly expires: boolean
  /** Whether a child may name a record that is gone, as a lasting token names the session in which it was issued. */
  readonly mayBeOutlived: boolean
  readonly parents: ForeignKey[]
  readonly children: ForeignKey[]
  /** The names of all models that this process knows. */
  readonly known: readonly string[]
}

/** A foreign key: `field` of the child has the value that `target` has in its parent. */
export interface ForeignKey {
  readonly child: Model
  readonly field: string
  readonly parent: Model
  readonly target: string
  readonly onDelete: string
}

/**
 * The name of a record's actor. Names appear in logs, and some IDs are secrets, such as that of an invitation. So only a user's
 * ID is used as it is. A request can ask for any text as that, also one that no actor could be named.
 */
export function actorName(model: Model, id: unknown): string {
  const text = String(id)
  return model.name === 'user' && /^[!-~]{1,128}$/.test(text) ? text : `${model.name}:${digest(text)}`
}

/**
 * The models of Better Auth's own plugins whose records are of no use after their `expiresAt`. That field alone does not say so:
 * an expired signing key still verifies tokens, and an expired invitation is still listed.
 */
const EXPIRING = ['deviceCode', 'oauthAccessToken', 'oauthRefreshToken', 'oauthClientAssertion']

export function modelsOf(schema: BetterAuthDBSchema, options: BetterAuthOptions): ReadonlyMap<string, Model> {
  const tables = Object.entries(schema).map(([name, table]) => ({
    table,
    model: modelOf(name, table, options, Object.keys(schema)),
  }))
  const models = new Map(tables.map(({ model }) => [model.name, model]))
  for (const { table, model: child } of tables) {
    for (const [field, { references, type }] of Object.entries(table.fields)) {
      if (references === undefined || type === 'string[]' || type === 'number[]') continue
      const parent =
        models.get(references.model) ??
        tables.find(({ table }) => table.modelName === references.model)?.model
      if (parent === undefined) continue
      const reference = {
        child,
        field,
        parent,
        target: references.field,
        onDelete: references.onDelete ?? 'cascade',
      }
      parent.children.push(reference)
      if (!parent.mayBeOutlived) child.parents.push(reference)
    }
  }
  return models
}

/** Stands for the model of a plugin that this process lacks. */
export const unknownModel = (name: string, known: readonly string[]): Model =>
  modelOf(name, { modelName: name, fields: {} }, {}, known)

function modelOf(
  name: string,
  table: BetterAuthDBSchema[string],
  options: BetterAuthOptions,
  known: readonly string[],
): Model {
  const fields = Object.entries(table.fields).filter(([field]) => field !== 'id')
  const indexes = table.indexes ?? []
  const isAccount = name === 'account'
  const mayBeOutlived =
    (name === 'session' && !options.session?.preserveSessionInDatabase) ||
    (name === 'verification' && !options.verification?.disableCleanup)
  return {
    name,
    type: name === 'user' ? AuthUser : AuthRecord,
    unique: [
      ...fields.filter(([, { unique }]) => unique).map(([field]) => [field]),
      ...indexes.filter(({ unique }) => unique).map(({ fields }) => fields.toSorted()),
      // The schema does not say so, but Better Auth lets nobody sign in with an account that is there twice.
      ...(isAccount ? [['accountId', 'providerId']] : []),
    ],
    selective: [
      ...fields.filter(([, each]) => each.unique || each.index || each.references).map(([field]) => field),
      ...indexes.flatMap(({ fields }) => fields),
      ...(isAccount ? ['accountId'] : []),
    ],
    sorted: fields
      .filter(([, { type }]) => type === 'date' || type === 'number' || type === 'boolean')
      .map(([field]) => field),
    defaults: Object.fromEntries(
      fields
        .filter(([, { defaultValue }]) => defaultValue !== undefined && typeof defaultValue !== 'function')
        .map(([field, { defaultValue }]) => [field, defaultValue]),
    ),
    expires: mayBeOutlived || EXPIRING.includes(name),
    mayBeOutlived,
    parents: [],
    children: [],
    known,
  }
}
