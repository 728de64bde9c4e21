// Some rules of reruns show only in one shape of program, which the grammar draws once in thousands. A sketch fixes such a shape, like
// the corpus of a fuzzer. The grammar still draws the operations before it, the types of the actors, and the faults with their moments.

import type { Op, OpKind } from './program.ts'
import type { Style } from './styles.ts'

const op = (kind: OpKind, fields: Partial<Op> = {}, ...ops: Op[]): Op => ({ kind, id: '', ...fields, ops })

const WRITE = op('call')
const READ = op('read')
const THROW = op('throw')
const THROW_ONCE = op('throw', { failsOnce: true })
const FORK = op('all', {}, op('seq', {}, op('nap', { ms: 3 }), WRITE), op('seq', {}, THROW_ONCE))

const CRASHING = { features: ['read'], faults: ['crash'] } as const
const CALM = { ...CRASHING, mayBeCalm: true } as const
const DYING = { features: ['read'], requests: 'calls from hosts' } as const

export const SKETCHES: readonly Style[] = [
  {
    name: 'a refund, and a retry',
    ...CALM,
    sketch: [
      op(
        'send',
        {},
        op('call', { quiet: true }, op('pay')),
        op('call', { to: 1, refunds: true }, THROW_ONCE),
      ),
    ],
  },
  {
    name: 'an error that is passed on',
    ...CALM,
    sketch: [op('call', {}, WRITE, op('call', { to: 1 }, THROW))],
  },
  {
    name: 'a branch that outlives a throw',
    ...CALM,
    sketch: [op('call', {}, op('flow', {}, op('step', {}, FORK)))],
  },
  {
    name: 'the retry of an open write, behind a later write',
    ...CALM,
    endsAtOnce: true,
    sketch: [op('call', {}, op('call', { unawaited: true }, THROW_ONCE)), op('call', { ms: 100 }, WRITE)],
  },
  {
    name: 'reads and writes in turn',
    ...CALM,
    isTame: true,
    sketch: [op('call', {}, op('all', {}, READ, WRITE, READ, WRITE))],
  },
  {
    name: 'a step that throws after a write',
    ...CALM,
    sketch: [op('call', {}, op('flow', {}, op('step', {}, WRITE, THROW_ONCE)))],
  },
  {
    name: 'a payment of a price that changes',
    ...CRASHING,
    sketch: [op('call', {}, op('read', { by: 'price' }, op('pay')))],
  },
  {
    name: "an operator's change inside a method",
    ...CRASHING,
    sketch: [op('call', {}, op('read', { by: 'admin' }))],
  },
  {
    name: 'the last worker of a pool',
    ...CRASHING,
    isTame: true,
    sketch: [op('call', {}, op('pool', { hops: 9 }, WRITE, WRITE), WRITE)],
  },
  {
    name: 'a throw after a restart of all',
    ...DYING,
    faults: ['crash of all'],
    sketch: [op('call', {}, WRITE, THROW)],
  },
  {
    name: 'a throw while the caller is missing',
    ...DYING,
    faults: ['crash of all, caller last'],
    // The third peer has neither of the two actors, so the rerun does not wait until that peer is fenced.
    sketch: [op('call', { via: 2 }, WRITE, THROW)],
  },
  {
    name: 'a keyed call whose caller dies',
    ...DYING,
    faults: ['crash of caller', 'crash of caller', 'crash with caller'],
    endsAtOnce: true,
    sketch: [op('call', { key: 'fixed', via: 2 }, WRITE, op('nap', { ms: 7000 }), THROW)],
  },
  {
    name: 'the repeat of a call whose actor is deleted',
    features: ['read'],
    faults: ['deletion of actor'],
    sketch: [op('call', { key: 'fixed', again: 'failed' }, WRITE)],
  },
]
