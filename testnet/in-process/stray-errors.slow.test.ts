// Errors that nobody catches. Those of an actor are reported; all others have their usual effect in the app.

import { execFile } from 'node:child_process'
import { EventEmitter } from 'node:events'
import { createReadStream } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { Actor } from '../../node/api/actor.ts'
import { createTestMesh } from './create.ts'

function fail(text: string): never {
  throw new Error(text)
}

/** Kinds of work that fail later. Each error contains the text. */
const leftovers: Readonly<Record<string, (text: string) => unknown>> = {
  'a timer': (text) => setTimeout(() => fail(text), 5),
  'an immediate': (text) => setImmediate(() => fail(text)),
  'a tick': (text) => process.nextTick(() => fail(text)),
  'a promise': (text) => sleep(5).then(() => fail(text)),
  'a promise that is rejected at once': (text) => Promise.reject(new Error(text)),
  'an emitter': (text) => setTimeout(() => new EventEmitter().emit('error', new Error(text)), 5),
  'a stream': (text) => createReadStream(`/${text}`),
}

class Careless extends Actor<{ count: number }> {
  override state = { count: 0 }
  /** Is not stored, so it shows a method that ran twice, and a new object. */
  #runs = 0
  constructor() {
    super()
    if (this.context.name === 'constructor') leftovers['a timer']!('constructor')
  }
  protected override onActivate(): void {
    if (this.context.name === 'onActivate') leftovers['a promise']!('onActivate')
  }
  add(): readonly number[] {
    return [++this.state.count, ++this.#runs]
  }
  async leave(what: string): Promise<readonly number[]> {
    leftovers[what]!(what)
    const counts = this.add()
    await sleep(30)
    return counts
  }
  async awaitLate(): Promise<void> {
    this.#runs++
    const early = Promise.reject(new Error('too early'))
    await sleep(10)
    await early
  }
  failThrice(): void {
    let left = 3
    const timer = setInterval(() => {
      if (--left === 0) clearInterval(timer)
      fail(`${left} left`)
    }, 1)
  }
  failAtAbort(): Promise<void> {
    const { signal } = this.context
    signal.addEventListener('abort', () => fail('at the abort'))
    giveUp()
    return new Promise((resolve) => signal.addEventListener('abort', () => resolve()))
  }
}
let giveUp = (): void => {}

async function stage(name: string) {
  const log: string[] = []
  const mesh = await createTestMesh({ peers: 1, actors: { Careless }, log: (line) => log.push(line) })
  onTestFinished(() => mesh.close())
  const errors: string[] = []
  mesh.on('actor:error', ({ type, name, error }) => errors.push(`${type}/${name}: ${error}`))
  const reported = async (...texts: string[]): Promise<void> => {
    const each = texts.map((text) => expect.stringMatching(`Careless/${name}: .*${text}`))
    await expect.poll(() => errors).toEqual(each)
    expect(log).toEqual(each)
  }
  return { actor: mesh.actor(Careless, name), reported }
}

test.each(Object.keys(leftovers))(
  '%s that fails is reported, and the method and its object continue',
  async (what) => {
    const { actor, reported } = await stage('x')
    expect(await actor.leave(what)).toEqual([1, 1])
    await reported(what)
    expect(await actor.add()).toEqual([2, 2])
  },
)

test.each(['constructor', 'onActivate'])('what %s leaves behind is its actor’s, too', async (name) => {
  const { actor, reported } = await stage(name)
  await actor.add()
  await reported(name)
  expect(await actor.add()).toEqual([2, 2])
})

test('so is an error of a listener of its signal', async () => {
  const { actor, reported } = await stage('x')
  const controller = new AbortController()
  giveUp = () => controller.abort()
  await expect(actor.with({ signal: controller.signal }).failAtAbort()).rejects.toThrow('cancelled')
  await actor.add()
  await reported('at the abort')
})

test('a promise that rejects before its await fails the call with that error, and the method runs once', async () => {
  const { actor } = await stage('x')
  await actor.add()
  process.once('rejectionHandled', () => {}) // Without a listener, Node.js prints a warning.
  await expect(actor.awaitLate()).rejects.toThrow('too early')
  expect(await actor.add()).toEqual([2, 3])
})

test('an interval that throws is not cancelled', async () => {
  const { actor, reported } = await stage('x')
  await actor.failThrice()
  await reported('2 left', '1 left', '0 left')
})

const urlOf = (path: string): string => JSON.stringify(new URL(path, import.meta.url))

/** Returns the exit code and the output of a program. Its `actor(work)` runs code as an actor's. */
function run(program: string, watchers: number): Promise<readonly unknown[]> {
  const text = `const { runAppCode } = await import(${urlOf('../../node/kernel/call/app-code.ts')})
    const actor = (work) => void runAppCode({ strayed: (error) => console.log('reported', error.message) }, work)
    const reject = (text) => void Promise.reject(new Error(text))
    const later = (text) => setTimeout(() => { throw new Error(text) })
    const hear = (error) => console.log('heard', error.message)
    for (let copy = 0; copy < process.argv[1]; copy++)
      (await import(${urlOf('../../node/kernel/execute/stray-errors.ts')} + '?' + copy)).watchStrayErrors()
    ${program}`
  return new Promise((resolve) =>
    execFile(process.execPath, ['--input-type=module', '-e', text, `${watchers}`], (error, stdout, stderr) =>
      resolve([error?.code ?? 0, stdout, stderr]),
    ),
  )
}

test.each([
  `later('mine')`,
  `reject('mine')`,
  `Promise.reject('no error')`,
  `process.on('exit', (code) => console.log('ends with', code)); reject('mine')`,
  `process.on('uncaughtException', (error, origin) => console.log(origin, process.listenerCount('uncaughtException'))); later('a'); reject('b')`,
  `process.on('unhandledRejection', () => console.log(process.listenerCount('unhandledRejection'))); reject('a'); reject('b')`,
  `process.once('unhandledRejection', hear); reject('first'); reject('second')`,
  `process.on('unhandledRejection', hear); await null; process.off('unhandledRejection', hear); reject('mine')`,
  `actor(() => process.exit(7))`,
])('[app-errors-untouched]: errors and exits of the app have their usual effect: %s', async (program) => {
  const [there, without] = await Promise.all([run(program, 1), run(program, 0)])
  expect(there).toEqual(without)
})

test('[app-errors-untouched]: two copies of the package do not take each other for the app', async () => {
  const program = `process.on('unhandledRejection', hear); await null; process.off('unhandledRejection', hear); reject('mine')`
  expect(await run(program, 2)).toEqual(await run(program, 0))
})

test('without listeners, the process survives the errors of actors, and ends at the first of the app', async () => {
  const program = `actor(() => reject('a')); actor(() => later('b')); later('mine')`
  expect(await run(program, 1)).toEqual([
    1,
    'reported a\nreported b\n',
    expect.stringContaining('Error: mine'),
  ])
})

test('[app-errors-untouched]: the app’s listeners hear every error, and those of actors are reported, too', async () => {
  const program = `process.on('uncaughtException', hear).on('unhandledRejection', hear)
    reject('mine'); actor(() => reject('a')); actor(() => later('b'))`
  expect(await run(program, 1)).toEqual([0, 'heard mine\nreported a\nheard a\nreported b\nheard b\n', ''])
})
