// Temporal values where the API takes times and durations, and as keys of indexes.

import { Temporal as Polyfill } from 'temporal-polyfill'
import { describe, expect, test } from 'vitest'
import { Actor, index, unique, type Workflow } from '../../node/index.ts'
import { settingsOf } from '../../node/peer/checked-options.ts'
import { temporal, type ZonedDateTime } from '../../node/ports/temporal.ts'
import { merged } from '../../node/web/client/options.ts'
import { settingsOf as gatewaySettingsOf } from '../../node/web/http/options.ts'
import { createTestMesh } from './index.ts'

describe.each([
  ['native', temporal()],
  ['polyfill', Polyfill as unknown as ReturnType<typeof temporal>],
])('%s', (_source, { Duration, Instant, PlainDate }) => {
  const start = Instant.from('2030-01-01T00:00Z')
  const minutes = (minutes: number) => Duration.from({ minutes })

  class Timer extends Actor {
    static readonly options = {
      idleMs: minutes(600),
      retry: { attempts: 2, delayMs: minutes(5) },
      durability: { everyMs: Duration.from('PT0.1S') },
      methods: { hang: { timeoutMs: minutes(1) }, _beat: { everyMs: minutes(300) } },
    }
    override state = { rung: [] as string[] }
    set(): void {
      this.schedule.at(start.add(minutes(1)), this.ring, 'instant')
      this.schedule.at(start.add(minutes(2)).toZonedDateTimeISO('Asia/Tokyo'), this.ring, 'zoned')
      this.schedule.after(minutes(3), this.ring, 'after')
      this.schedule.every(minutes(7), this.ring, 'every')
      this.schedule.after(minutes(1), this._retried)
      this.workflows.start('waits', this._waits)
    }
    ring(what: string): void {
      this.state.rung.push(`${what} ${Math.round((Date.now() - start.epochMilliseconds) / 60_000)}`)
    }
    _retried(): void {
      if (Date.now() < start.add(minutes(2)).epochMilliseconds) throw new Error('too early')
      this.ring('retry')
    }
    async _waits(flow: Workflow): Promise<void> {
      await flow.sleep('sleep', minutes(4))
      await flow.until('until', () => false, { timeoutMs: minutes(1) })
      await flow.step('step', () => {}, { timeoutMs: minutes(1), maxDelayMs: minutes(1) })
      await flow.turn('ring', () => this.ring('workflow'))
    }
    _beat(): void {}
    hang(): void {}
    inAMonth(): void {
      this.schedule.after(Duration.from('P1M'), this.ring, 'never')
    }
    rung(): readonly string[] {
      return this.state.rung
    }
  }

  test('alarms, workflows, options and the test mesh take instants and durations', async () => {
    await using mesh = await createTestMesh({ peers: 1, actors: { Timer }, now: start, log() {} })
    const options = { timeoutMs: minutes(1) }
    const timer = mesh.actor(Timer, 'a').with(options)
    await timer.set()
    await mesh.advance(minutes(8))
    expect(await timer.rung()).toEqual([
      'instant 1',
      'zoned 2',
      'after 3',
      'workflow 5',
      'retry 6',
      'every 7',
    ])
    await mesh.node.kv.put('key', 1, options)
    expect(await mesh.node.kv.get('key', options)).toMatchObject({ value: 1 })
    expect(await mesh.node.states(Timer, ['b'], options)).toEqual([undefined])
    expect(await mesh.node.transaction((tx) => tx.hasActor(Timer, 'a'), options)).toBe(true)
    await expect(timer.inAMonth()).rejects.toThrow('months and years have no fixed length')
    expect(() => timer.with({ timeoutMs: Duration.from('P1Y') })).toThrow('timeoutMs is P1Y')
    expect(() => timer.with({ timeoutMs: minutes(-1) })).toThrow('above 0')
  })

  test('settings take durations, which are rounded up', () => {
    expect(settingsOf({ leaveTimeoutMs: Duration.from('P1W1DT0.0000001S') }).leaveTimeoutMs).toBe(
      8 * 86_400_000 + 1,
    )
  })

  test('a gateway and a client take durations', () => {
    const gateway = { user: () => undefined, actors: () => ({}), limits: { renewMs: minutes(1) } }
    expect(gatewaySettingsOf(gateway).limits.renewMs).toBe(60_000)
    expect(() => merged({}, { timeoutMs: minutes(1) })).not.toThrow()
    expect(() => merged({}, { timeoutMs: Duration.from('P1M') })).toThrow('no fixed length')
  })

  type Slot = { at: ZonedDateTime | undefined }

  class Booking extends Actor<Slot> {
    static readonly indexes = {
      slot: unique(({ at }: Slot) => at),
      byDay: index(({ at }: Slot) => at && { key: [at.toPlainDate(), at.toInstant()] }),
    }
    override state: Slot = { at: undefined }
    book(at: ZonedDateTime): void {
      this.state.at = at
    }
  }

  test('Temporal values are keys, bounds, prefixes and cursors', async () => {
    await using mesh = await createTestMesh({ peers: 1, actors: { Booking } })
    const at = (hours: number, zone = 'UTC') => start.add({ hours }).toZonedDateTimeISO(zone)
    for (const hours of [30, 2, 1]) await mesh.actor(Booking, `${hours}`).book(at(hours, 'Europe/Berlin'))
    await expect(mesh.actor(Booking, 'late').book(at(2))).rejects.toMatchObject({ code: 'TAKEN' })

    const slots = mesh.node.index(Booking, 'slot').with({ timeoutMs: minutes(1) })
    expect((await slots.get(at(2)))?.key.toString()).toBe('2030-01-01T03:00:00+01:00[Europe/Berlin]')
    const first = await slots.page({ gt: at(0), limit: 2 })
    const second = await slots.page({ gt: at(0), after: first.next })
    expect([...first.rows, ...second.rows].map(({ name }) => name)).toEqual(['1', '2', '30'])

    const days = mesh.node.index(Booking, 'byDay')
    expect(await days.count({ prefix: [PlainDate.from('2030-01-01')], gt: at(1).toInstant() })).toBe(1)
    expect((await days.counts()).rows.map(({ prefix, count }) => `${prefix} ${count}`)).toEqual([
      '2030-01-01 2',
      '2030-01-02 1',
    ])
    await expect(days.count({ lt: new Date() as never })).rejects.toThrow('have a Temporal.PlainDate where')
  })
})
