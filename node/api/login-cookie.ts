// The cookie that pages can read, and whose value changes with each login. It is a digest, and signs nobody in.

export const LOGIN_COOKIE = 'mesh-login'

/** The login cookie's value among the cookies of a request or a page. Empty without that cookie. */
export const loginMarkIn = (cookies: string): string =>
  new RegExp(`(?:^|; *)${LOGIN_COOKIE}=([\\w-]{1,64})`).exec(cookies)?.[1] ?? ''
