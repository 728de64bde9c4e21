// Reads `s3://bucket/prefix?endpoint=…&region=…`. People put secrets into addresses, so no error repeats a part of one.

export interface BucketPlace {
  /** The address in its normal form. */
  readonly address: string
  readonly bucket: string
  /** Empty, or ends with `/`. */
  readonly path: string
  readonly endpoint: string | undefined
  readonly region: string | undefined
}

const NO_SECRETS =
  'Credentials belong in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or in the credentials of the archive'

export const badAddress = (why: string): RangeError => new RangeError(`The address of the archive ${why}.`)

/** Throws a RangeError. */
export function bucketPlaceOf(url: string): BucketPlace {
  if (/@|%40/.test(url)) throw badAddress(`must have no user and no password. ${NO_SECRETS}`)
  const [, bucket, prefix = '', query] =
    /^s3:\/\/([a-z0-9][\w.-]{2,254})(\/[^?]*)?(?:\?(.*))?$/i.exec(url) ?? []
  if (bucket === undefined) throw badAddress('does not name a bucket. Write s3://bucket/prefix')
  const parts = prefix.split('/').filter((part) => part !== '')
  if (parts.some((part) => !/^[\w.=-]+$/.test(part) || /^\.\.?$/.test(part)))
    throw badAddress(
      'has a prefix that not all stores take. Use letters, digits and . _ - = between its slashes',
    )

  const parameters = new URLSearchParams(query)
  const names = [...parameters.keys()]
  if (names.some((name, at) => !['endpoint', 'region'].includes(name) || names.indexOf(name) !== at))
    throw badAddress(`takes only the parameters endpoint and region, each once. ${NO_SECRETS}`)
  const endpoint = endpointOf(parameters.get('endpoint'))
  const region = parameters.get('region') ?? undefined
  if (region !== undefined && !/^[a-z0-9]+(-[a-z0-9]+)*$/i.test(region))
    throw badAddress('has a region that is not a valid name. Write it like region=eu-west-1, or region=auto')

  const settings = [endpoint && `endpoint=${endpoint}`, region && `region=${region}`]
    .filter(Boolean)
    .join('&')
  const address = `s3://${[bucket, ...parts].join('/')}${settings && `?${settings}`}`
  return { address, bucket, path: parts.map((part) => `${part}/`).join(''), endpoint, region }
}

function endpointOf(text: string | null): string | undefined {
  if (text === null) return undefined
  const url = /^https?:\/\/[^?#&]+$/i.test(text) ? URL.parse(text) : null
  if (url === null)
    throw badAddress(
      'has an endpoint that is not a plain URL. Write it like endpoint=https://s3.example.com:9000',
    )
  return url.origin + url.pathname.replace(/\/+$/, '')
}
