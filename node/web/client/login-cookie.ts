// What a page can see of its login. With Better Auth, a readable cookie changes whenever the session's cookie does.

import { loginMarkIn } from '../../api/login-cookie.ts'

const page = globalThis as { document?: { cookie: string }; location?: { hostname: string } }

/** Empty without that cookie. Undefined where cookies cannot be read, as in a worker or a sandboxed frame. */
export function pageLoginMark(): string | undefined {
  try {
    return page.document && loginMarkIn(page.document.cookie)
  } catch {
    return undefined
  }
}

/** Whether the page would see the next login at this gateway, which has got `mark` from the browser. */
export function seesLogins(url: string, mark: string): boolean {
  const seen = pageLoginMark()
  if (seen === undefined) return false
  return new URL(url).hostname === page.location?.hostname || (mark !== '' && mark === seen)
}
