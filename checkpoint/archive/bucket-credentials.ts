// The option `credentials` of an archive: fixed keys, or a function that gives the present ones.

import { codeOf } from '../store/errors.ts'
import { StoreRefusal, StoreUnavailable } from './object-store.ts'

export interface BucketCredentials {
  readonly accessKeyId: string
  readonly secretAccessKey: string
  readonly sessionToken?: string | undefined
  readonly expiration?: Date | undefined
}

export type CredentialsOption = BucketCredentials | (() => BucketCredentials | Promise<BucketCredentials>)

export const CREDENTIALS_NEED =
  'an accessKeyId and a secretAccessKey: strings with no spaces or line breaks around them'

export function areCredentials(value: unknown): boolean {
  const { accessKeyId, secretAccessKey, sessionToken } = { ...(value as BucketCredentials) }
  const given = [accessKeyId, secretAccessKey, ...(sessionToken === undefined ? [] : [sessionToken])]
  return given.every((text) => typeof text === 'string' && /^\S(.*\S)?$/.test(text))
}

/**
 * The option in the form for the SDK, which keeps the result until five minutes before its `expiration`. The message of an
 * error of the app's function may have a secret, so it is not passed on.
 */
export function providerOf(option: CredentialsOption, patienceMs: number) {
  const call = async () => (typeof option === 'function' ? option() : option)
  return async () => {
    // The SDK lets all requests share one call, so a call that hangs would stop them for good.
    const late = Promise.withResolvers<never>()
    const timer = setTimeout(
      () => late.reject(Object.assign(new Error(), { code: 'ETIMEDOUT' })),
      patienceMs,
    ).unref()
    const given = await Promise.race([call(), late.promise])
      .catch((error: unknown) => {
        const code = /^\w{1,48}$/.test(codeOf(error)) ? ` (${codeOf(error)})` : ''
        throw new StoreUnavailable(
          `the function that gives its credentials has failed${code}. Let that function log its error`,
        )
      })
      .finally(() => clearTimeout(timer))
    if (!areCredentials(given))
      throw new StoreRefusal(`the function that gives its credentials must return ${CREDENTIALS_NEED}`)
    const { accessKeyId, secretAccessKey, sessionToken, expiration } = given
    return {
      accessKeyId,
      secretAccessKey,
      ...(sessionToken !== undefined && { sessionToken }),
      ...(expiration !== undefined && { expiration: new Date(expiration) }), // JSON gives a string.
    }
  }
}
