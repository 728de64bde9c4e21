// `everyCrash` with a method that takes checkpoints.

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

class Trainer extends Actor {
  override state = { step: 0 }

  async train(hasBegun = false): Promise<void> {
    const server = this.context.actor(Server, 's')
    if (!hasBegun) {
      this.state.step = 0
      await server.open()
      return this.checkpoint(true)
    }
    if (this.state.step === 2) return
    await server.push()
    void server.send.note()
    this.state.step++
    return this.checkpoint()
  }
}

class Isolated extends Trainer {
  static readonly options = { isolation: { worker: import.meta.url } }
}

const WHOLE = ['note', 'note', 'open', 'push', 'push']

const training = (only: (crash: Crash) => boolean, type = Trainer) =>
  everyCrash({ actors: { Trainer: type, Server }, only }, async (mesh) => {
    const server = mesh.actor(Server, 's')
    const isAnswered = await mesh
      .actor(type, 'a')
      .train()
      .then(
        () => true,
        () => false,
      )
    await mesh.advance('1 minute')
    const got = await server.got()
    if (isAnswered || got.length > 0) expect(got).toEqual(WHOLE)
  })

const isPlain = (crash: Crash): boolean => /^(before|after) \d+$/.test(crash)

test('each call and send around the checkpoints has its effect once, whatever crashes', {
  tags: 'night',
  timeout: 120_000,
}, async () => {
  const crashes = (await training(() => true)).join('\n')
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
})

test('so it has in a class with isolation', async () => {
  expect((await training(isPlain, Isolated)).join()).toContain('checkpoint 3 of train')
}, 60_000)
