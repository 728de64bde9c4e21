// Open work goes on without a call, wherever and whenever its actor fell asleep.

import { expect, onTestFinished, test } from 'vitest'
import { Actor, type ActorClasses, type Workflow } from '../../node/index.ts'
import { createTestMesh } from './index.ts'

const HOUR = 3_600_000
const NAMES = ['a', 'b', 'c', 'd', 'e', 'f']
let done: string[]

async function meshOf(actors: ActorClasses) {
  done = []
  const mesh = await createTestMesh({ actors, log() {}, patienceMs: 10 })
  onTestFinished(() => mesh.close())
  return mesh
}

class Sleeper extends Actor<{ isAway: boolean }> {
  static readonly options = { idleMs: 2000, retry: { delayMs: HOUR, maxDelayMs: HOUR } }
  override state = { isAway: false }
  begin(how: string): void {
    if (how === 'alarm') this.schedule.after(HOUR, this.end, how, 0)
    else if (how === 'failed alarm') this.schedule.after(0, this.end, how, Date.now() + HOUR / 2)
    else if (how === 'failed send')
      void this.context.actor(Sleeper, this.context.name).send.end(how, Date.now() + HOUR / 2)
    else this.workflows.start('w', this._work, how)
  }
  end(how: string, notBefore: number): void {
    if (Date.now() < notBefore) throw new Error('not yet')
    done.push(how)
  }
  async _work(flow: Workflow, how: string): Promise<void> {
    if (how === 'sleep') await flow.sleep('wait', HOUR)
    if (how === 'short sleep') await flow.sleep('wait', 5000)
    if (how === 'time-out') await flow.until('wait', () => false, { timeoutMs: HOUR })
    if (how === 'retry')
      await flow.step('wait', ({ attempt }) => attempt > 1 || Promise.reject(new Error('down')))
    if (how === 'slow step') await flow.step('wait', ({ attempt }) => attempt > 1 || new Promise(() => {}))
    if (how === 'next step')
      await flow.step('wait', () => new Promise(() => {}), { timeoutMs: 1500, attempts: 1 }).catch(() => {})
    if (how === 'state') await flow.until('wait', () => this._isReady())
    await flow.step('end', () => done.push(how))
  }
  _isReady(): boolean {
    return this.state.isAway
  }
}

test('[due-time-from-tasks]: work that falls asleep while its peer leaves is done all the same', {
  tags: 'night',
}, async () => {
  const mesh = await meshOf({ Sleeper })
  const ways = [
    'slow step',
    'next step',
    'sleep',
    'short sleep',
    'time-out',
    'retry',
    'alarm',
    'failed alarm',
    'failed send',
  ]
  const all = ways.flatMap((how) => NAMES.map(() => how))
  await Promise.all(all.map((how, n) => mesh.actor(Sleeper, `${n}`).begin(how)))
  const host = mesh.hostOf(mesh.actor(Sleeper, '0'))
  await mesh.restart(host)
  await mesh.advance(2 * HOUR)
  expect(done.toSorted()).toEqual(all.toSorted())
})

test('an until sees what onDeactivate has changed, and hooks alone keep no actor awake', async () => {
  let ends = 0
  class Leaver extends Sleeper {
    protected override onDeactivate(): void {
      Object.assign(this.state, { isAway: this.context.name === 'a', ends: ++ends })
    }
  }
  const mesh = await meshOf({ Leaver })
  for (const name of ['a', 'b']) await mesh.actor(Leaver, name).begin('state')
  for (let n = 0; n < 5; n++) await mesh.advance('5s')
  expect({ done, ends }).toEqual({ done: ['state'], ends: 4 })
})

test.each(['one by one', 'after a crash'])(
  'a release that starts %s reaches workflows that sleep',
  async (how) => {
    class Mended extends Sleeper {
      override _isReady(): boolean {
        return true
      }
    }
    const mesh = await meshOf({ Sleeper })
    for (const name of NAMES) await mesh.actor(Sleeper, name).begin('state')
    await mesh.advance(HOUR)
    if (how === 'after a crash') await mesh.crash(...mesh.peers)
    await mesh.deploy({ actors: { Sleeper: Mended } })
    await mesh.advance('1m')
    expect(done).toHaveLength(NAMES.length)
  },
)
