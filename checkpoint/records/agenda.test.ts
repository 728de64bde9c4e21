import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { logKey, parseActorKey } from '../../mesh/ids.ts'
import { ActorLog } from './actor-log.ts'
import { Agenda, type AgendaChange, numbersFrom } from './agenda.ts'
import { CallTable } from './call-table.ts'
import { decode, encode } from './codec.ts'
import type { ActorLife } from './journal-index.ts'
import { cut, encodeBlock } from './records.ts'
import { replay } from './replay.ts'

const life: ActorLife = { actor: parseActorKey('T/x'), incarnation: 1, epoch: 3 }
const target = parseActorKey('T/y')
const bytes = new Uint8Array([1, 2])
const J = logKey('J')

const traces = fc.constantFrom<[] | [Readonly<Record<string, string>>]>([], [{ traceparent: '00-1-2-01' }])
const change: fc.Arbitrary<AgendaChange> = fc.oneof(
  fc
    .tuple(fc.integer({ min: 1, max: 9 }), fc.nat(2), traces)
    .map(
      ([n, life, trace]): AgendaChange => ['send', n, target, life, 'm', bytes, new Uint8Array(), ...trace],
    ),
  fc.nat(9).map((n): AgendaChange => ['answered', n]),
  fc
    .tuple(fc.constantFrom('a', 'b', 'c'), fc.nat(100), fc.constantFrom(0, 1000), traces)
    .map(([id, at, every, trace]): AgendaChange => ['set', id, at, every, 'm', bytes, at % 2, ...trace]),
  fc.tuple(fc.constantFrom('a', 'b', 'c'), fc.nat(99)).map(([id, n]): AgendaChange => ['begun', id, n]),
  fc.tuple(fc.constantFrom('a', 'b', 'c'), fc.nat(99)).map(([id, at]): AgendaChange => ['failed', id, at]),
  fc.constantFrom('a', 'b', 'c').map((id): AgendaChange => ['gone', id]),
)

const makeLog = (): ActorLog =>
  new ActorLog({
    life,
    state: {},
    calls: new CallTable(),
    agenda: new Agenda(),
    sequence: 0,
    isGone: () => false,
    mark: () => {},
  })

describe('agenda', () => {
  test('Q1: a replay of deltas, or of a snapshot, gives the agenda that the live actor had', () => {
    fc.assert(
      fc.property(
        fc.array(fc.array(change, { minLength: 1, maxLength: 3 }), { maxLength: 60 }),
        (records) => {
          const log = makeLog()
          void log.writeSnapshot().catch(() => {})
          const blocks = [encodeBlock(log.take(J).flatMap((record) => cut(record)))]
          for (const changes of records) {
            void log.commitAgenda(changes).catch(() => {})
            blocks.push(encodeBlock(log.take(J).flatMap((record) => cut(record, 16))))
            expect(replay(life, blocks)!.agenda.toData()).toEqual(log.agenda.toData())
          }
          void log.writeSnapshot().catch(() => {})
          const snapshot = encodeBlock(log.take(J).flatMap((record) => cut(record)))
          expect(replay(life, [snapshot])!.agenda.toData()).toEqual(log.agenda.toData())
          const again = Agenda.from(decode(encode(log.agenda.toData())) as ReturnType<Agenda['toData']>)
          expect(again.toData()).toEqual(log.agenda.toData())
          expect(again.sendBytes).toBe(log.agenda.sendBytes)
        },
      ),
      { numRuns: 60 },
    )
  })

  test('Q2: the numbers of a home lie above those of every home and every generation before it', () => {
    const first = [numbersFrom(0, 1), numbersFrom(0, 2), numbersFrom(0, 4_000_000), numbersFrom(1, 1)]
    expect([...first].sort((a, b) => a - b)).toEqual(first)
    expect(Number.isSafeInteger(numbersFrom(63, 2 ** 22 - 1) + 2 ** 25 - 1)).toBe(true)
  })

  test('the first alarm is the one that is due first, in whatever order they were set', () => {
    const agenda = new Agenda()
    agenda.apply(['set', 'late', 50, 0, 'm', bytes, 0])
    agenda.apply(['set', 'soon', 10, 0, 'm', bytes, 0])
    expect(agenda.first()?.id).toBe('soon')
    agenda.apply(['failed', 'soon', 90])
    expect(agenda.first()?.id).toBe('late')
    expect(agenda.alarm('soon')).toMatchObject({ at: 90, failures: 1 })
  })
})
