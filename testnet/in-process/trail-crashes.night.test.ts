// Methods that write to other actors, with a crash or a deployment at each of their records.

import { expect, test } from 'vitest'
import { Actor } from '../../node/api/actor.ts'
import type { Workflow } from '../../node/api/workflow-types.ts'
import { everyCrash, type TestMesh } from './index.ts'

class Stock extends Actor {
  static readonly options = { methods: { left: { read: true } } } as const
  override state = { left: 1 }
  left() {
    return this.state.left
  }
  take() {
    this.state.left--
  }
}

class Desk extends Actor {
  static readonly options = {
    retry: { attempts: 3, delayMs: 100 },
    methods: { results: { read: true } },
  } as const
  override state = { results: [] as string[] }
  results() {
    return this.state.results
  }
  async book() {
    this.state.results.push(await this.#book())
  }
  async #book(): Promise<string> {
    const stock = this.context.actor(Stock, 'a')
    if ((await stock.left()) === 0) return 'sold out'
    await stock.take()
    return 'booked'
  }
  async fail() {
    await this.context.actor(Stock, 'a').take()
    throw new Error('no paper')
  }
  async relay(method: Method) {
    await this.context.actor(Desk, 'one')[method]()
  }
  later(method: Method) {
    this.schedule.after(0, this[method])
  }
  inStep(method: Method) {
    this.workflows.start('one', this._inStep, method)
  }
  async _inStep(flow: Workflow, method: Method) {
    await flow.step('book', () => this.context.actor(Desk, 'one')[method]())
  }
}

type Method = 'book' | 'fail'

const WAYS = {
  call: (mesh, method) => mesh.actor(Desk, 'one')[method](),
  'keyed call': (mesh, method) => mesh.actor(Desk, 'one').with({ idempotencyKey: 'k' })[method](),
  'nested call': (mesh, method) => mesh.actor(Desk, 'front').relay(method),
  send: (mesh, method) => mesh.actor(Desk, 'one').send[method](),
  'call below a send': (mesh, method) => mesh.actor(Desk, 'front').send.relay(method),
  alarm: (mesh, method) => mesh.actor(Desk, 'one').later(method),
  step: (mesh, method) => mesh.actor(Desk, 'front').inStep(method),
} satisfies Record<string, (mesh: TestMesh, method: Method) => Promise<unknown>>
const ways = Object.keys(WAYS) as (keyof typeof WAYS)[]

test.for(ways)('the %s books the last seat, or nothing happens', async (way) => {
  await everyCrash({ actors: { Desk, Stock } }, async (mesh, crash) => {
    await WAYS[way](mesh, 'book').catch((error) => crash?.endsWith('with caller') || Promise.reject(error))
    await mesh.advance('1m')
    const left = await mesh.actor(Stock, 'a').left()
    const isUntouched = left === 1 && crash?.endsWith('with caller')
    expect([left, await mesh.actor(Desk, 'one').results()]).toEqual(isUntouched ? [1, []] : [0, ['booked']])
  })
})

test.for(ways)(
  '[throw-after-effect-is-final]: the %s that throws after its write has written once',
  async (way) => {
    await everyCrash({ actors: { Desk, Stock } }, async (mesh, crash) => {
      await WAYS[way](mesh, 'fail').catch(() => {})
      await mesh.advance('1m')
      expect(crash?.endsWith('with caller') ? [0, 1] : [0]).toContain(await mesh.actor(Stock, 'a').left())
    })
  },
)
