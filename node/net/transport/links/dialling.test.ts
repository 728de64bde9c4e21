import type { Connection } from '@libp2p/interface'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { parseAddress } from '../addresses.ts'
import { DIAL_TIMEOUT_MS, NEXT_ADDRESS_MS, SILENT_MS } from '../limits.ts'
import { type Dial, Dialler } from './dialling.ts'

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'setImmediate'] }))
afterEach(() => void vi.useRealTimers())

/** Each address behaves as its host name says. */
function dialler() {
  const closed: string[] = []
  const dial: Dial = (target, { signal, onProgress }) => {
    const [host] = target.getComponents().map(({ value }) => value)
    const connection = { host, abort: () => closed.push(host!) } as unknown as Connection
    return new Promise((resolve, reject) => {
      signal.addEventListener('abort', () => reject(new Error('aborted')))
      if (host === 'silent') return
      onProgress({ type: 'upgrader:encrypt-outbound-connection' })
      if (host === 'refuses') reject(new Error('ECONNREFUSED'))
      else if (host !== 'frozen') setTimeout(resolve, host === 'slow' ? 2 * NEXT_ADDRESS_MS : 0, connection)
    })
  }
  let isLinked = false
  const it = new Dialler(dial, () => isLinked)
  const link = (): void => {
    isLinked = true
    it.linkOpened()
  }
  const connect = (hosts: readonly string[], patience = 1) =>
    it.connect(
      hosts.map((host) => parseAddress(`${host}:1`)),
      patience,
    ) as Promise<Connection & { readonly host: string }>
  return { connect, closed, link }
}

it('[silent-address-delays-none] a silent address delays neither the next one nor the next dial', async () => {
  const { connect } = dialler()
  const connecting = connect(['silent', 'answers'])
  await vi.advanceTimersByTimeAsync(NEXT_ADDRESS_MS + 1)
  expect((await connecting).host).toBe('answers')
  const failing = expect(connect(['silent'], 4)).rejects.toMatchObject({
    errors: [{ message: 'nothing answers there' }],
  })
  await vi.advanceTimersByTimeAsync(SILENT_MS + 1)
  await failing
})

it('[slow-is-not-silent] a machine that has accepted the connection gets the full time', async () => {
  const { connect } = dialler()
  const ended = vi.fn()
  connect(['frozen'], 2).catch(ended)
  await vi.advanceTimersByTimeAsync(2 * DIAL_TIMEOUT_MS - 1)
  expect(ended).not.toHaveBeenCalled()
  await vi.advanceTimersByTimeAsync(1)
  expect(ended).toHaveBeenCalled()
})

it('[one-connection-stays] of two connections the first one stays', async () => {
  const { connect, closed } = dialler()
  const connecting = connect(['slow', 'answers'])
  await vi.advanceTimersByTimeAsync(10 * NEXT_ADDRESS_MS)
  expect((await connecting).host).toBe('answers')
  expect(closed).toEqual(['slow'])
})

it('[link-ends-dials] a dial ends when its peer gets a link, and tries no further address', async () => {
  const { connect, link } = dialler()
  const connecting = connect(['silent', 'answers'])
  link()
  await expect(connecting).rejects.toMatchObject({ errors: [{ message: 'aborted' }] })
})
