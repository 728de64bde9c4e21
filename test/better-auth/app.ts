// An app with Better Auth, for the tests beside this file.

import { type BetterAuthOptions, betterAuth } from 'better-auth'
import { meshAdapter } from '../../node/adapters/better-auth/index.ts'
import type { MeshNode } from '../../node/index.ts'

export const password = 'correct horse'

export const optionsOn = (node: MeshNode) =>
  ({
    database: meshAdapter(node),
    baseURL: 'http://localhost:3000',
    secret: 'only for tests: 0123456789abcdefghijklmnopqrstuvwxyz',
    logger: { disabled: true },
    user: { deleteUser: { enabled: true } },
    emailAndPassword: {
      enabled: true,
      // Real hashes would take most of the time.
      password: { hash: async (text) => text, verify: async ({ hash, password }) => hash === password },
    },
  }) satisfies BetterAuthOptions

export const authOn = (node: MeshNode) => betterAuth(optionsOn(node))

export const person = (name: string) => ({ name, email: `${name}@example.com`, password })

export const times = <Result>(length: number, work: (n: number) => Promise<Result>): Promise<Result[]> =>
  Promise.all(Array.from({ length }, (_, n) => work(n)))
export const byId = (value: string) => [{ field: 'id', value }]
export const inDays = (days: number): Date => new Date(Date.now() + days * 24 * 3600_000)

/** What a browser sends after this response. */
export const cookiesOf = ({ headers }: Response): Headers =>
  new Headers({
    cookie: headers
      .getSetCookie()
      .map((cookie) => cookie.split(';')[0])
      .join('; '),
  })

interface SignsUp {
  readonly api: {
    signUpEmail(request: { body: ReturnType<typeof person>; asResponse: true }): Promise<Response>
  }
}

export async function signUp(
  { api }: SignsUp,
  name: string,
): Promise<{ id: string; token: string; headers: Headers }> {
  const response = await api.signUpEmail({ body: person(name), asResponse: true })
  if (!response.ok) throw new Error(await response.text())
  const { user, token } = (await response.json()) as { user: { id: string }; token: string }
  return { id: user.id, token, headers: cookiesOf(response) }
}

/** The number of records of each model, from the stored states and without the adapter. */
export async function census(node: MeshNode): Promise<Record<string, number>> {
  const models = new Map<string, string | undefined>()
  for (const type of ['AuthUser', 'AuthRecord'])
    for await (const { name, state } of node.changes(type, { follow: false }))
      models.set(name, (state as { model: string } | undefined)?.model)
  const counts: Record<string, number> = {}
  for (const model of models.values()) if (model !== undefined) counts[model] = (counts[model] ?? 0) + 1
  return counts
}
