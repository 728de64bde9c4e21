// Ordinary JavaScript in workflows: variables that change around updates, frozen copies, and programs that must work.

import { expect, onTestFinished, test } from 'vitest'
import { Actor, type Step, snapshot, type Workflow } from '../../node/index.ts'
import { sweep } from '../../test/sweep.ts'
import { createTestMesh, everyCrash, type TestMesh } from './index.ts'

const initial = () => ({
  text: '',
  count: 0,
  at: 0,
  rows: [{ n: 1 }, { n: 2 }],
  byId: new Map<number, string>(),
})
type State = ReturnType<typeof initial>
type Code = (flow: Workflow, page: Page, given: State) => Promise<unknown>
let code: Code
let method: (state: State) => unknown

class Page extends Actor<State> {
  static readonly options = { methods: { look: { read: true } } }
  override state = initial()
  start(): void {
    this.workflows.start('w', this._work, this.state)
  }
  async call(): Promise<void> {
    await method(this.state)
  }
  look() {
    return { ...this.state, open: this.workflows.list().map(({ status, error }) => error ?? status) }
  }
  _work(flow: Workflow, given: State): Promise<unknown> {
    return code(flow, this, given)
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

test('[update-runs-at-once]: parallel steps use buffers and counters again and again', async () => {
  let runs = 0
  const { page } = await begin((flow, page) => {
    const stream = async (id: number, tokens: number, { update }: Step): Promise<void> => {
      const row = { n: 0 }
      for (; row.n < tokens; row.n++) {
        let buffer = 'x'
        update(() => page.state.byId.set(id, (page.state.byId.get(id) ?? '') + buffer))
        update(() => id === 0 && page.state.rows.push({ ...row }))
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

sweep<[string, Code]>([
  [
    'branches that each read, change and store a row',
    (flow, page) =>
      Promise.all([
        flow.until('both', () => page.state.rows.every(({ n }) => n > 10)),
        ...[0, 1].map(async (at) => {
          const row = snapshot(await flow.turn(`read ${at}`, () => page.state.rows[at]!))
          row.n += 10
          await flow.turn(`write ${at}`, () => void page.state.rows.splice(at, 1, row))
          await flow.step(`tell ${at}`, () => {})
        }),
      ]),
  ],
  [
    'a clone of a result, and a race inside a step',
    async (flow, page) => {
      const row = structuredClone(await flow.turn('take', () => page.state.rows.shift()!))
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

const mixed = () => ({
  rows: Array.from({ length: 5000 }, (_, n) => ({ n })),
  byId: new Map([[1, { n: 1 }]]),
  tags: new Set(['a']),
  day: new Date(0),
  bytes: new Uint8Array(100_000),
})
type Mixed = ReturnType<typeof mixed>
const CHANGES = Object.entries<(value: Mixed) => unknown>({
  'a field': ({ rows }) => rows[4999]!.n++,
  'a new field': ({ rows }) => Object.assign(rows[0]!, { done: true }),
  'a list': ({ rows }) => rows.pop(),
  'a Map': ({ byId }) => byId.set(2, { n: 2 }),
  'a value in a Map': ({ byId }) => byId.get(1)!.n++,
  'a Set': ({ tags }) => tags.clear(),
  'a Date': ({ day }) => day.setFullYear(2000),
  bytes: ({ bytes }) => bytes[99_999]!++,
})
const REFUSED = [expect.stringContaining('frozen copies')]

test.each(CHANGES)('[copies-are-frozen]: a change of %s fails the workflow at once', async (_, change) => {
  const { mesh } = await begin(async () => {})
  for (const place of ['method', 'step', 'turn'] as const) {
    let runs = 0
    const { page } = await begin(async (flow) => {
      const result = await flow.step('get', mixed)
      const work = () => void (++runs && change(result))
      await (place === 'method' ? work() : flow[place]('change', work))
    }, mesh)
    await mesh.advance('1m')
    expect([place, runs, (await page.look()).open]).toEqual([place, 1, REFUSED])
  }
})

test('[copies-are-frozen]: so does a change of an argument', async () => {
  const { page } = await begin((flow, _, given) => flow.turn('count', () => given.count++))
  expect((await page.look()).open).toEqual(REFUSED)
})

test('a frozen value can be passed on, and changed through the state once it is there', async () => {
  const { page } = await begin(async (flow, page, given) => {
    const first = await flow.step('get', mixed)
    const result = await flow.step('pass on', () => first)
    await flow.turn('keep', () => {
      page.state = given
      page.state.count++
    })
    await flow.turn('change', () => {
      const { kept } = Object.assign(page.state, { kept: { ...result } })
      for (const [, change] of CHANGES) change(kept)
      page.state.rows.push(result.rows[7]!)
      page.state.rows.at(-1)!.n++
    })
  })
  const kept = mixed()
  for (const [, change] of CHANGES) change(kept)
  expect(await page.look()).toMatchObject({ kept, count: 1, rows: [{ n: 1 }, { n: 2 }, { n: 8 }], open: [] })
})

test.each<[string, (state: State) => unknown]>([
  ["gave '', which could mean both", (state) => state.text],
  ['gave 0, which could mean both', (state) => state.byId.size],
  ['changed the state and gave false', (state) => state.rows.shift()?.n === 2],
  ['changed the state and gave null', (state) => state.rows.shift() && null],
])('a wait fails its workflow if its condition %s', async (why, condition) => {
  const { page } = await begin(async (flow, page) => {
    await flow.until('approval', () => condition(page.state)).catch(() => {})
    await flow.turn('pay', () => page.state.count++)
  })
  expect(await page.look()).toMatchObject({ ...initial(), open: [expect.stringContaining(why)] })
})

test('a wait goes on with a 0 that it has taken, and with any value in an object', async () => {
  const { page } = await begin(async (flow, page) => {
    const taken = await flow.until('taken', () => page.state.rows.shift()!.n - 1)
    const { value } = await flow.until('wrapped', () => ({ value: page.state.text }))
    await flow.turn('end', () => (page.state.text = JSON.stringify([taken, value])))
  })
  expect(await page.look()).toMatchObject({ text: '[0,""]', rows: [{ n: 2 }], open: [] })
})
