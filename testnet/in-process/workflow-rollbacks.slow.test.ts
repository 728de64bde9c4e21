// A release adds operations to a workflow, and is rolled back while the workflow is in them.

import { expect, onTestFinished, test } from 'vitest'
import { Actor, PublicError, type Workflow } from '../../node/index.ts'
import { createTestMesh } from './index.ts'

const DAY = 86_400_000
const ADDED = { added: true }

/** What a release does between paying and shipping. */
type Between = (flow: Workflow, order: Actor) => Promise<unknown>
/** What has happened outside the mesh. */
let world: string[]

const does = (what: string) => () => void world.push(what)
const nothing: Between = async () => {}
const hangs = (): Promise<never> => new Promise(() => {})
const isDown = (): never => {
  throw new Error('down')
}
const refuses = (): never => {
  throw new PublicError('REFUSED')
}

class Counter extends Actor {
  override state = { count: 0 }
  add(): number {
    return ++this.state.count
  }
}

const release = (between: Between) =>
  class Order extends Actor {
    place(): void {
      this.workflows.start('w', this._fulfil)
    }
    cancel(): void {
      this.workflows.cancel('w')
    }
    async _fulfil(flow: Workflow): Promise<void> {
      try {
        await flow.step('pay', does('pay'))
        await between(flow, this)
        await flow.step('ship', does('ship'))
        await flow.sleep('rest', 2 * DAY)
        await flow.turn('close', does('close'))
      } catch {
        await flow.step('refund', does('refund'), { cancellable: false })
        await flow.sleep('grace', 2 * DAY, { cancellable: false })
        await flow.turn('drop', does('drop'), { cancellable: false })
      }
    }
  }

/** One peer, so that the release which follows a deployment is the first to see the workflow. */
async function begin(between: Between) {
  world = []
  const Order = release(between)
  const mesh = await createTestMesh({ peers: 1, actors: { Order, Counter }, log() {}, patienceMs: 10 })
  onTestFinished(() => mesh.close())
  const order = mesh.actor(Order, 'a')
  await order.place()
  await mesh.settle()
  const { admin } = mesh.node
  return {
    mesh,
    order,
    deploy: async (next: Between) => {
      await mesh.deploy({ actors: { Order: release(next), Counter } })
      await mesh.advance('1m')
    },
    waitsFor: async () =>
      (await admin.workflows.list()).workflows.flatMap(({ waitsFor }) => waitsFor.map(({ name }) => name)),
    end: async () => {
      await mesh.advance('3 days')
      return [world.join(), ...(await admin.deadLetters.list()).map(({ cause }) => cause)]
    },
  }
}

const ONE_A_DAY = { ...ADDED, limit: { name: 'scans', perSecond: 1 / 86_400 } }
const race = (flow: Workflow, limitMs: number) =>
  flow.race('review', {
    approved: () => flow.until('approval', () => false, ADDED),
    late: () => flow.sleep('limit', limitMs, ADDED),
  })

test.each<[string, Between]>([
  ['a running step', (flow) => flow.step('scan', hangs, ADDED)],
  [
    'a step that waits for its retry',
    (flow) => flow.step('scan', isDown, { ...ADDED, delayMs: DAY, maxDelayMs: DAY }),
  ],
  [
    'a step that waits for its limit',
    (flow) => flow.step('one', () => {}, ONE_A_DAY).then(() => flow.step('two', () => {}, ONE_A_DAY)),
  ],
  ['a sleep', (flow) => flow.sleep('cool off', DAY, ADDED)],
  ['an until', (flow) => flow.until('approval', () => false, { ...ADDED, timeoutMs: DAY })],
  [
    'a sleep after a turn',
    (flow) => flow.turn('note', () => {}, ADDED).then(() => flow.sleep('z', DAY, ADDED)),
  ],
  ['a race', (flow) => race(flow, DAY)],
  ['a sleep after a race', (flow) => race(flow, 0).then(() => flow.sleep('z', DAY, ADDED))],
  [
    'the rest after an error that it has ignored',
    (flow) => flow.step('scan', refuses, ADDED).catch(() => {}),
  ],
])('[added-name-may-go], [left-out-name-rests]: a workflow in %s goes on without it', async (_, between) => {
  const { mesh, deploy, waitsFor, end } = await begin(between)
  await deploy(nothing)
  expect(await waitsFor()).toEqual(['rest'])
  await mesh.advance('1h')
  let starts = 0
  mesh.on('actor:activated', () => starts++)
  await mesh.advance('30h')
  expect(starts).toBe(0)
  expect(await end()).toEqual(['pay,ship,close'])
})

test('an added step that ends while its host leaves is no obstacle', async () => {
  const scanned = Promise.withResolvers<void>()
  const { mesh, deploy, end } = await begin((flow) => flow.step('scan', () => scanned.promise, ADDED))
  const left = mesh.peer(0).leave()
  scanned.resolve()
  await left
  expect(world).toEqual(['pay'])
  await deploy(nothing)
  expect(await end()).toEqual(['pay,ship,close'])
})

test('an operation that was added behind the workflow may go, too', async () => {
  const { deploy, end } = await begin(nothing)
  await deploy((flow) => flow.sleep('cool off', DAY, ADDED))
  await deploy(nothing)
  expect(await end()).toEqual(['pay,ship,close'])
})

test('a workflow that was cancelled in an added operation ends its undoing', async () => {
  const { mesh, order, deploy, end } = await begin((flow) => flow.sleep('cool off', DAY, ADDED))
  await order.cancel()
  await mesh.settle()
  await deploy(nothing)
  expect(await end()).toEqual(['pay,refund,drop'])
})

test('[left-out-name-rests]: if the release comes back, the step continues, and its calls take effect once', async () => {
  const scan: Between = (flow, order) =>
    flow.step(
      'scan',
      async ({ attempt }) => {
        world.push(`scan ${await order.context.actor(Counter, 'scans').add()}`)
        if (attempt === 1) await hangs()
      },
      ADDED,
    )
  const { deploy, end } = await begin(scan)
  await deploy(nothing)
  await deploy(scan)
  expect(await end()).toEqual(['pay,scan 1,ship,scan 1,close'])
})

test.each<[string, Between, string]>([
  ['an error', (flow) => flow.step('scan', refuses, ADDED), 'pay,refund'],
  [
    'a time-out',
    async (flow) => {
      await flow.until('scan', () => false, { ...ADDED, timeoutMs: 0 })
      await flow.step('return', does('return'), ADDED)
      await flow.sleep('z', DAY, ADDED)
    },
    'pay,return',
  ],
])(
  '[added-name-may-go]: a workflow that handles %s of an added name does not ship',
  async (_, between, seen) => {
    const { deploy, end } = await begin(between)
    await deploy(nothing)
    expect(await end()).toEqual([seen, expect.stringContaining('this workflow has "scan"')])
  },
)

test('[changed-code-must-fit]: a rename is noticed once a release has removed the option', async () => {
  const { deploy, end } = await begin((flow) => flow.sleep('cool off', DAY, ADDED))
  await deploy((flow) => flow.sleep('cool off', DAY))
  await deploy((flow) => flow.sleep('renamed', DAY))
  expect(await end()).toEqual(['pay', expect.stringContaining('this workflow has "cool off"')])
})

const scanAs = (name: string): Between => {
  return (flow) => flow.step(name, does(name), ADDED).then(() => flow.sleep('cool off', DAY, ADDED))
}
const waitAs = (name: string): Between => {
  return (flow) => flow.sleep(name, DAY, ADDED)
}

test.each<[string, Between, (name: string) => Between, string]>([
  ['a step that has ended', scanAs('scan'), scanAs, 'pay,scan,renamed'],
  ['an open sleep', waitAs('scan'), waitAs, 'pay'],
])(
  '[added-name-has-a-place]: the rename of %s fails, also after a restart',
  async (_, first, named, seen) => {
    const { deploy, end } = await begin(first)
    await deploy(named('renamed'))
    await deploy(named('renamed'))
    expect(await end()).toEqual([seen, expect.stringContaining('asks for "renamed" instead')])
  },
)

test('[added-name-has-a-place]: so does the rename of a step that was added behind the workflow', async () => {
  const { deploy, end } = await begin(nothing)
  for (const name of ['scan', 'renamed']) await deploy((flow) => flow.step(name, does(name), ADDED))
  expect(await end()).toEqual(['pay,ship,scan,renamed', expect.stringContaining('this workflow has "scan"')])
})

const added = (...names: string[]): Between => {
  return async (flow) => {
    for (const name of names)
      await (name === 'wait' ? flow.sleep(name, DAY, ADDED) : flow.step(name, does(name), ADDED))
  }
}

test.each<[string, Between[], string]>([
  ['an insertion before it', [added('scan', 'wait'), added('weigh', 'scan', 'wait')], 'scan,weigh'],
  ['a rollback to an older one', [added('weigh', 'scan', 'wait'), added('scan', 'wait')], 'weigh,scan'],
  [
    'a rollback to a later one',
    [added('weigh', 'scan', 'wait'), added('scan', 'wait', 'pack')],
    'weigh,scan,pack',
  ],
])('[added-name-has-a-place]: %s is no rename', async (_, [first, next], seen) => {
  const { mesh, deploy, end } = await begin(first!)
  await deploy(next!)
  await deploy(next!)
  await mesh.advance('1 day')
  expect(await end()).toEqual([`pay,${seen},ship,close`])
})
