import { describe, expect, onTestFinished, test } from 'vitest'
import { Actor, type Workflow } from '../../node/index.ts'
import { createTestMesh, type TestMesh } from './index.ts'

/** The keys that the bank has seen, one for each request. */
let requests: string[] = []
let callIds: string[] = []
/** Where the next run throws. */
let failures: string[] = []

function failAt(where: string): void {
  if (failures[0] === where) throw new Error(`${failures.shift()} is down`)
}

class Shop extends Actor {
  static readonly options = { methods: { atomically: { transaction: true } } }
  override state = { rounds: 0, sold: 0 }
  constructor(_owner?: string) {
    super()
  }
  /** Pays `depth` calls further down. */
  async pay(depth: number, _reference?: string): Promise<void> {
    if (depth > 0) await this.context.actor(Shop, `level ${depth}`).pay(depth - 1)
    else {
      requests.push(this.context.idempotencyKey)
      callIds.push(this.context.callId)
    }
    failAt(depth === 0 ? 'the bank' : `level ${depth}`)
  }
  async withReference(depth: number): Promise<void> {
    const below = this.context.actor(Shop, `below ${depth}`)
    await (depth > 0 ? below.withReference(depth - 1) : below.pay(0, this.context.randomUUID()))
  }
  async withTime(depth: number): Promise<void> {
    const below = this.context.actor(Shop, `below ${depth}`)
    await (depth > 0 ? below.withTime(depth - 1) : below.pay(0, this.context.time.toISOString()))
  }
  atomically(depth: number) {
    return this.pay(depth)
  }
  inAlarm(depth: number) {
    this.schedule.after(0, this.pay, depth)
  }
  inStep(depth: number) {
    this.workflows.start('pay', this._flow, depth)
  }
  async _flow(flow: Workflow, depth: number) {
    await flow.step('pay', () => this.pay(depth))
  }
  async monthly(): Promise<void> {
    if (this.state.rounds === 3) return
    await this.pay(1)
    this.state.rounds++
    return this.checkpoint()
  }
  async twice() {
    await this.pay(1)
    await this.pay(1)
  }
  async visit(...owner: [string] | []) {
    await this.context.actor(Shop, 'new', ...owner).nothing()
    failAt('the mail')
  }
  nothing() {}
  async delegate() {
    const { idempotencyKey } = this.context
    await this.context.actor(Shop, 'keyed').with({ idempotencyKey }).order('write')
  }
  delegateInStep() {
    this.workflows.start('order', this._ordering)
  }
  async _ordering(flow: Workflow) {
    await flow.step('order', ({ key }) =>
      this.context.actor(Shop, 'keyed').with({ idempotencyKey: key }).order('write'),
    )
  }
  sell() {
    return ++this.state.sold
  }
  async order(change: 'write' | 'checkpoint' | 'none'): Promise<string> {
    if (change === 'write') await this.context.actor(Shop, 'stock').sell()
    if (change === 'checkpoint') {
      this.sell()
      return this.checkpoint('none')
    }
    failAt('the mail')
    return 'ordered'
  }
}

async function start(...failing: string[]): Promise<TestMesh> {
  requests = []
  callIds = []
  failures = failing
  const mesh = await createTestMesh({ actors: { Shop }, log() {} })
  onTestFinished(() => mesh.close())
  return mesh
}

async function lettersOf(mesh: TestMesh) {
  await mesh.advance('2 minutes')
  return mesh.node.admin.deadLetters.list()
}

describe.each([1, 3])('at depth %i', (depth) => {
  const ways = {
    send: (mesh: TestMesh) => mesh.actor(Shop, 'top').send.pay(depth),
    alarm: (mesh: TestMesh) => mesh.actor(Shop, 'top').inAlarm(depth),
    step: (mesh: TestMesh) => mesh.actor(Shop, 'top').inStep(depth),
  }

  test.each(
    Object.entries({
      ...ways,
      transaction: (mesh: TestMesh) => mesh.actor(Shop, 'top').send.atomically(depth),
    }),
  )(
    '[keys-follow-the-work]: a %s whose payment has lost its answer pays under the same key',
    async (_, begin) => {
      const mesh = await start('the bank', 'the bank')
      await begin(mesh)
      expect(await lettersOf(mesh)).toEqual([])
      expect([requests.length, new Set(requests).size, new Set(callIds).size]).toEqual([3, 1, 3])
    },
  )

  test('[keys-follow-the-work]: so does the repeat of a keyed call', async () => {
    const mesh = await start('the bank')
    const shop = mesh.actor(Shop, 'top').with({ idempotencyKey: 'order' })
    await expect(shop.pay(depth)).rejects.toThrow('the bank is down')
    await shop.pay(depth)
    expect(requests).toEqual([requests[0], requests[0]])
  })

  test.each(Object.entries(ways))(
    '[used-key-is-a-change]: a %s that throws after its payment is not retried',
    async (_, begin) => {
      const mesh = await start(`level ${depth}`)
      await begin(mesh)
      const letters = await lettersOf(mesh)
      expect([letters.length, requests.length]).toEqual([1, 1])
      await mesh.node.admin.deadLetters.retry([letters[0]!.id], { force: true })
      expect([await lettersOf(mesh), requests]).toEqual([[], [requests[0], requests[0]]])
    },
  )
})

describe('a payment whose argument is a random ID, and whose answer is lost', () => {
  test('is retried under its key by a send, whose IDs stay', async () => {
    const mesh = await start('the bank')
    await mesh.actor(Shop, 'top').send.withReference(0)
    expect([await lettersOf(mesh), requests]).toEqual([[], [requests[0], requests[0]]])
  })

  test('[drawn-id-ends-retries]: is not retried if a nested or a keyed call has drawn that ID', async () => {
    const mesh = await start('the bank', 'the bank')
    await mesh.actor(Shop, 'top').send.withReference(1)
    expect(await lettersOf(mesh)).toHaveLength(1)
    const shop = mesh.actor(Shop, 'top').with({ idempotencyKey: 'order' })
    await expect(shop.withReference(0)).rejects.toThrow('the bank is down')
    await expect(shop.withReference(0)).rejects.toThrow('the bank is down')
    expect(requests).toHaveLength(2)
  })
})

describe.each([0, 1])(
  'a payment at depth %i whose argument is the time, and whose answer is lost',
  (depth) => {
    test('is retried under its key by a send, whose time stays', async () => {
      const mesh = await start('the bank')
      await mesh.actor(Shop, 'top').send.withTime(depth)
      expect([await lettersOf(mesh), requests]).toEqual([[], [requests[0], requests[0]]])
    })

    test('[drawn-id-ends-retries]: is not made again by the repeat of a keyed call, which has a later time', async () => {
      const mesh = await start('the bank')
      const shop = mesh.actor(Shop, 'top').with({ idempotencyKey: 'order' })
      await expect(shop.withTime(depth)).rejects.toThrow('the bank is down')
      await mesh.advance('1 s')
      await expect(shop.withTime(depth)).rejects.toThrow('the bank is down')
      expect(requests).toHaveLength(1)
    })
  },
)

test('equal calls of one work have different keys, also between checkpoints', async () => {
  const mesh = await start()
  await mesh.actor(Shop, 'a').with({ idempotencyKey: 'year' }).monthly()
  await mesh.actor(Shop, 'b').with({ idempotencyKey: 'year' }).twice()
  await mesh.actor(Shop, 'c').monthly()
  expect(new Set(requests).size).toBe(8)
})

test('a retry after a checkpoint keeps the keys of that round', async () => {
  const mesh = await start('the bank', 'the bank')
  await mesh.actor(Shop, 'a').send.monthly()
  expect([await lettersOf(mesh), requests.length, new Set(requests).size]).toEqual([[], 5, 3])
})

test.each([
  [[], 0],
  [['ada'], 1],
] as [[string] | [], number][])(
  'creating an actor with the arguments %j leaves %i dead letters',
  async (owner, letters) => {
    const mesh = await start('the mail')
    await mesh.actor(Shop, 'top').send.visit(...owner)
    expect(await lettersOf(mesh)).toHaveLength(letters)
  },
)

describe('a keyed call that throws', () => {
  test('[changed-call-keeps-key]: after a write, gives each repeat that error', async () => {
    const mesh = await start('the mail')
    const shop = mesh.actor(Shop, 'top').with({ idempotencyKey: 'order' })
    await mesh.actor(Shop, 'top').nothing()
    await expect(shop.order('write')).rejects.toThrow('the mail is down')
    await mesh.crash(mesh.hostOf(shop))
    await expect(shop.order('write')).rejects.toThrow('the mail is down')
    expect(await mesh.actor(Shop, 'stock').sell()).toBe(2)
  })

  test('after a checkpoint, goes on from there in a repeat', async () => {
    const mesh = await start('the mail', 'the mail')
    const shop = mesh.actor(Shop, 'top').with({ idempotencyKey: 'order' })
    await expect(shop.order('checkpoint')).rejects.toThrow('the mail is down')
    await mesh.crash(mesh.hostOf(shop))
    await expect(shop.order('checkpoint')).rejects.toThrow('the mail is down')
    await expect(shop.order('write')).rejects.toMatchObject({ code: 'KEY_REUSED' })
    expect([await shop.order('checkpoint'), await mesh.actor(Shop, 'top').sell()]).toEqual(['ordered', 2])
  })

  test('[changed-call-keeps-key]: also if that call was the first of its actor', async () => {
    const mesh = await start('the mail')
    const shop = mesh.actor(Shop, 'top').with({ idempotencyKey: 'order' })
    await expect(shop.order('write')).rejects.toThrow('the mail is down')
    await mesh.advance('1 hour')
    await expect(shop.order('write')).rejects.toThrow('the mail is down')
    expect(await mesh.actor(Shop, 'stock').sell()).toBe(2)
  })

  test.each(['delegate', 'delegateInStep'] as const)(
    '[force-overrides-kept-error]: runs again in the forced retry of %s',
    async (method) => {
      const mesh = await start('the mail', 'the mail')
      await mesh.actor(Shop, 'top').send[method]()
      for (let retries = 0; retries < 2; retries++) {
        const [letter] = await lettersOf(mesh)
        await mesh.node.admin.deadLetters.retry([letter!.id], { force: true })
      }
      expect([await lettersOf(mesh), await mesh.actor(Shop, 'stock').sell()]).toEqual([[], 4])
    },
  )

  test('[throw-frees-key]: before any change, runs again', async () => {
    const mesh = await start('the mail')
    const shop = mesh.actor(Shop, 'top').with({ idempotencyKey: 'order' })
    await expect(shop.order('none')).rejects.toThrow('the mail is down')
    expect(await shop.order('none')).toBe('ordered')
  })
})
