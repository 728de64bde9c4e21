import { expect, test } from 'vitest'
import { logKey } from '../ids.ts'
import type { SealedMessage } from '../messages.ts'
import type { JournalEntry } from '../registry/types.ts'
import { Bench, boot, peer, store } from '../test-support/role.ts'
import { JournalRecovery } from './journal-recovery.ts'

const REPLICAS = ['a', 'b', 'c']
const journal: JournalEntry = {
  key: logKey('journal'),
  boot: boot('a'),
  class: { replicas: 3 },
  replicas: REPLICAS.map((name) => ({ peer: peer(name), store: store(name) })),
  ordinal: 1,
  status: { kind: 'sealed', length: 5, hash: 'hash-5' },
}

/** The recovery of a journal on peer `z`. */
function recoveryOf(entry: JournalEntry, lossAccepted: boolean) {
  const { env } = new Bench('z', REPLICAS)
  const recovery = new JournalRecovery(env, entry, lossAccepted)
  return {
    answer: (from: string, rest: Pick<SealedMessage, 'length'> & Partial<SealedMessage>) =>
      recovery.sealed(peer(from), {
        kind: 'sealed',
        log: entry.key,
        store: store(from),
        ballot: { n: 1, boot: env.boot },
        hash: `hash-${rest.length}`,
        ...rest,
      }),
    /** Until what is there is taken. */
    wait: () => {
      env.now += env.settings.absentPeerGraceMs
      recovery.tick()
    },
    end: () => {
      env.now += env.settings.absentPeerGraceMs
      recovery.tick()
      env.now += env.settings.stepTimeoutMs
      return recovery.end
    },
  }
}

/** What is missing is given up. */
const givenUp = (entry: JournalEntry) => recoveryOf(entry, true)

test('[end-covers-acked] a journal ends at the longest seal of a majority, once two of three replicas hold that much', () => {
  const { answer, end } = recoveryOf({ ...journal, status: { kind: 'open' } }, false)
  answer('a', { length: 3 })
  expect(end()).toBeUndefined()
  answer('b', { length: 5 })
  expect(end()).toBeUndefined()
  answer('c', { length: 5 })
  expect(end()).toEqual({ length: 5, hash: 'hash-5' })
})

test('[damaged-copy-proves-nothing] if a majority has lost blocks, even the answers of all end a journal only with consent', () => {
  const [without, withConsent] = [false, true].map((lossAccepted) => {
    const { answer, end } = recoveryOf({ ...journal, status: { kind: 'open' } }, lossAccepted)
    answer('a', { length: 3, owed: 5 })
    answer('b', { length: 3, owed: 5 })
    answer('c', { length: 3 })
    return end()
  })
  expect(without).toBeUndefined()
  expect(withConsent).toMatchObject({ length: 3, loss: { answered: 3, replicas: 3 } })
})

test('[seal-reply-is-stable]: a journal that was recovered whole is not cut where its last copy was when it was sealed', () => {
  const { answer, end } = givenUp(journal)
  answer('c', { length: 3, filled: { length: 5, hash: 'hash-5' } })
  expect(end()).toEqual({ length: 5, hash: '' })
})

test('[seal-reply-is-stable]: of copies that are there the longest counts, whether it was so at its seal or was repaired since', () => {
  const { answer, end } = givenUp({ ...journal, status: { kind: 'open' } })
  answer('b', { length: 4 })
  answer('c', { length: 3, filled: { length: 6, hash: 'hash-6' } })
  expect(end()).toMatchObject({ length: 6, hash: 'hash-6' })
})

test('[loss-needs-consent] without any copy it ends at nothing, and says that nobody answered', () => {
  const { end } = givenUp({ ...journal, status: { kind: 'open' } })
  expect(end()).toEqual({ length: 0, hash: '', loss: { answered: 0, replicas: 3 } })
})

test('[loss-needs-consent] who comes back with more before the loss is committed is heard', () => {
  const { answer, wait, end } = givenUp({ ...journal, status: { kind: 'open' } })
  answer('c', { length: 3 })
  wait()
  answer('b', { length: 5 })
  expect(end()).toEqual({ length: 5, hash: 'hash-5' })
})
