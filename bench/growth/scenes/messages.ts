// Calls, nested calls, sends, alarms, cron jobs and dead letters.

import assert from 'node:assert/strict'
import { Actor, type MeshNode } from 'actor-mesh'
import { each } from '../../harness/drive.ts'
import { CHANGE, MANY_CHANGES, READ, Tally } from '../floors.ts'
import { HOUR_MS, MANY, range, type Scene, until } from '../scene.ts'

const CALLS = 100

/** What the failing actors have done. It is outside of their states, because a throw would undo that. */
const outside = { isBroken: true, runs: 0 }

export class Fragile extends Actor {
  static readonly options = { retry: { attempts: 1 } }
  run(_text: string): void {
    if (outside.isBroken) throw new Error('broken on purpose')
    outside.runs++
  }
}

class Stuck extends Actor {
  static readonly options = { retry: { delayMs: HOUR_MS } }
  run(): void {
    throw new Error('broken on purpose')
  }
}

export class Sender extends Tally {
  async sendAdds(names: string[]): Promise<void> {
    for (const name of names) await this.context.actor(Tally, name).send.add()
  }
  async sendStuck(count: number): Promise<number> {
    for (const _ of range(count)) await this.context.actor(Stuck, 'a').send.run()
    return this.add()
  }
  async sendFragile(texts: string[]): Promise<void> {
    for (const [n, text] of texts.entries()) await this.context.actor(Fragile, `${n % 50}`).send.run(text)
  }
  async callInTurn(names: string[], method: 'add' | 'count'): Promise<number> {
    for (const name of names) this.state.count += await this.context.actor(Tally, name)[method]()
    return this.state.count
  }
  async callAtOnce(names: string[], method: 'add' | 'count'): Promise<number> {
    const counts = await Promise.all(names.map((name) => this.context.actor(Tally, name)[method]()))
    for (const count of counts) this.state.count += count
    return this.state.count
  }
  setAlarms(count: number, afterMs: number): number {
    for (const _ of range(count)) this.schedule.after(afterMs, 'add')
    return count
  }
}

const reaches = (node: MeshNode, name: string, count: number): Promise<void> =>
  until(async () => (await node.actor(Tally, name).count()) === count)

const calls: Scene = {
  name: 'calls',
  size: 400,
  actors: {},
  async play(stage) {
    const { node, size, inputs, time, repeat } = stage
    const names = inputs.ids(size)
    const create = async (n: number) => assert.equal(await node.actor(Tally, names[n]!).add(), 1)
    await time('create an actor', size, () => each(size, MANY, create), MANY_CHANGES)
    const all = (call: (name: string) => Promise<number>) => async () =>
      assert.equal(new Set(await Promise.all(names.map(call))).size, size)
    await time(
      'all at once, to one actor',
      size,
      all(() => node.actor(Tally, 'busy').add()),
      MANY_CHANGES,
    )
    const keyed = (idempotencyKey: string) => node.actor(Tally, 'keyed').with({ idempotencyKey }).add()
    await time('all at once, with idempotency keys', size, all(keyed), MANY_CHANGES)
    await repeat(
      'one more key',
      CALLS,
      async (n) => assert.equal(await keyed(inputs.id()), size + n + 1),
      CHANGE,
    )
    const list = async () =>
      assert.equal((await node.admin.actors.list({ type: 'Tally', limit: 20 })).actors.length, 20)
    await repeat('list 20 actors', 10, list)
    await repeat('the status', 20, () => assert.equal(node.admin.status().members, 1))
    await repeat('delete an actor', 50, (n) => node.deleteActor(Tally, names[n]!), CHANGE)
    assert.equal(await node.hasActor(Tally, names[0]!), false)
    await time('leave, and start again', 1, stage.restart, { growth: 10 })
    const wake = async (n: number) =>
      assert.equal(await stage.node.actor(Tally, names.at(-1 - n)!).count(), 1)
    await repeat('wake an actor', CALLS, wake, READ)
  },
}

const nested: Scene = {
  name: 'nested-calls',
  size: 100,
  actors: { Sender },
  async play({ node, size, inputs, time }) {
    const names = inputs.ids(size)
    const run = (way: 'callInTurn' | 'callAtOnce', method: 'add' | 'count', count: number) => async () =>
      assert.equal(await node.actor(Sender, inputs.id())[way](names, method), count * size)
    await run('callAtOnce', 'add', 1)()
    await time('changes in turn', size, run('callInTurn', 'add', 2), CHANGE)
    await time('reads in turn', size, run('callInTurn', 'count', 2), READ)
    await time('changes at once', size, run('callAtOnce', 'add', 3), MANY_CHANGES)
  },
}

const sends: Scene = {
  name: 'sends',
  size: 200,
  actors: { Sender, Stuck },
  async play({ node, size, inputs, time, repeat }) {
    const toOne = async () => {
      await node.actor(Sender, 'a').sendAdds(range(size).map(() => 'one'))
      await reaches(node, 'one', size)
    }
    await time('from an actor to one', size, toOne, MANY_CHANGES)
    const names = inputs.ids(size)
    await time('from an actor to new ones', size, async () => {
      await node.actor(Sender, 'b').sendAdds(names)
      await until(() => node.hasActor(Tally, names.at(-1)!))
      await each(size, MANY, (n) => reaches(node, names[n]!, 1))
    })
    const fromApp = async () => {
      await each(size, MANY, () => node.actor(Tally, 'of the app').send.add())
      await reaches(node, 'of the app', size)
    }
    await time('from the app', size, fromApp, MANY_CHANGES)
    const stuck = node.actor(Sender, 'c')
    await stuck.sendStuck(size)
    const more = async (n: number) => assert.equal(await stuck.sendStuck(1), n + 2)
    await repeat('one more behind those that wait', CALLS, more, CHANGE)
  },
}

const alarms: Scene = {
  name: 'alarms',
  size: 80,
  actors: { Sender },
  async play({ node, size, time, repeat }) {
    const waiting = node.actor(Sender, 'waiting')
    await repeat(
      'set one',
      size,
      async (n) => assert.equal(await waiting.setAlarms(1, HOUR_MS + n), 1),
      CHANGE,
    )
    await repeat('a change beside them', CALLS, async (n) => assert.equal(await waiting.add(), n + 1), CHANGE)
    const ringing = node.actor(Sender, 'ringing')
    const ring = async () => {
      await ringing.setAlarms(size, 1)
      await until(async () => (await ringing.count()) === size)
    }
    await time('set in one call, and ring', size, ring, CHANGE)
  },
}

const jobs: Scene = {
  name: 'jobs',
  size: 10,
  actors: {},
  options: (size) => ({
    jobs: Object.fromEntries(
      range(size).map((n) => [
        `job-${n}`,
        { cron: '0 3 1 1 *', timeZone: 'UTC', actor: 'Tally', name: `${n}`, method: 'add' },
      ]),
    ),
  }),
  async play({ node, size, repeat }) {
    const { jobs } = node.admin
    await until(async () => (await jobs.list()).filter(({ nextAt }) => nextAt !== undefined).length === size)
    await repeat('run a job', 10, (n) => jobs.run(`job-${n}`).then(() => reaches(node, `${n}`, 1)))
    await repeat('list all', 5, async () => assert.equal((await jobs.list()).length, size), { growth: 10 })
  },
}

/** Resolves when each of the texts is a dead letter. */
export async function makeDeadLetters(node: MeshNode, texts: string[]): Promise<void> {
  Object.assign(outside, { isBroken: true, runs: 0 })
  await node.actor(Sender, 'of dead letters').sendFragile(texts)
  await until(() => node.admin.status().warnings.some((text) => text.includes(`${texts.length} dead letter`)))
}

const deadLetters: Scene = {
  name: 'dead-letters',
  size: 200,
  actors: { Sender, Fragile },
  async play({ node, size, inputs, time, repeat }) {
    const { deadLetters } = node.admin
    await time('a send becomes one', size, () =>
      makeDeadLetters(
        node,
        range(size).map(() => inputs.text()),
      ),
    )
    let ids: number[] = []
    await time('list all, for each', size, async () => {
      ids = (await deadLetters.list()).map(({ id }) => id)
      assert.equal(ids.length, size)
    })
    const list = async () => assert.equal((await deadLetters.list({ limit: 10 })).length, 10)
    await repeat('list 10', 30, list, READ)
    const others = inputs.ids(30)
    for (const name of others) await node.actor(Tally, name).add()
    await repeat('delete an actor that has none', 30, (n) => node.deleteActor(Tally, others[n]!), CHANGE)
    await repeat('drop one', 30, () => deadLetters.drop([ids.pop()!]), CHANGE)
    outside.isBroken = false
    const retry = async () => {
      assert.equal((await deadLetters.retry(ids, { force: true })).retried.length, size - 30)
      await until(() => outside.runs === size - 30)
    }
    await time('retry all, for each', ids.length, retry, MANY_CHANGES)
  },
}

export const messages = [calls, nested, sends, alarms, jobs, deadLetters]
