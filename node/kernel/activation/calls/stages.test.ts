import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { InvariantError } from '../../../../mesh/invariant.ts'
import {
  advance,
  awaitMove,
  awaitsMove,
  type CallStage,
  isRunning,
  NEXT_STAGES,
  type Staged,
} from './stages.ts'

const STAGES = Object.keys(NEXT_STAGES) as CallStage[]
const gate = (): void => {}

function callIn(stage: CallStage): Staged {
  if (stage === 'running' || stage === 'parked') return { stage, runsSince: 1 }
  return stage === 'answering' ? { stage, gate } : { stage }
}

function moveTo(call: Staged, stage: CallStage): void {
  if (stage === 'running') advance(call, stage, 2)
  else if (stage === 'answering') advance(call, stage, gate)
  else advance(call, stage)
}

/** `x`: the stage of the row may be followed by the stage of the column. The columns have the order of the rows. */
// biome-ignore format: a table
const ALLOWED: Readonly<Record<CallStage, string>> = {
  ready:     '. x x . . x x x',
  queued:    'x . . . . . . .',
  running:   '. . . x x . . .',
  parked:    '. . . . x . . .',
  ended:     'x . . . . x x x',
  retrying:  '. . x . . . x x',
  recorded:  '. . . . . . . x',
  answering: '. . . . . . . .',
}

test.each(STAGES)('[call-ends-once] a call that is %s makes only its own transitions', (from) => {
  const marks = ALLOWED[from].split(' ')
  for (const [column, to] of (Object.keys(ALLOWED) as CallStage[]).entries()) {
    const call = callIn(from)
    if (marks[column] === 'x') {
      moveTo(call, to)
      expect(call).toEqual(to === 'running' ? { stage: to, runsSince: 2 } : callIn(to))
    } else {
      expect(() => moveTo(call, to), to).toThrow(InvariantError)
      expect(call).toEqual(callIn(from))
    }
  }
})

test('a call awaits a move if it is parked, or if its claim does', () => {
  const [running, claiming, parked] = [callIn('running'), callIn('running'), callIn('parked')]
  awaitMove(claiming)
  expect([running, claiming, parked].filter(isRunning).map(awaitsMove)).toEqual([false, true, true])
})

test('the diagram in ARCHITECTURE.md has exactly the transitions of the table', () => {
  const page = readFileSync(new URL('../../../../ARCHITECTURE.md', import.meta.url), 'utf8')
  const section = page.split('\n## ').find((text) => text.startsWith("A call's stages")) ?? ''
  const drawn = section
    .split('\n')
    .filter((line) => line.includes('─▶'))
    .flatMap((line) => {
      const [path = ''] = line.trim().split('   ') // A remark follows after a gap.
      const steps = path.split(' ─▶ ').map((step) => step.split(', '))
      return steps.flatMap((froms, at) =>
        froms.flatMap((from) => (steps[at + 1] ?? []).map((to) => `${from} ${to}`)),
      )
    })
  const allowed = STAGES.flatMap((from) => NEXT_STAGES[from].map((to) => `${from} ${to}`))
  expect(new Set(drawn)).toEqual(new Set(allowed))
})
