// The plugins that the adapter adds to Better Auth, so that a login ends and changes everywhere without code in the app.
//
// - [auth-no-false-sign-out] A request does not succeed if the adapter has failed to delete a session for it.
// - [auth-login-is-marked] A response that changes the session's cookie also changes a cookie that pages can read. A WebSocket keeps
//   the cookies with which it began, and only so can its page tell that they are a former user's.

import type { BetterAuthOptions, BetterAuthPlugin } from '@better-auth/core'
import { createAuthMiddleware } from '@better-auth/core/api'
import { APIError } from '@better-auth/core/error'
import { LoginCheck } from '../../index.ts'
import { digest } from './actors.ts'

/** The contexts of the requests for which a session could not be found or deleted. */
export const failedRequests = new WeakSet<object>()

/**
 * If the session could not be deleted, `auth.api.signOut` throws an `APIError` with the status 503. `meshAdapter` adds this plugin
 * unless you list it yourself.
 */
export function strictSignOut(): BetterAuthPlugin {
  const handler = createAuthMiddleware(async () => {
    throw new APIError('SERVICE_UNAVAILABLE', { message: 'The session may still be valid. Try again.' })
  })
  return {
    id: 'actor-mesh-strict-sign-out',
    hooks: { after: [{ matcher: ({ context }) => failedRequests.has(context), handler }] },
  }
}

function gatewayLogins(): BetterAuthPlugin {
  // The copy of a session in a cookie still looks valid after a sign-out.
  const readStoredSession = createAuthMiddleware(async () => {
    LoginCheck.current!.marksLogins = true
    return { context: { query: { disableCookieCache: true } } }
  })
  const markLogin = createAuthMiddleware(async ({ context, setCookie }) => {
    const { name, attributes } = context.authCookies.sessionToken
    const cookie = context.responseHeaders?.getSetCookie().findLast((each) => each.startsWith(`${name}=`))
    if (cookie === undefined) return
    const maxAge = /; Max-Age=(\d+)/i.exec(cookie)?.[1]
    const { maxAge: _, ...shared } = attributes
    setCookie(LoginCheck.COOKIE, digest(cookie.split(';', 1)[0]!), {
      ...shared,
      ...(maxAge !== undefined && { maxAge: Number(maxAge) }),
      path: '/',
      httpOnly: false,
    })
  })
  const isLoginCheck = ({ path }: { path?: string }) => path === '/get-session' && !!LoginCheck.current
  return {
    id: 'actor-mesh-gateway-logins',
    hooks: {
      before: [{ matcher: isLoginCheck, handler: readStoredSession }],
      after: [{ matcher: ({ context }) => !!context.responseHeaders?.has('set-cookie'), handler: markLogin }], // [auth-login-is-marked]
    },
  }
}

/** These hand a response's cookies to their framework, so they must see all. */
const FRAMEWORK_PLUGINS = /^(next|sveltekit|tanstack-start)-cookies/

/** Better Auth reads `options.plugins` after it has made its adapter. Other plugins change the session's cookie, so ours follow them. */
export function addPlugins(options: BetterAuthOptions): void {
  const given = options.plugins ?? []
  const missing = [strictSignOut(), gatewayLogins()].filter(({ id }) => !given.some((each) => each.id === id))
  const at = given.findIndex(({ id }) => FRAMEWORK_PLUGINS.test(id))
  options.plugins = given.toSpliced(at < 0 ? given.length : at, 0, ...missing)
}
