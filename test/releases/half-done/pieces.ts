// The kinds of work that the tests begin in app.ts, and leave half done.

import { expect, vi } from 'vitest'
import type { DeadLetter } from '../../../node/api/dead-letters.ts'
import type { Point } from './app.ts'
import type { PeerProcess } from './peer-process.ts'

type Begin = (peer: PeerProcess, name: string) => Promise<unknown>

export const eventually = <Result>(check: () => Result | Promise<Result>): Promise<Result> =>
  vi.waitFor(check, { timeout: 60_000, interval: 100 })

export const send =
  (method: string, ...args: unknown[]): Begin =>
  (peer, name) =>
    peer.call('Sender', name, 'post', [method, ...args])
export const alarm =
  (method: string): Begin =>
  (peer, name) =>
    peer.call('Root', name, 'setAlarm', [method])
/** The kill ends the caller too. */
const unanswered =
  (method: string, options = {}): Begin =>
  async (peer, name) =>
    void peer.call('Root', name, method, [], options).catch(() => {})
export const KEYED = { idempotencyKey: 'key' }

/** Resolves with the ID of the dead letter, once the old release has it. */
export const oldLetterOf = (peer: PeerProcess, name: string): Promise<number> =>
  eventually(async () => {
    const letter = (await peer.at<DeadLetter[]>('node.deadLetters')).find((each) => each.name === name)
    expect(letter).toBeDefined()
    return letter!.id
  })

/** Each of these stands still at each point. */
export const KINDS: Readonly<Record<string, Begin>> = {
  send: send('run'),
  'send after a throw': send('throwOnce'),
  'send with a keyed call': send('run', KEYED),
  alarm: alarm('run'),
  'alarm after a throw': alarm('throwOnce'),
  'keyed call': unanswered('run', KEYED),
  step: (peer, name) => peer.call('Root', name, 'startWorkflow'),
  async 'retry of a dead letter'(peer, name) {
    await send('fail')(peer, name)
    await peer.at('node.retryDeadLetters', [await oldLetterOf(peer, name)])
  },
}
/** 0.4 stored no call with its checkpoint. */
export const COMPUTATIONS: Readonly<Record<string, Begin>> = {
  'call with a checkpoint': unanswered('compute'),
  'keyed call with a checkpoint': unanswered('compute', KEYED),
  'send with a checkpoint': send('compute'),
  'alarm with a checkpoint': alarm('compute'),
}
export const ALL_WRITES = ['first', 'in the middle', 'in the middle', 'last, and the first was number 1']

export interface Piece {
  readonly name: string
  readonly point: Point
  readonly begin: Begin
}

export const stopsOf = (pieces: readonly Omit<Piece, 'begin'>[]): Record<string, Point> =>
  Object.fromEntries(pieces.map(({ name, point }) => [name, point]))

export const standsStill = (peer: PeerProcess, stops: object): Promise<void> =>
  eventually(() => expect(Object.keys(stops).filter((name) => !peer.told.includes(name))).toEqual([]))
