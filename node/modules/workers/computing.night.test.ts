// Real workers that compute without an await: who is answered meanwhile, and what stops them.

import { existsSync, writeFileSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { CLOSE } from '../../api/close.ts'
import type { MeshNode } from '../../api/node.ts'
import { createNode } from '../../on-demand.ts'
import { FieldsTrainer, Saver, Streamer, Timed, Trainer } from './test-support/computing.ts'

let node: MeshNode
let dir: string
const warnings: string[] = []
beforeAll(async () => {
  dir = await mkdtemp(join(tmpdir(), 'computing-'))
  node = await createNode({
    dataDir: join(dir, 'data'),
    actors: { Trainer, FieldsTrainer, Streamer, Timed, Saver },
  })
  node.on('warning', (warning) => warnings.push(JSON.stringify(warning)))
})
afterAll(async () => {
  await node[CLOSE]()
  await rm(dir, { recursive: true, force: true })
})

const PATIENT = { timeoutMs: 60_000 }

/** One step of a computation, which lasts until `end`. */
function newStep() {
  const file = join(dir, crypto.randomUUID())
  return {
    file,
    begun: () => vi.waitUntil(() => existsSync(`${file}.begun`), { timeout: 30_000 }),
    end: () => writeFileSync(file, ''),
  }
}

test.concurrent.each([Trainer, FieldsTrainer])(
  '[reader-has-same-state]: reads and watches of %o show the stored state while its worker computes',
  async (type) => {
    const actor = node.actor(type as typeof Trainer, 'read').with(PATIENT)
    await actor.add()
    const [step, next] = [newStep(), newStep()]
    const training = actor.train([step.file, next.file])
    const early = actor.step()
    await step.begun()
    expect(await early).toBe(1)
    await expect(actor.refuse()).rejects.toThrow('not yet')
    expect(await actor.step()).toBe(1)
    const seen: number[] = []
    for await (const done of actor.watch.step()) {
      if (seen.push(done) === 2) break
      step.end()
    }
    expect(seen).toEqual([1, 2])
    await next.begun()
    expect(await actor.step()).toBe(2)
    const { calls } = await node.admin.actors.explain(type.name, 'read')
    expect(calls?.running[0]).toMatchObject({ method: 'train', isComputing: true, checkpoints: { count: 1 } })
    next.end()
    expect(await training).toBe(3)
  },
)

test.concurrent('[reader-never-guesses]: a read of a field waits for the real object, and holds up no other', async () => {
  const actor = node.actor(Trainer, 'fields').with(PATIENT)
  await Promise.all([actor.add(), node.actor(Trainer, 'other').add()])
  const step = newStep()
  const training = actor.train([step.file])
  await step.begun()
  const watch = actor.watch.label()
  const shown = watch[Symbol.asyncIterator]().next()
  const fields = Promise.all([
    actor.label(),
    actor.secret(),
    actor.cautious(),
    shown.then(({ value }) => value),
  ])
  for await (const sum of actor.watch.stepOf('other')) if (sum === 2) break
  for await (const done of actor.watch.step()) if (done === 1) break
  expect(await actor.stepOf('other')).toBe(2)
  step.end()
  expect(await fields).toEqual(Array(4).fill('from onActivate'))
  watch.close()
  await training
})

test.concurrent('[reader-fails-alone]: a read that exits, or is cancelled in an endless loop, ends no computation', async () => {
  const actor = node.actor(Trainer, 'hostile reads').with(PATIENT)
  const [step, endless, abort] = [newStep(), newStep(), new AbortController()]
  const training = actor.with({ maxRetries: 0 }).train([step.file])
  await step.begun()
  await expect(actor.with({ maxRetries: 0 }).exit()).rejects.toThrow('exit code 1')
  const spinning = actor.with({ signal: abort.signal }).spin(endless.file)
  await endless.begun()
  abort.abort()
  await expect(spinning).rejects.toMatchObject({ code: 'CALL_CANCELLED' })
  expect(await actor.step()).toBe(0)
  expect(warnings.filter((text) => text.includes('Trainer.train has been running'))).toEqual([])
  step.end()
  expect(await training).toBe(1)
})

test.concurrent.each(['a cancellation', 'a time-out', 'a cancelled read'])(
  '[cancelled-worker-ends]: after %s, queued calls run on the stored state, and no restart is used up',
  async (how) => {
    const actor = node.actor(Trainer, how).with(PATIENT)
    await actor.add()
    const thread = await actor.thread()
    const [step, abort] = [newStep(), new AbortController()]
    const limited = actor.with(how === 'a time-out' ? { timeoutMs: 2000 } : { signal: abort.signal })
    const isRead = how === 'a cancelled read'
    const first = newStep()
    first.end()
    const ended = (isRead ? limited.spin(step.file) : limited.train([first.file, step.file])).catch(
      ({ code }) => code,
    )
    await step.begun()
    const queued = (isRead ? actor : actor.with({ maxRetries: 0 })).add()
    abort.abort()
    expect(await ended).toBe(how === 'a time-out' ? 'CALL_TIMEOUT' : 'CALL_CANCELLED')
    expect(await queued).toBe(isRead ? 2 : 3)
    expect(await actor.thread()).not.toBe(thread)
  },
)

test.concurrent('[cancelled-worker-ends]: a step that computes beyond its time-out lets its workflow go on', async () => {
  const actor = node.actor(Trainer, 'workflow').with(PATIENT)
  await actor.begin(newStep().file)
  for await (const done of actor.watch.step()) if (done === 1) break
})

async function connect(name: string, user: string) {
  const [socket, heard] = [node.actor(Streamer, name).connect({ user }), [] as unknown[]]
  socket.subscribe((message) => heard.push(message))
  await socket.opened
  const hears = (...all: unknown[]) => vi.waitFor(() => expect(heard).toEqual(all), { timeout: 30_000 })
  return { socket, heard, hears }
}

test.concurrent('hooks, intervals and watches in a worker have its connections', async () => {
  const actor = node.actor(Streamer, 'hooks')
  const [ada, bob] = [await connect('hooks', 'ada'), await connect('hooks', 'bob')]
  using who = actor.watch.who()
  let shown: unknown
  who.subscribe(({ value }) => (shown = value))
  await who.fresh()
  expect(shown).toEqual([
    ['ada', 1],
    ['bob', 2],
  ])
  await expect(actor.mark()).rejects.toThrow("can't set the data")
  await expect(actor.watch.tell()[Symbol.asyncIterator]().next()).rejects.toThrow('in a watched method')
  for (const message of [new Uint8Array([7]), 'throw']) ada.socket.send(message)
  await ada.socket.ended
  bob.socket.send('tick')
  await bob.hears(true, new Uint8Array([7]), 'ticked')
  bob.socket.send('kick')
  await bob.socket.ended
  await who.fresh()
  expect([ada.heard, shown]).toEqual([[true], []])
  expect(await actor.left()).toEqual([
    ['ada', 1, 1011],
    ['bob', 2, 4000],
  ])
})

test.concurrent.each([
  ['later', [[1, 1]], 4000],
  ['stream', ['unchanged'], 1011],
])('in a worker, timers send and close, and a method streams: %s', async (message, expected, code) => {
  const socket = node.actor(Timed, message).connect()
  const heard: unknown[] = []
  socket.subscribe((each) => heard.push(each))
  socket.send(message)
  expect([(await socket.ended).code, heard]).toEqual([code, expected])
})

test.concurrent('[timer-ends-with-object]: the waiting call of a timer ends with its worker', async () => {
  const actor = node.actor(Saver, 'x').with(PATIENT)
  const step = newStep()
  await actor.save('first')
  const giveUp = new AbortController()
  actor
    .with({ signal: giveUp.signal })
    .hang(step.file)
    .catch(() => {})
  await step.begun()
  giveUp.abort()
  await node.admin.actors.restart(Saver, 'x', { force: true })
  await new Promise((resolve) => setTimeout(resolve, 1000))
  expect(await actor.save('new')).toEqual(['first', 'new'])
})

test.concurrent('[reader-sends-once]: a step streams while it computes, and so do the reads beside it', async () => {
  const actor = node.actor(Streamer, 'streams').with(PATIENT)
  const [ada, step] = [await connect('streams', 'ada'), newStep()]
  await actor.begin(step.file)
  await ada.hears(true, 'computing')
  expect(await actor.who()).toEqual([['ada', 1]])
  const again = Promise.all([actor.tellName(), actor.tellLater()])
  await actor.tell()
  await ada.hears(true, 'computing', 'told')
  step.end()
  await again
  await actor.tell()
  await vi.waitUntil(() => ada.heard.lastIndexOf('told') > 2, { timeout: 30_000 })
  expect(ada.heard.slice(3).sort()).toEqual(['later', 'named', 'told'])
})
