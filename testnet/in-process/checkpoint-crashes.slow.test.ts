// `everyCrash` with a method that takes checkpoints: the right loops pass, and the report explains the wrong ones.

import { expect, test } from 'vitest'
import { Actor } from '../../node/index.ts'
import { type Crash, everyCrash } from './index.ts'

class Server extends Actor<{ got: string[] }> {
  static readonly options = { methods: { got: { read: true } } }
  override state = { got: [] as string[] }
  open(): void {
    this.state.got.push('open')
  }
  push(): void {
    this.state.got.push('push')
  }
  note(): void {
    this.state.got.push('note')
  }
  got(): string[] {
    return this.state.got.toSorted()
  }
}

type Way = 'right' | 'local counter' | 'reset' | 'unguarded call' | 'unguarded send' | 'late first checkpoint'

class Trainer extends Actor {
  override state = { step: 0, isOpen: false }

  async train(way: Way): Promise<void> {
    const server = this.context.actor(Server, 's')
    if (way === 'reset') this.state.step = 0
    if (way !== 'late first checkpoint') await this.checkpoint()
    if (way === 'unguarded send') void server.send.open()
    else if (way === 'unguarded call' || !this.state.isOpen) await server.open()
    this.state.isOpen = true
    for (let step = way === 'local counter' ? 0 : this.state.step; step < 2; step++) {
      await this.checkpoint()
      await server.push()
      void server.send.note()
      this.state.step = step + 1
    }
  }
}

class Isolated extends Trainer {
  static readonly options = { isolation: { worker: import.meta.url } }
}

const WHOLE = ['note', 'note', 'open', 'push', 'push']

const training = (way: Way, only: (crash: Crash) => boolean, type = Trainer) =>
  everyCrash({ actors: { Trainer: type, Server }, only }, async (mesh) => {
    const server = mesh.actor(Server, 's')
    const isAnswered = await mesh
      .actor(type, 'a')
      .train(way)
      .then(
        () => true,
        (error) => (way === 'right' ? false : Promise.reject(error)),
      )
    await mesh.advance('1 minute')
    const got = await server.got()
    if (isAnswered || got.length > 0) expect(got).toEqual(WHOLE)
  })

const isPlain = (crash: Crash): boolean => /^(before|after) \d+$/.test(crash)

test('each call and send around the checkpoints has its effect once, whatever crashes', async () => {
  const crashes = (await training('right', () => true)).join('\n')
  for (const n of [1, 2, 3]) {
    const checkpoint = `record \\d+ \\(checkpoint ${n} of train\\)`
    for (const fault of [
      'host of Trainer/a crashed before',
      'caller and .* crashed after',
      'deployment after',
    ])
      expect(crashes).toMatch(new RegExp(`${fault} ${checkpoint}`))
  }
  for (const method of ['push', 'note']) expect(crashes).toContain(`(${method}), with all actors on one peer`)
}, 120_000)

test('so it has in a class with isolation', async () => {
  expect((await training('right', isPlain, Isolated)).join()).toContain('checkpoint 3 of train')
}, 60_000)

test.each([
  ['local counter', 'calls of Server/s.push: 3, and 2', Trainer],
  ['reset', 'calls of Server/s.push: 3, and 2', Isolated],
  ['unguarded call', 'calls of Server/s.open: 2, and 1', Trainer],
  ['unguarded send', 'calls of Server/s.open: 2, and 1', Trainer],
] as const)(
  'the report of a %s says what was repeated, and why',
  async (way, repeated, type) => {
    const { message } = await training(way, isPlain, type).catch((error) => error)
    expect(message).toMatch(/crashed after record \d+ \(checkpoint \d of train\)/)
    expect(message).toContain('Trainer/a.train began again at its first line')
    expect(message).toContain(repeated)
  },
  60_000,
)

test('a call is left half done only before its first checkpoint', async () => {
  await expect(training('late first checkpoint', (crash) => crash.endsWith('with caller'))).rejects.toThrow(
    /checkpoint 1 of train.*take a checkpoint before it calls others/s,
  )
})
