// What a test mesh cannot show: plans that do not fit into memory, and sends that do not arrive.

import { expect, test } from 'vitest'
import { runtimeMesh } from '../../../../testnet/in-process/test-support/runtime-mesh.ts'
import { Actor } from '../../../api/actor.ts'

class Note extends Actor<{ text: string }> {
  static readonly options = { retry: { attempts: 1000 } }
  override state = { text: '' }
  write(text: string, times = 1): void {
    this.state.text = text.repeat(times)
  }
  start(): string {
    return this.state.text.slice(0, 3)
  }
  tell(to: string): void {
    void this.context.actor(Note, to).send.hear()
  }
  hear(): void {
    if (this.state.text === 'not now') throw new Error('not now')
    this.state.text += '!'
  }
}

async function stage(peers: string) {
  const mesh = runtimeMesh()
  for (const name of peers) await mesh.add(name, [Note])
  const { runtime, clock } = mesh.node('a')
  return {
    mesh,
    note: (name: string) => runtime.ref(Note, name),
    /** Returns the function that goes back to now. */
    async mark() {
      await mesh.clock.run(50)
      const at = clock.wall()
      await mesh.clock.run(50)
      return () => mesh.await(runtime.past.backups.restoreActors('Note', { at }))
    },
  }
}

test('a plan that is too large to keep is made a second time, and counts each actor once', {
  tags: 'night',
}, async () => {
  const { mesh, note, mark } = await stage('a')
  const names = Array.from({ length: 24 }, (_, n) => `${n}`)
  for (const name of names) await mesh.await(note(name).write('old', 500_000))
  const goBack = await mark()
  for (const name of names.slice(1)) await mesh.await(note(name).write('new'))
  expect(await goBack()).toMatchObject({ changed: { count: 23 }, unchanged: { first: ['0'] } })
  for (const name of names) expect(await mesh.await(note(name).start())).toBe('old')
})

test('[sends-in-flight-arrive]: a send that has been on its way ever since is named, and not sent again', async () => {
  const { mesh, note, mark } = await stage('a')
  await mesh.await(note('y').write('not now'))
  await mesh.await(note('x').tell('y'))
  const goBack = await mark()
  expect(await goBack()).toMatchObject({
    sentAgain: { count: 0 },
    failed: { count: 0 },
    stillUnderWay: { first: [{ from: 'x', to: 'y', method: 'hear' }] },
  })
})
