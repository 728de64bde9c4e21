// Ordinary JavaScript in workflows: variables that change around updates, and programs that no check may refuse.

import { expect, onTestFinished, test } from 'vitest'
import { Actor, type Step, snapshot, type Workflow } from '../../node/index.ts'
import { createTestMesh, everyCrash, type TestMesh } from './index.ts'

const initial = () => ({
  text: '',
  count: 0,
  at: 0,
  rows: [{ n: 1 }, { n: 2 }],
  byId: new Map<number, string>(),
})
type State = ReturnType<typeof initial>
type Code = (flow: Workflow, page: Page) => Promise<unknown>
let code: Code
let method: (state: State) => unknown

class Page extends Actor<State> {
  static readonly options = { readOnly: ['look'] }
  override state = initial()
  start(): void {
    this.workflows.start('w', this._work)
  }
  async call(): Promise<void> {
    await method(this.state)
  }
  look() {
    return { ...this.state, open: this.workflows.list().map(({ status, error }) => error ?? status) }
  }
  _work(flow: Workflow): Promise<unknown> {
    return code(flow, this)
  }
}

async function begin(first: Code, given?: TestMesh) {
  const mesh = given ?? (await createTestMesh({ actors: { Page }, log() {}, patienceMs: 10 }))
  if (given === undefined) onTestFinished(() => mesh.close())
  code = first
  const page = mesh.actor(Page, 'a')
  await page.start()
  await mesh.settle()
  return { mesh, page }
}

/** A step whose updates the test makes. */
async function streaming() {
  const over = Promise.withResolvers<void>()
  let update!: (change: (state: State) => unknown) => void
  const { mesh, page } = await begin((flow, page) =>
    flow.step(
      'stream',
      (step) => {
        update = (change) => step.update(() => change(page.state))
        return over.promise
      },
      { attempts: 1 },
    ),
  )
  const call = (work: typeof method) => {
    method = work
    return page.call()
  }
  const end = async () => {
    over.resolve()
    await mesh.advance('1s')
    return page.look()
  }
  return { update, call, end }
}

test('[update-runs-at-once]: parallel steps use buffers, counters and one object again and again', async () => {
  let runs = 0
  const { page } = await begin((flow, page) => {
    const stream = async (id: number, tokens: number, { update }: Step): Promise<void> => {
      const row = { n: 0 }
      for (; row.n < tokens; row.n++) {
        let buffer = 'x'
        update(() => page.state.byId.set(id, (page.state.byId.get(id) ?? '') + buffer))
        update(() => id === 0 && page.state.rows.push(row))
        update(() => update(() => (page.state = { ...snapshot(page.state), count: ++runs })))
        buffer = ''
        await undefined
      }
    }
    return Promise.all([3, 200].map((tokens, id) => flow.step(`${id}`, (step) => stream(id, tokens, step))))
  })
  const { byId, rows, count, open } = await page.look()
  expect([open, count, ...byId.values()]).toEqual([[], 203, 'xxx', 'x'.repeat(200)])
  expect(rows.map(({ n }) => n)).toEqual([1, 2, 0, 1, 2])
})

test('[update-runs-at-once]: a method sees the updates before it, and later ones see its change', async () => {
  const { update, call, end } = await streaming()
  const tokens = ['a', 'b']
  update((state) => (state.text += tokens.shift()))
  await call((state) => (state.text = state.text.toUpperCase()))
  update((state) => (state.text += tokens.shift()))
  expect(await end()).toMatchObject({ text: 'Ab', open: [] })
})

test('[update-checks-read-set]: those during a method come after it, and run again only if they have read what it changed', async () => {
  const { update, call, end } = await streaming()
  const tokens = ['a', 'b']
  await call((state) => {
    Object.assign(state, { count: 10, at: 1 })
    update((state) => state.count++)
    update((state) => Object.assign(state, { text: state.text + tokens.shift(), at: 2 }))
    update((state) => state.rows.unshift({ n: state.count }))
    update((state) => state.byId.set(state.rows[0]!.n, ''))
  })
  const throwing = call((state) => {
    state.text = 'lost'
    update((state) => (state.text += tokens.shift()))
    throw new Error('boom')
  })
  await expect(throwing).rejects.toThrow('boom')
  expect(await end()).toMatchObject({ text: 'ab', count: 11, at: 2, byId: new Map([[11, '']]), open: [] })
})

test('[update-rerun-must-match]: one that cannot run again fails its workflow', async () => {
  const { update, call, end } = await streaming()
  await call((state) => {
    let buffer = 'a'
    update((state) => (state.text += buffer))
    buffer = ''
    state.text = 'method'
  })
  expect(await end()).toMatchObject({ text: 'method', open: [expect.stringContaining('Give it constants')] })
})

test('an update that throws changes nothing, and ends its attempt', async () => {
  const { update, end } = await streaming()
  update((state) => state.count++)
  update((state) => state.rows[++state.count]!.n)
  update((state) => state.count++)
  expect(await end()).toMatchObject({ count: 1, open: [expect.stringContaining('TypeError')] })
})

test.each<[string, Code]>([
  [
    'branches that each read, change and store a row',
    (flow, page) =>
      Promise.all([
        flow.until('both', () => page.state.rows.every(({ n }) => n > 10)),
        ...[0, 1].map(async (at) => {
          const row = await flow.turn(`read ${at}`, () => page.state.rows[at]!)
          row.n += 10
          await flow.turn(`write ${at}`, () => void page.state.rows.splice(at, 1, row))
          await flow.step(`tell ${at}`, () => {})
        }),
      ]),
  ],
  [
    'a change of what was taken out of the state',
    async (flow, page) => {
      const row = await flow.turn('take', () => page.state.rows.shift()!)
      row.n++
      await flow.step('use', () => Promise.race([row.n]))
    },
  ],
  [
    'workers that share a list of jobs, some of which fail',
    (flow) => {
      const jobs = [3, 1, 2, 4]
      const work = async (): Promise<void> => {
        for (let n = jobs.shift(); n !== undefined; n = jobs.shift()) {
          await flow.sleep(`rest ${n}`, n * 100)
          await flow
            .step(`job ${n}`, () => n! > 2 || Promise.reject(new Error('no')), { attempts: 1 })
            .catch(() => flow.turn(`failed ${n}`, () => {}))
        }
      }
      return Promise.all([work(), work()])
    },
  ],
])('no crash makes a check refuse %s', async (_, right) => {
  await everyCrash({ actors: { Page } }, async (mesh) => {
    const { page } = await begin(right, mesh)
    await mesh.advance('1m')
    expect((await page.look()).open).toEqual([])
  })
})

test('what a turn has moved within the state is still a copy', async () => {
  const { page } = await begin(async (flow, page) => {
    const row = await flow.turn(
      'take',
      () => Object.assign(page.state, { row: page.state.rows.shift()! }).row,
    )
    row.n++
  })
  expect((await page.look()).open).toEqual([expect.stringContaining('it is a copy')])
})
