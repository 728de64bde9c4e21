// Values that can be thrown and are hard to read. Each call makes a new one.

const fails = (): never => {
  throw new Error('not available any more')
}
const evil = (key: string, on: object = new Error('a real problem')): object =>
  Object.defineProperty(on, key, { enumerable: true, get: fails })

function revoked(of: object): object {
  const { proxy, revoke } = Proxy.revocable(of, {})
  revoke()
  return proxy
}

function cyclic(): Error {
  const error = new Error('a real problem')
  return Object.assign(error, { cause: error, self: error, list: [error] })
}

/** Written out, it would have 2 ** 60 places. */
function shared(): object {
  let value: unknown[] = []
  for (let level = 0; level < 60; level++) value = [value, value]
  return Object.assign(new Error('a real problem'), { value })
}

function chain(): Error {
  let error = new Error('the first')
  for (let n = 0; n < 10_000; n++) error = new Error('a real problem', { cause: error })
  return error
}

export const ODD: Readonly<Record<string, () => unknown>> = {
  'a getter that throws': () => evil('detail'),
  'a message that throws': () => evil('message'),
  'a name that throws': () => evil('name'),
  'a stack that throws': () => evil('stack'),
  'a constructor that throws': () => evil('constructor'),
  'a code that throws': () => evil('code'),
  'a cause that throws': () => evil('cause'),
  'errors that throw': () => evil('errors', new AggregateError([], 'a real problem')),
  'a toString that throws': () => ({ toString: fails }),
  'a toJSON that throws': () => Object.assign(new Error('a real problem'), { toJSON: fails }),
  'a property that throws deep inside': () =>
    Object.assign(new Error('a real problem'), { a: [{ b: evil('c', {}) }] }),
  'a message that is a symbol': () => Object.assign(new Error(), { message: Symbol('odd') }),
  'a name that is an object': () => Object.assign(new Error('a real problem'), { name: Object.create(null) }),
  'an error that was revoked': () => revoked(new Error('a real problem')),
  'an error that throws whatever is asked': () =>
    new Proxy(new Error('a real problem'), { get: fails, ownKeys: fails, getPrototypeOf: fails, has: fails }),
  'an error that has something revoked': () =>
    Object.assign(new Error('a real problem'), { request: revoked({}) }),
  'an error that contains itself': cyclic,
  'the same thing in very many places': shared,
  'very many causes': chain,
  'an enormous message': () => new Error('a real problem'.repeat(5_000_000)),
  'enormous data': () =>
    Object.assign(new Error('a real problem'), {
      bytes: new Uint8Array(100_000_000),
      list: Array(5_000_000).fill(7),
    }),
  'something without a prototype': () => Object.create(null),
  'a promise that is rejected': () => Promise.reject(new Error('a real problem')),
  'a function': () => fails,
  'a symbol': () => Symbol('odd'),
  nothing: () => undefined,
  null: () => null,
  'half a character': () => 'half of \ud83d',
}
