import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { peerId } from '../../mesh/ids.ts'
import { check, judge } from './check.ts'
import { STATED, verdictOf } from './excuses.ts'
import { programOf } from './grammar.ts'
import { type Outcome, play } from './play.ts'
import { everyOp, type Fault, type Op, type Program } from './program.ts'
import { runSeries } from './series.ts'
import { shrink } from './shrink.ts'
import { VOTE_IS_DECIDED } from './sketches.ts'

/** Always the same seeds. `npm run sim:programs` runs others. */
const SEEDS = 15

test(`${SEEDS} random programs under random faults keep the guarantees`, async () => {
  const failures: string[] = []
  const summary = await runSeries({ first: 1, count: SEEDS, report: (text) => failures.push(text) })
  expect(failures.join('\n')).toBe('')
  expect(summary.faults.size).toBeGreaterThan(3)
})

const call = (id: string, fields: Partial<Op> = {}): Op => ({ kind: 'call', id, ...fields })

test.each<[string, Program]>([
  [
    'an alarm rings again if its actor restarts while its transaction pauses between two attempts',
    {
      seed: 947,
      peers: 3,
      jitters: true,
      app: [call('set', { ops: [{ kind: 'alarm', id: 'alarm', transaction: true, ops: [call('part')] }] })],
      faults: [
        { kind: 'crash', at: 'part', skips: 1 },
        { kind: 'restart of actor', at: 'alarm', skips: 1 },
      ],
    },
  ],
  [
    'a run on a host that was cut off writes nothing through the node afterwards',
    {
      seed: 412,
      peers: 3,
      app: [{ kind: 'send', id: 'send', ops: [{ kind: 'kv', id: 'increment', throughNode: true }] }],
      faults: [{ kind: 'partition', at: 'increment' }],
    },
  ],
  [
    'the dead letter of a first call arrives, although the actor is about to fall asleep',
    {
      seed: 566,
      peers: 3,
      jitters: true,
      types: ['Sleepy'],
      app: [
        call('first', {
          key: 'derived',
          via: 2,
          ops: [
            call('refused', { catches: true, ops: [{ kind: 'throw', id: 'refusal' }] }),
            call('write'),
            { kind: 'nap', id: 'nap', ms: 200 },
            { kind: 'throw', id: 'throw' },
          ],
        }),
      ],
      faults: [{ kind: 'crash of all', at: 'nap', downMs: 45_000 }],
    },
  ],
  [
    'a call that creates its actor keeps its key if its caller is retried in the next release',
    {
      seed: 254,
      peers: 3,
      app: [
        call('early', { ops: [{ kind: 'nap', id: 'nap' }] }),
        {
          kind: 'send',
          id: 'send',
          ops: [
            call('create', {
              creates: true,
              ops: [
                { kind: 'pay', id: 'pay' },
                { kind: 'throw', id: 'throw' },
              ],
            }),
          ],
        },
      ],
      faults: [{ kind: 'release', at: 'nap' }],
    },
  ],
  [
    'the only host stores a write that reaches it just as it stops, although it has no journal yet',
    {
      seed: 679,
      peers: 1,
      isTame: true,
      app: [{ kind: 'transaction', id: 'transaction', ops: [call('write')] }],
      faults: [{ kind: 'deployment', at: 'write', events: 1 }],
    },
  ],
  [
    '[equal-requests-may-swap]: a rerun goes on if two branches make their equal reads in another order',
    {
      seed: 248,
      peers: 1,
      isTame: true,
      jitters: true,
      app: [
        call('outer', {
          ops: [
            {
              kind: 'all',
              id: 'all',
              ops: [
                { kind: 'helper', id: 'idle', varies: true },
                { kind: 'helper', id: 'reader', hops: 7, varies: true, ops: [{ kind: 'read', id: 'read' }] },
                {
                  kind: 'helper',
                  id: 'writer',
                  varies: true,
                  ops: [{ kind: 'read', id: 'check' }, call('write')],
                },
              ],
            },
            call('later', { ops: [{ kind: 'read', id: 'price', by: 'price' }] }),
            { kind: 'nap', id: 'pause', ms: 25 },
            { kind: 'nap', id: 'end' },
          ],
        }),
      ],
      faults: [{ kind: 'crash', at: 'end' }],
    },
  ],
  [
    '[missing-caller-hears-nothing]: the tombstone of a failed first call withdraws its dead letter if the caller comes back',
    {
      seed: 486,
      peers: 3,
      app: [
        call('first', {
          via: 2,
          ops: [call('write'), { kind: 'nap', id: 'nap' }, { kind: 'throw', id: 'throw' }],
        }),
      ],
      faults: [{ kind: 'crash of others', at: 'nap' }],
    },
  ],
  [
    '[once-answer-is-durable]: also in an aborted call that goes on',
    {
      seed: 745,
      peers: 3,
      app: [
        call('aborted', {
          timeoutMs: 1,
          ops: [
            { kind: 'pay', id: 'first', once: true },
            { kind: 'pay', id: 'second' },
            { kind: 'nap', id: 'pause', ms: 25 },
            { kind: 'nap', id: 'end' },
          ],
        }),
      ],
      faults: [{ kind: 'partition', at: 'end' }],
    },
  ],
  [
    '[trail-before-outside]: an aborted call that pays without the answer of a refused call does not run again',
    {
      seed: 515,
      peers: 3,
      app: [
        call('aborted', {
          timeoutMs: 2,
          ops: [
            { kind: 'pay', id: 'first', once: true },
            call('refused', { catches: true }),
            { kind: 'pay', id: 'second' },
            { kind: 'nap', id: 'end', ms: 200 },
          ],
        }),
      ],
      faults: [{ kind: 'crash', at: 'end', events: 30 }],
    },
  ],
  [
    'the rerun of an open write that differs fails in time, although a send waits for it without a limit',
    {
      seed: 490,
      peers: 3,
      app: [
        call('timed', {
          timeoutMs: 3000,
          ops: [
            call('open', {
              unawaited: true,
              ops: [
                call('first', { unawaited: true, ops: [{ kind: 'kv', id: 'increment' }] }),
                call('other', { varies: true }),
              ],
            }),
            { kind: 'kv', id: 'last' },
          ],
        }),
      ],
      faults: [{ kind: 'crash', at: 'increment' }],
    },
  ],
  [
    '[open-write-is-stored]: a relaxed actor does not lose an open write in a crash',
    {
      seed: 126,
      peers: 3,
      types: ['Relaxed'],
      app: [
        call('first', {
          ops: [call('open', { unawaited: true, ops: [{ kind: 'throw', id: 'throw', failsOnce: true }] })],
        }),
        call('second', { ops: [call('write')] }),
      ],
      faults: [{ kind: 'crash', at: 'throw', skips: 1, events: 3 }],
    },
  ],
  [
    'a crash binds the rerun to a call that has not left',
    {
      seed: 801,
      peers: 3,
      jitters: true,
      app: [
        {
          kind: 'send',
          id: 'send',
          ops: [
            {
              kind: 'flow',
              id: 'flow',
              ops: [
                {
                  kind: 'step',
                  id: 'step',
                  ops: [
                    call('open', {
                      unawaited: true,
                      ops: [call('varying', { key: 'derived', varies: true })],
                    }),
                  ],
                },
              ],
            },
            call('other', { ops: [{ kind: 'flow', id: 'second', ops: [{ kind: 'step', id: 'idle' }] }] }),
          ],
        },
      ],
      faults: [{ kind: 'crash', at: 'varying', events: 4 }],
    },
  ],
  [
    'a rollback also takes back the state of a sleeping actor whose first call is half done',
    {
      seed: 1,
      peers: 1,
      types: ['Sleepy'],
      app: [
        {
          kind: 'send',
          id: 'send',
          ops: [
            call('first', {
              key: 'fixed',
              catches: true,
              ops: [
                { kind: 'kv', id: 'increment' },
                { kind: 'throw', id: 'throw' },
              ],
            }),
            { kind: 'nap', id: 'nap', ms: 200 },
            { kind: 'throw', id: 'last' },
          ],
        },
      ],
      faults: [
        { kind: 'rollback', at: 'nap', events: 13 },
        { kind: 'release', at: 'nap' },
      ],
    },
  ],
  [
    '[deletion-reports-half-done]: a send that a deletion ends at a checkpoint leaves a letter',
    {
      seed: 282,
      peers: 3,
      types: ['Own'],
      app: [{ kind: 'send', id: 'send', ops: [call('write'), { kind: 'checkpoint', id: 'checkpoint' }] }],
      faults: [
        { kind: 'deletion of actor', at: 'write' },
        { kind: 'crash', at: 'send' },
      ],
    },
  ],
  [
    'a call times out just as its method ends in a worker, and a deployment ends its late repeat',
    {
      seed: 327,
      peers: 1,
      types: ['Plain', 'Isolated', 'Relaxed', 'Isolated'],
      app: [
        call('call1', {
          to: 1,
          ops: [
            call('call5'),
            {
              kind: 'race',
              id: 'race13',
              ops: [
                { kind: 'tally', id: 'tally15', to: 1 },
                call('call16', {
                  key: 'derived',
                  again: 'unanswered',
                  timeoutMs: 1,
                  ops: [{ kind: 'checkpoint', id: 'checkpoint18' }],
                }),
              ],
            },
          ],
        }),
      ],
      faults: [{ kind: 'deployment', at: 'call5', events: 63 }],
    },
  ],
])('%s', async (_, program) => {
  const { findings, outcome } = await check(program)
  expect([findings, outcome?.faults.struck.length]).toEqual([[], program.faults.length])
})

test.each<[string, string, Op]>([
  [
    'an open write of an actor to itself ends with that actor',
    'own work of a deleted actor',
    {
      kind: 'send',
      id: 'send',
      ops: [call('open', { back: true, unawaited: true }), { kind: 'delete', id: 'delete' }],
    },
  ],
  [
    'an actor that deletes itself takes its letters along',
    'deleted letter',
    call('sender', {
      ops: [
        { kind: 'send', id: 'failing', ops: [{ kind: 'throw', id: 'throw' }] },
        { kind: 'send', id: 'last', ops: [{ kind: 'delete', id: 'delete' }] },
      ],
    }),
  ],
  [
    'a retry that reuses a key with other arguments is refused',
    'earlier attempt',
    call('outer', {
      key: 'fixed',
      again: 'failed',
      ops: [
        call('ask', { quiet: true }),
        call('keyed', { key: 'derived', catches: true }),
        { kind: 'throw', id: 'throw', failsOnce: true },
      ],
    }),
  ],
])('the oracle knows that %s', async (_, excuse, op) => {
  const { findings, excuses } = judge(await play({ seed: 1, peers: 1, app: [op], faults: [] }))
  expect([findings, excuses]).toEqual([[], expect.arrayContaining([excuse])])
})

const OUTLASTS_RELEASE: Op = { kind: 'nap', id: 'nap', ms: 28_000 }
const step = (id: string, ...ops: Op[]): Op => ({ kind: 'step', id, ops })

const MARK: Op = { kind: 'nap', id: 'nap' }
const THROW: Op = { kind: 'throw', id: 'throw' }
const LATER_ALARM: Op = { kind: 'alarm', id: 'alarm', ms: 60_000 }
const send = (...ops: Op[]): Op => ({ kind: 'send', id: 'send', ops })
const TRIGGER = call('trigger', { to: 2, ms: 1000, ops: [MARK] })

/** The app's requests that keep each kind of value stored until the operation `nap` begins. */
const STORED: Readonly<Record<string, readonly Op[]>> = {
  'an answer of once': [send({ kind: 'pay', id: 'pay', once: true }, OUTLASTS_RELEASE)],
  'the answer of a nested call': [send(call('write'), OUTLASTS_RELEASE)],
  'the data of a connection': [{ kind: 'message', id: 'message', ops: [OUTLASTS_RELEASE] }],
  'a workflow': [
    call('start', {
      ops: [{ kind: 'flow', id: 'flow', ops: [step('first'), step('second', OUTLASTS_RELEASE)] }],
    }),
  ],
  'a state with an alarm': [call('create', { creates: true, ops: [LATER_ALARM] }), TRIGGER],
  'a checkpoint': [call('long', { ops: [{ kind: 'checkpoint', id: 'checkpoint' }, OUTLASTS_RELEASE] })],
  'a send that becomes a dead letter': [{ ...send(MARK, THROW), creates: true }],
  'the result of a key': [
    call('keyed', { key: 'fixed', again: 'later' }),
    { kind: 'transaction', id: 'transaction', key: 'fixed', again: 'later', ops: [call('part', { to: 1 })] },
    TRIGGER,
  ],
  'a job of a pool': [
    { kind: 'work', id: 'done' },
    { kind: 'work', id: 'failed', ops: [THROW] },
    { kind: 'work', id: 'running', ms: 1000, ops: [{ kind: 'nap', id: 'pause', ms: 25 }, OUTLASTS_RELEASE] },
  ],
}

async function expectRightMarks(app: readonly Op[], fault: Fault, peers = 1): Promise<void> {
  const { findings, outcome } = await check({ seed: 1, peers, app, faults: [fault], retriesLetters: true })
  expect([findings, outcome?.faults.struck]).toEqual([[], [fault.kind]])
}

test.each(Object.entries(STORED))(
  'a value does not reach the next release with its old mark, in %s',
  (_, app) => expectRightMarks(app, { kind: 'release', at: 'nap', force: true }),
)

test.each(Object.entries(STORED))(
  'no mark of the next release outlasts a rollback, in %s',
  { tags: 'night' },
  (_, app) => expectRightMarks(app, { kind: 'rollback', at: 'nap' }),
)

test('the send and the alarm of a vote are converted if it outlasts its release', {
  tags: 'night',
}, async () => {
  const app = [
    call('transaction', { transaction: true, ops: [call('part', { ops: [LATER_ALARM, send()] })] }),
  ]
  for (const shift of [0, -8, 8])
    await expectRightMarks(
      app,
      { kind: 'release', at: 'send', force: true, events: VOTE_IS_DECIDED + shift },
      3,
    )
})

test('a program that is printed and read again has the same run', async () => {
  const program = await programOf(1)
  const first = await check(program)
  const second = await check(JSON.parse(JSON.stringify(program)))
  expect(first.log.length).toBeGreaterThan(5)
  expect(second.log).toEqual(first.log)
})

test('shrinking leaves only what a failure needs', async () => {
  const hasPayment = ({ app }: Program): boolean => everyOp(app).some(({ kind }) => kind === 'pay')
  let seed = 1
  while (!hasPayment(await programOf(seed))) seed++
  const { app, faults } = await shrink(await programOf(seed), async (program) => hasPayment(program))
  expect(faults).toEqual([])
  expect(everyOp(app).length).toBeLessThan(5)
  expect(everyOp(app).at(-1)).toEqual({ kind: 'pay', id: expect.any(String) })
})

test('the oracle notices a lost call, a repeated call, a lost send and a second payment', async () => {
  const ops = [
    { kind: 'call', id: 'call2' },
    { kind: 'send', id: 'send3', to: 1 },
    { kind: 'pay', id: 'pay4' },
  ] as const
  const outcome = await play({ seed: 1, peers: 1, app: [{ kind: 'call', id: 'call1', ops }], faults: [] })
  const kindsOf = (judged: Outcome): string[] => judge(judged).findings.map(({ kind }) => kind)
  const withCopies = (actor: string, copies: number): Outcome => {
    const state = outcome.states.get(actor)!
    const notes = Array.from({ length: copies }, () => state.notes).flat()
    return { ...outcome, states: new Map(outcome.states).set(actor, { ...state, notes }) }
  }
  expect(kindsOf(outcome)).toEqual([])
  expect(kindsOf(withCopies('Plain/1a', 0))).toEqual(['an answered call is lost'])
  expect(kindsOf(withCopies('Plain/1a', 2))).toEqual(['an effect has happened twice'])
  expect(kindsOf(withCopies('Plain/1b', 0))).toEqual(['work is lost in silence'])
  outcome.world.bank.pay('pay4', 'another key', 0, 0)
  expect(kindsOf(outcome)).toEqual(['a payment is made with two keys'])
})

test('the oracle notices a send that has overtaken another, or has outlived a deletion', async () => {
  const app = [
    { kind: 'send', id: 'first' },
    { kind: 'send', id: 'second', ms: 1000 },
  ] as const
  const outcome = await play({ seed: 1, peers: 1, app, faults: [] })
  const state = outcome.states.get('Plain/0a')!
  const notes = state.notes.map((note) => ({ ...note, tick: 1000 - note.tick }))
  const swapped = { ...outcome, states: new Map([['Plain/0a', { ...state, notes }]]) }
  expect(judge(outcome).findings).toEqual([])
  expect(judge(swapped).findings).toEqual([{ kind: 'a send has overtaken another', about: 'second' }])
  const askedAt = outcome.told.get('first')!.ticks[1] + 0.5
  outcome.faults.deletions.push({ actor: 'Plain/0a', askedAt, doneAt: askedAt })
  expect(judge(outcome).findings).toEqual([
    { kind: 'an earlier send has outlived a deletion', about: 'first' },
  ])
})

test('a retry sees a read turn true, also after a once, and the oracle notices a stale answer', async () => {
  const ops = [
    { kind: 'pay', id: 'pay', once: true },
    { kind: 'read', id: 'ask', by: 'ready' },
  ] as const
  const outcome = await play({ seed: 1, peers: 1, app: [{ kind: 'send', id: 'send', ops }], faults: [] })
  expect([judge(outcome), outcome.letters]).toEqual([{ findings: [], excuses: [] }, []])
  expect(outcome.world.staleAnswers.get('ask')).toBe(0)
  outcome.world.staleAnswers.set('ask', 1)
  expect(judge(outcome).findings).toEqual([{ kind: 'a retry has got a stale answer', about: 'ask' }])
})

test('only a crash of its own host excuses a rerun that is bound by a call which has not left', async () => {
  const outcome = await play({ seed: 1, peers: 1, app: [send(call('write'))], faults: [] })
  const letter = { kind: 'send', code: 'AMBIGUOUS_RERUN', args: [{ id: 'send' }], at: Infinity } as never
  outcome.world.outages.set('write', [{ host: 'own', from: 100, to: 200 }])
  const findingsAfter = (peer: string, at: number): number => {
    const faults = { ...outcome.faults, struck: ['crash' as const], crashes: [{ peer: peerId(peer), at }] }
    return judge({ ...outcome, faults, first: { at: 0, letters: [letter] } }).findings.length
  }
  expect([findingsAfter('own', 150), findingsAfter('other', 150), findingsAfter('own', 5000)]).toEqual([
    0, 1, 1,
  ])
})

test('an excuse counts if the outcome needs it, and of two that overlap, one does', () => {
  const finding = { kind: 'wrong', about: '' }
  const verdict = verdictOf((excuses) => {
    excuses.allow('deadlock', true)
    return excuses.allow('relaxed', true) || excuses.allow('next life', true) ? [] : [finding]
  })
  expect(verdict).toEqual({ findings: [], excuses: ['next life'] })
})

test.each(Object.values(STATED))('the manual states the limit "%s"', (words) => {
  const pages = [
    'guarantees',
    'guide/calls',
    'guide/sends-and-alarms',
    'guide/lifecycle',
    'operating/upgrades',
  ]
  const texts = pages.map((page) => readFileSync(new URL(`../../docs/${page}.md`, import.meta.url), 'utf8'))
  expect(texts.some((text) => text.includes(words))).toBe(true)
})
