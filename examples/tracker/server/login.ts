// Passwords and session tokens stay in this file. Actors get only their hashes, so no log or dead letter can have them.

import { hash, randomBytes, randomUUID, scrypt, timingSafeEqual } from 'node:crypto'
import { promisify } from 'node:util'
import { type MeshNode, PublicError, TakenError } from 'actor-mesh'
import { ifMissing, User } from './actors'

export const COOKIE = 'session'
const SESSION = new RegExp(`(?:^|; *)${COOKIE}=([0-9a-f-]{36})\\.([\\w-]{43})(?:;|$)`)

/** One of OWASP's settings. It takes 32 MiB, in a thread of Node's pool. */
const COST = { N: 2 ** 15, r: 8, p: 3, maxmem: 2 ** 26 }

let lastStretch: Promise<unknown> = Promise.resolve()

/** One at a time. The peer writes to its disk in the same four threads, so a flood of logins would stop all writes. */
function stretch(password: string, salt: string): Promise<Buffer> {
  const run = promisify<string, string, number, typeof COST, Buffer>(scrypt)
  const key = lastStretch.then(() => run(password.normalize('NFKC'), salt, 32, COST))
  lastStretch = key.catch(() => {})
  return key
}

async function isPassword(node: MeshNode, id: string, password: string) {
  const [salt, key] = (await node.actor(User, id).guess()).split(':')
  return key !== undefined && timingSafeEqual(await stretch(password, salt), Buffer.from(key, 'hex'))
}

/** Gives the cookie of the new session. */
async function startSession(node: MeshNode, id: string) {
  const token = randomBytes(32).toString('base64url')
  const expires = await node.actor(User, id).startSession(hash('sha256', token))
  return { name: COOKIE, value: `${id}.${token}`, expires }
}

function sessionOf(headers: Headers) {
  const [, id, token] = headers.get('cookie')?.match(SESSION) ?? []
  return id ? { id, digest: hash('sha256', token) } : undefined
}

export async function signUp(node: MeshNode, email: string, password: string) {
  const id = randomUUID()
  const salt = randomBytes(16).toString('hex')
  try {
    await node.actor(User, id).register(email, `${salt}:${(await stretch(password, salt)).toString('hex')}`)
  } catch (error) {
    if (!(error instanceof TakenError)) throw error
    // It may be the same person, whose first answer was lost.
    return signIn(node, email, password, 'This address has an account already.')
  }
  return startSession(node, id)
}

export async function signIn(
  node: MeshNode,
  email: string,
  password: string,
  refusal = 'Wrong address or password.',
) {
  const user = await node.index(User, 'email').get(email)
  if (!user || !(await isPassword(node, user.name, password))) throw new PublicError('REFUSED', refusal)
  return startSession(node, user.name)
}

export async function userOf(node: MeshNode, headers: Headers) {
  const session = sessionOf(headers)
  if (!session) return undefined
  const loginExpiresAt = await node.actor(User, session.id).sessionEnd(session.digest).catch(ifMissing)
  return loginExpiresAt && { id: session.id, loginExpiresAt }
}

type Mesh = { node: MeshNode; gateway: { recheck(what: { user: string }): Promise<void> } }

export async function signOut({ node, gateway }: Mesh, headers: Headers) {
  const session = sessionOf(headers)
  if (!session) return
  const isKnown = await node.actor(User, session.id).endSession(session.digest).catch(ifMissing)
  // A recheck makes work for every peer, so a made-up cookie gets none.
  if (isKnown) await gateway.recheck({ user: session.id })
}

export async function deleteAccount({ node, gateway }: Mesh, id: string, password: string) {
  if (!(await isPassword(node, id, password))) throw new PublicError('REFUSED', 'Wrong password.')
  await node.actor(User, id).leave()
  await gateway.recheck({ user: id })
}
