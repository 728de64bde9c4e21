// A method or a step runs again, and makes the same calls. Those of its earlier run may still be under way.

import { expect, test } from 'vitest'
import type { PeerId } from '../mesh/ids.ts'
import type { Workflow } from '../node/api/workflow-types.ts'
import type { SentFrame } from './actor-mesh.ts'
import { meshOf, watch } from './actor-stage.ts'
import { Ledger } from './ledger.ts'
import { SIM_ISOLATION } from './sim-worker.ts'

class Asking extends Ledger {
  /** Changes nothing until `a` has the token a2. */
  ask(): Promise<unknown> {
    return this.context.actor('Ledger', 'a').addAfter!('a3', 'a2')
  }
  async askAndRead(): Promise<unknown> {
    const b = this.context.actor('Ledger', 'b').with({ timeoutMs: 300 })
    return (await Promise.all([this.ask(), b.size!()]))[0]
  }
  askInStep(): void {
    this.workflows.start('asking', this._ask)
  }
  async _ask(flow: Workflow): Promise<void> {
    const answer = await flow.step('ask', () => this.ask(), { timeoutMs: 1000 })
    await flow.turn('note', () => this.add(`heard ${answer}`))
  }
  pay(): Promise<unknown> {
    const a = this.context.actor('Ledger', 'a').with({ timeoutMs: 1000 })
    return a.add!('paid').catch((error) => error.executed)
  }
}

class AskingInThread extends Asking {
  static override readonly options = { ...Ledger.options, isolation: SIM_ISOLATION }
}

/** `asking` calls `a` and `b`, each on its own peer. Of its first call to `a`, all frames of that kind are held back. */
async function stage(kind: 'call' | 'answer', type = Asking) {
  const at = await meshOf(5, { types: { Ledger: type } })
  const [zero, one, two, three] = at.ids as [PeerId, PeerId, PeerId, PeerId]
  await at.place('a', one, 'a1')
  await at.place('b', zero, 'b1')
  await at.place('asking', three, 'first')
  const held: SentFrame[] = []
  let first: string | undefined
  at.onFrame = (sent) => {
    const { from, to, frame } = sent
    if (frame.kind === 'call' && from === three && frame.actor === 'Ledger/a') first ??= frame.token
    if (frame.kind === 'cancel') return kind !== 'call'
    if (frame.kind !== kind || frame.token !== first || ![from, to].includes(three)) return true
    held.push(sent)
    return false
  }
  const kill = () => watch(at.runtimes.get(zero)!.restart('Ledger', 'asking', { force: true }))
  /** Prepares `a` so that the first call would change it now, and gives that call its chance. */
  const expectNoEffect = async (chance: () => unknown = () => at.move('a', two)): Promise<void> => {
    await at.call(one, 'a', 'add', 'a2')
    await chance()
    at.mesh.network.heal()
    await at.mesh.clock.run(10_000)
    expect(await at.tokens(zero, 'a')).toEqual(['a1', 'a2'])
  }
  const askInStep = async (): Promise<void> => {
    await at.call(zero, 'asking', 'askInStep')
    await at.mesh.clock.run(2000)
    expect(await at.tokens(zero, 'asking')).toEqual(['first', 'heard false'])
  }
  return { at, zero, one, three, held, kill, askInStep, expectNoEffect }
}

test.each([
  ['killed', Asking],
  ['killed in its thread', AskingInThread],
  ['cut off', Asking],
])(
  '[abandoned-run-stops-calling]: the call of a run that was %s does not follow its target',
  async (how, type) => {
    const { at, zero, three, held, kill, expectNoEffect } = await stage('answer', type)
    const call = at.send(zero, 'asking', 'ask')
    await at.mesh.until('the first run has asked', () => held.length > 0)
    if (how === 'cut off') at.split([three], at.others(three))
    else kill()
    expect(await at.mesh.await(call, 90_000)).toBe(false)
    await expectNoEffect()
  },
)

test.each([
  ['a step', Asking],
  ['a step in a thread', AskingInThread],
])('[abandoned-run-stops-calling]: nor does the call of a failed attempt of %s', async (_, type) => {
  const { askInStep, expectNoEffect } = await stage('answer', type)
  await askInStep()
  await expectNoEffect()
})

test('[abandoned-run-stops-calling]: nor does the call of an interrupted run with a key', async () => {
  const { at, zero, expectNoEffect } = await stage('answer')
  const call = () =>
    at.mesh.await(at.runtimes.get(zero)!.call('Ledger', 'asking', 'askAndRead', [], { idempotencyKey: 'k' }))
  const passes = at.onFrame
  at.onFrame = (sent) => passes(sent) && !(sent.frame.kind === 'call' && sent.frame.method === 'size')
  await expect(call()).rejects.toThrow('Ledger/b')
  at.onFrame = passes
  expect(await call()).toBe(false)
  await expectNoEffect()
})

test('[cache-unwritten-answers]: the call of an attempt that takes too long does not run after that of the next attempt', async () => {
  const { at, one, held, askInStep, expectNoEffect } = await stage('call')
  await askInStep()
  await expectNoEffect(() => {
    at.onFrame = () => true
    at.repeat(held[0]!, one)
  })
})

test('[refusal-covers-one-frame]: a second run that cannot reach its target does not hear that nothing was executed', async () => {
  const { at, zero, one, held, kill } = await stage('answer')
  const call = at.send(zero, 'asking', 'pay')
  await at.mesh.until('the first run has paid', () => held.length > 0)
  at.mesh.network.fate = (_from, _to, { kind }) => (kind === 'seal' ? 'lost' : 0)
  at.mesh.kill(one)
  await at.mesh.clock.run(500)
  kill()
  expect(await at.mesh.await(call, 90_000)).toBe('unknown')
  at.mesh.network.fate = undefined
  expect(await at.tokens(zero, 'a')).toEqual(['a1', 'paid'])
})
