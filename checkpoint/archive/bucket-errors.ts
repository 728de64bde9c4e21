// What the failure of a request to a bucket means: whether it can pass, and what a person can do.
//
// The errors of the SDK have the request and the answer in them, with access key IDs and signatures. So none of them
// is passed on, not even as a cause: a message is made of the status, the code and our own words.

import { StoreRefusal, StoreUnavailable } from './object-store.ts'

export const TOO_SLOW = 'it does not answer, or far too slowly. Check the store, and the network to it'

export class BrokenOff extends Error {
  readonly code = 'BrokenOff'
}

export class TooLong extends Error {
  readonly code = 'AnswerTooLong'
}

export type Action = 'read' | 'write' | 'list' | 'delete'

/** All that may be told of an error. */
interface Facts {
  /** Undefined if no answer has come. */
  readonly status: number | undefined
  readonly code: string
  /** Where the store says that the bucket is. */
  readonly region: string | undefined
  /** The SDK has corrected its clock or dropped its credentials, so the same request may succeed now. */
  readonly isMended: boolean
}

interface SdkError {
  readonly name?: string
  readonly code?: string
  readonly Region?: string
  readonly $metadata?: {
    readonly httpStatusCode?: number
    readonly clockSkewCorrected?: boolean
    readonly credentialsInvalidated?: boolean
  }
  readonly $response?: { readonly headers?: Readonly<Record<string, string>> }
}

export function factsOf(error: unknown): Facts {
  const { name, code, Region, $metadata, $response } = error as SdkError
  const region = $response?.headers?.['x-amz-bucket-region'] ?? Region
  return {
    status: $metadata?.httpStatusCode,
    code: wordIn(code ?? name),
    region: region && wordIn(region),
    isMended: Boolean($metadata?.clockSkewCorrected || $metadata?.credentialsInvalidated),
  }
}

const wordIn = (text: unknown): string =>
  typeof text === 'string' && /^[\w-]{1,48}$/.test(text) ? text : 'unknown'

export const NOT_S3 = 'it does not answer as S3 does. Check the endpoint, which must be that of the S3 API'
const WRONG_REGION =
  /^((Permanent|Temporary)Redirect|AuthorizationHeaderMalformed|IllegalLocationConstraintException|InvalidRegion(Name)?)$/

const isBusy = (status: number): boolean =>
  (status >= 500 && status !== 501) || [408, 409, 429].includes(status)
const UNTRUSTED = /CERT|SELF_SIGNED|UNABLE_TO_VERIFY/
/** Glacier and the archive tiers of Intelligent-Tiering. It comes with the status 403. */
const FROZEN = 'InvalidObjectState'
/** The codes of 500, 503, 409 and a timeout. The failure of one key in a batch has no status of its own. */
const BUSY = /^(InternalError|SlowDown|ServiceUnavailable|OperationAborted|RequestTimeout)$/

export const isOfCredentials = ({ status, code }: Facts): boolean =>
  code !== FROZEN && (status === 401 || status === 403 || /Token/.test(code))

function isRefusal({ status, code }: Facts): boolean {
  if (code === 'AnswerTooLong') return true
  if (status === undefined) return code === 'CredentialsProviderError' || UNTRUSTED.test(code)
  return status >= 300 && !isBusy(status) && code !== 'BrokenOff' && !BUSY.test(code)
}

export function failureOf(facts: Facts, action: Action, bucket: string): StoreUnavailable {
  return new (isRefusal(facts) ? StoreRefusal : StoreUnavailable)(explain(facts, action, bucket))
}

/** For a batch of `count` deletions, in which single keys have failed with these codes. */
export function notDeleted(codes: readonly (string | undefined)[], count: number): StoreUnavailable {
  const words = codes.map(wordIn)
  const refused = words.find((word) => !BUSY.test(word))
  const what = `it has not deleted ${codes.length} of ${count} objects (${refused ?? words[0]})`
  return refused === undefined
    ? new StoreUnavailable(`${what}, because it is busy or failing. If that lasts, check the store`)
    : new StoreRefusal(
        `${what}. Allow these credentials to delete objects, and check the locks of the bucket`,
      )
}

function explain(facts: Facts, action: Action, bucket: string): string {
  const { status, code, region } = facts
  if (code === 'AnswerTooLong') return NOT_S3
  if (code === 'BrokenOff') return 'its answers break off. Check the store, and the network to it'
  if (code === 'CredentialsProviderError')
    return 'there are no credentials for it. Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or give the archive its credentials'
  if (code === 'TimeoutError') return TOO_SLOW
  if (status === undefined) {
    if (UNTRUSTED.test(code))
      return `its certificate is not trusted (${code}). Renew it, or name its authority in NODE_EXTRA_CA_CERTS`
    return `it cannot be reached (${code}). Check the endpoint and the region, and that the store is running`
  }
  if (code === 'NoSuchBucket') return `the bucket ${bucket} does not exist. Create it, or correct its name`
  const isRedirect = status >= 300 && status < 400
  if (WRONG_REGION.test(code) || (isRedirect && region !== undefined))
    return `the bucket is in another region (${code}). Write region=${region ?? '<its region>'} in the address`
  if (isRedirect)
    return `it redirects to another address (${status}), and a signed request cannot follow. Write that address as the endpoint, which often lacks only the s of https://`
  if (code === FROZEN)
    return `it has moved an object to cold storage such as Glacier (${code}). Remove the rule that moves objects, restore them ("aws s3api restore-object"), and copy them to the storage class STANDARD`
  if (code === 'RequestTimeTooSkewed') return 'it refuses the time of this machine. Set the clock'
  if (/Expired|TokenRefreshRequired/.test(code))
    return `it refuses the credentials (${code}), because they have expired. Give new ones, or make the credentials of the archive a function that does`
  if (isOfCredentials(facts))
    return (
      `it refuses the credentials (${code}) to ${action} objects. ` +
      `Check the access key and its secret, and that they may list, read, write and delete objects in ${bucket}`
    )
  if (isBusy(status) || BUSY.test(code))
    return `it is busy or failing (${status} ${code}). If that lasts, check the store`
  if (![400, 405, 501].includes(status)) return NOT_S3
  return `it refuses to ${action} objects (${status} ${code}). Check the endpoint, the region, and the settings of the bucket`
}
