import { EventEmitter, on, once } from 'node:events'
import { createReadStream, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { IncomingMessage } from 'node:http'
import { Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { PassThrough, Readable } from 'node:stream'
import { setImmediate } from 'node:timers/promises'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { createTestMesh, type TestMesh } from '../../../testnet/in-process/index.ts'
import { type Pool, PoolWorker, pool } from '../../index.ts'
import type { Inputs } from './held-inputs.ts'
import { collect, upTo } from './test-support/scenarios.ts'

class Echo extends PoolWorker {
  work(input: unknown): unknown {
    return input
  }
}

const LINES = upTo(100).map((n) => `line ${n}`)
/** More lines than readline keeps for a reader that is late. */
const LONG_TEXT = 'line\n'.repeat(5000)
let folder: string
let mesh: TestMesh
let echoes: Pool<unknown, unknown>
const fileOf = (name: string): string => join(folder, name)

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), 'held-inputs-'))
  writeFileSync(fileOf('lines'), LINES.join('\n'))
  writeFileSync(fileOf('long'), LONG_TEXT)
  mesh = await createTestMesh({ actors: { Echo }, log: () => {} })
  echoes = pool(mesh.node, Echo, 2)
})
afterAll(async () => {
  await mesh.close()
  rmSync(folder, { recursive: true })
})

/** Lines that flow from the next tick on, whether or not anybody listens. */
const flowingLines = (): AsyncIterable<string> => createInterface({ input: Readable.from(LINES.join('\n')) })

async function* passedOn(inputs: Inputs): AsyncGenerator<unknown> {
  yield* inputs
}

/** Resolves once the stream is closed. Unlike `once`, it does not listen for errors, so that an unhandled one fails the run. */
const closed = (stream: Readable): Promise<void> =>
  new Promise((resolve) => (stream.closed ? resolve() : stream.on('close', resolve)))

describe('[inputs-are-held-at-once]', () => {
  test.each<[string, () => Inputs]>([
    ['readline', flowingLines],
    ['a generator around readline', () => passedOn(flowingLines())],
    ['a stream around readline', () => Readable.from(flowingLines())],
    ['a web stream around readline', () => ReadableStream.from(flowingLines())],
  ])('%s loses no line, even if the loop begins late', async (_, source) => {
    const results = echoes.map(source())
    await setImmediate()
    expect(await collect(results)).toEqual(LINES)
  })

  test('a submitted job gets each line of a file', async () => {
    const job = await echoes.submit('lines', (await open(fileOf('lines'))).readLines())
    await job.submitted
    expect(await collect(job.results())).toEqual(LINES)
    await job.remove()
  })

  test('an array counts as it was at the call', async () => {
    const batch = [1, 2, 3]
    const results = echoes.map(batch)
    batch.length = 0
    expect(await collect(results)).toEqual([1, 2, 3])
  })

  test.each<[string, (stream: Readable) => Inputs]>([
    ['a stream', (stream) => stream],
    ['readline', (input) => createInterface({ input })],
  ])('the early error of %s belongs to the call', async (_, sourceOf) => {
    const stream = createReadStream(fileOf('missing'))
    const results = echoes.map(sourceOf(stream))
    await closed(stream)
    await expect(collect(results)).rejects.toThrow('ENOENT')
    const submitting = echoes.submit('missing', sourceOf(createReadStream(fileOf('missing'))))
    await expect(submitting.then((job) => job.submitted)).rejects.toThrow('ENOENT')
    await echoes.job('missing').remove()
  })

  test('a source is held back until the loop begins', async () => {
    const input = new PassThrough()
    const results = echoes.map(createInterface({ input }))
    const paused = once(input, 'pause')
    input.write(LONG_TEXT)
    await paused
    await results.return()
  })
})

describe.each<[string, (inputs: Inputs) => Promise<unknown>]>([
  ['a map that is left before its loop', (inputs) => echoes.map(inputs).return()],
  ['a map that is disposed of', async (inputs) => echoes.map(inputs)[Symbol.asyncDispose]()],
  ['a refused name', (inputs) => expect(echoes.submit('', inputs)).rejects.toThrow()],
  [
    'a map without workers',
    (inputs) => {
      const admin = { pools: { check: () => Promise.reject(new Error('no workers')) } }
      const node = { actor: () => mesh.node.actor(Echo, 'pool-0'), admin }
      return expect(
        pool(node as never, Echo, 1)
          .map(inputs)
          .next(),
      ).rejects.toThrow('no workers')
    },
  ],
])('[inputs-are-released]: %s', (_, end) => {
  test.each(['long', 'missing'])('closes the file "%s" of a stream, and of readline', async (name) => {
    const stream = createReadStream(fileOf(name))
    await end(stream)
    await closed(stream)
    const input = createReadStream(fileOf(name), { highWaterMark: 16 })
    await end(createInterface({ input }))
    await closed(input)
    expect(input.readableEnded).toBe(false)
  })

  test('closes sources that are silent', async () => {
    const stream = new PassThrough()
    const cancelled = Promise.withResolvers<void>()
    const emitter = new EventEmitter()
    for (const source of [on(emitter, 'input'), stream, new ReadableStream({ cancel: cancelled.resolve })])
      await end(source)
    await Promise.all([closed(stream), cancelled.promise])
    expect(emitter.listenerCount('input')).toBe(0)
  })

  test('leaves open the sockets that have further uses', async () => {
    const socket = new Socket()
    await end(Object.assign(new IncomingMessage(socket), { method: 'POST' }))
    const input = new PassThrough()
    const lines = createInterface({ input })
    await Promise.all([once(lines, 'close'), end(lines)])
    expect([socket.destroyed, input.destroyed]).toEqual([false, false])
  })
})

test('[inputs-are-released]: a loop that is left, and a job that is cancelled, close a silent source', async () => {
  const [mapped, submitted] = [1, 2].map(() => new PassThrough({ objectMode: true })) as [
    PassThrough,
    PassThrough,
  ]
  for (const stream of [mapped, submitted]) stream.write('only')
  for await (const _ of echoes.map(mapped)) break
  await (await echoes.submit('silent', submitted)).remove()
  await mesh.advance('1 second')
  expect([mapped.destroyed, submitted.destroyed]).toEqual([true, true])
})
